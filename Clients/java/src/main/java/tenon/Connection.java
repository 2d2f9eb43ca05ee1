package tenon;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.*;
import java.net.*;
import java.util.*;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLSocket;

/**
 * A connection of HTTP/1.1. Source: RFC 9112.
 *
 * <p>Java 17's HttpClient cannot limit the silence within an answer, and hands each request between threads.
 */
final class Connection {
  private static final int LINE_BYTES_MAX = 128 << 10, HEADERS_MAX = 256;
  /** A request up to this size fits into the socket's buffer, so that its write cannot block. */
  private static final int BUFFER_BYTES = 16 << 10;
  private static final Pattern DECIMAL = Pattern.compile("\\d{1,9}"), HEXADECIMAL = Pattern.compile("\\p{XDigit}{1,7}");

  private final Socket socket = new Socket();
  private final InputStream in;
  private final OutputStream out;
  private final Map<String, String> headers = new HashMap<>();
  private boolean isAtEnd;

  Connection(URI node, SSLContext tls, int timeoutMillis) throws IOException {
    boolean isSecure = node.getScheme().equals("https");
    int port = node.getPort() >= 0 ? node.getPort() : isSecure ? 443 : 80;
    try {
      socket.connect(new InetSocketAddress(node.getHost(), port), timeoutMillis);
      socket.setTcpNoDelay(true);
      socket.setSoTimeout(timeoutMillis);
      Socket top = isSecure ? tls.getSocketFactory().createSocket(socket, node.getHost(), port, true) : socket;
      if (top instanceof SSLSocket secure) {
        var parameters = secure.getSSLParameters();
        parameters.setEndpointIdentificationAlgorithm("HTTPS");
        secure.setSSLParameters(parameters);
        secure.startHandshake();
      }
      in = new BufferedInputStream(top.getInputStream());
      out = new BufferedOutputStream(top.getOutputStream(), BUFFER_BYTES);
    } catch (IOException error) {
      close();
      throw error;
    }
  }

  /** Sends a request, reads the head of its answer, and returns the status. */
  int exchange(String head, byte[] body, int silenceMillis) throws IOException {
    allowingSilence(silenceMillis);
    var upload = new CompletableFuture<Void>();
    if (head.length() + body.length > BUFFER_BYTES) {
      upload.orTimeout(silenceMillis, TimeUnit.MILLISECONDS).whenComplete((done, late) -> {
        if (late != null) close();
      });
    }
    out.write(head.getBytes(ISO_8859_1));
    out.write(body);
    out.flush();
    upload.complete(null);
    String[] status = line().split(" ");
    headers.clear();
    for (String line = line(); !line.isEmpty(); line = line()) {
      int colon = line.indexOf(':');
      if (colon < 0 || headers.size() == HEADERS_MAX) throw new IOException("the answer is not HTTP");
      headers.put(line.substring(0, colon).toLowerCase(Locale.ROOT), line.substring(colon + 1).strip());
    }
    isAtEnd = false;
    return number(status.length > 1 ? status[1] : "", 10);
  }

  Connection allowingSilence(int millis) throws IOException {
    socket.setSoTimeout(millis);
    return this;
  }

  String header(String name) { return headers.getOrDefault(name, ""); }

  /** Returns the next bytes of the answer's body; null at its end. */
  byte[] piece() throws IOException {
    if (isAtEnd) return null;
    if (header("transfer-encoding").equalsIgnoreCase("chunked")) {
      byte[] chunk = exactly(number(line().split(";", 2)[0], 16));
      while (!line().isEmpty()) continue; // The last chunk can have trailers.
      isAtEnd = chunk.length == 0;
      return chunk;
    }
    isAtEnd = true;
    return exactly(number(header("content-length"), 10));
  }

  Bytes body() throws IOException {
    var body = new ByteArrayOutputStream();
    for (byte[] piece = piece(); piece != null; piece = piece()) body.writeBytes(piece);
    return new Bytes(body.toByteArray());
  }

  /** Closes the socket below TLS, which also ends the waits of other threads. */
  void close() {
    try {
      socket.close();
    } catch (IOException error) {
      throw new UncheckedIOException(error);
    }
  }

  private byte[] exactly(int count) throws IOException {
    byte[] bytes = in.readNBytes(count);
    if (bytes.length < count) throw new EOFException("the connection was closed within an answer");
    return bytes;
  }

  private String line() throws IOException {
    StringBuilder line = new StringBuilder();
    for (int each = in.read(); each != '\n'; each = in.read()) {
      if (each < 0 || line.length() > LINE_BYTES_MAX) throw new EOFException("the connection was closed");
      if (each != '\r') line.append((char) each);
    }
    return line.toString();
  }

  private static int number(String digits, int radix) throws IOException {
    if (!(radix == 10 ? DECIMAL : HEXADECIMAL).matcher(digits).matches()) throw new IOException("a number is missing");
    return Integer.parseInt(digits, radix);
  }
}
