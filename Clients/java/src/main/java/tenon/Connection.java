package tenon;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.*;
import java.net.*;
import java.nio.ByteBuffer;
import java.util.*;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.LongPredicate;
import java.util.regex.Pattern;
import javax.net.ssl.SSLSocketFactory;

/**
 * A connection of HTTP/1.1. Source: RFC 9112.
 *
 * <p>Java 17's HttpClient cannot limit the silence within an answer, and hands each request between threads.
 */
final class Connection {
  /** The end of an answer's body, in the place of a byte. */
  static final int END = -1;
  /** The status of an answer after which the connection carries frames. */
  static final int UPGRADED = 101;
  private static final int LINE_BYTES_MAX = 128 << 10, HEADERS_MAX = 256;
  /** A request up to this size fits into the socket's buffer, so that its write cannot block. */
  static final int BUFFER_BYTES = 16 << 10;
  private static final Pattern DECIMAL = Pattern.compile("\\d{1,9}"), HEXADECIMAL = Pattern.compile("\\p{XDigit}{1,7}");

  /** The certificates of the connection; null for plain HTTP. */
  final SSLSocketFactory tls;
  private final Socket socket = new Socket();
  private InputStream in;
  private OutputStream out;
  private LongPredicate keepsWaiting = since -> false;
  private final Map<String, String> headers = new HashMap<>();
  /** The bytes from {@code place} up to {@code filled} are unread. BufferedInputStream would lock for each byte. */
  private final byte[] buffer = new byte[BUFFER_BYTES];
  private int place, filled;
  /** The unread bytes of the body, or of its current chunk. */
  private int bytesLeft;
  private boolean hasMoreChunks;
  /** The time at which the connection has entered its pool. */
  long idleSince;

  Connection(SSLSocketFactory tls) { this.tls = tls; }

  /** Connects. TLS checks the name of the endpoint, not the address. */
  void open(Endpoint endpoint, InetAddress address, int timeoutMillis) throws IOException {
    socket.connect(new InetSocketAddress(address, endpoint.port), timeoutMillis);
    socket.setTcpNoDelay(true);
    socket.setSoTimeout(timeoutMillis);
    Socket top = tls == null ? socket : Handshake.run(socket, endpoint, tls);
    in = top.getInputStream();
    out = new BufferedOutputStream(top.getOutputStream(), BUFFER_BYTES);
  }

  /** Sends a request, reads the head of its answer, and returns the status. */
  int exchange(String head, byte[] body, int silenceMillis) throws IOException {
    socket.setSoTimeout(silenceMillis);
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
    String[] status = statusLine().split(" ");
    headers.clear();
    for (String line = line(); !line.isEmpty(); line = line()) {
      int colon = line.indexOf(':');
      if (colon < 0 || headers.size() == HEADERS_MAX) throw new IOException("the answer is not HTTP");
      headers.put(line.substring(0, colon).toLowerCase(Locale.ROOT), line.substring(colon + 1).strip());
    }
    hasMoreChunks = header("transfer-encoding").equalsIgnoreCase("chunked");
    int code = number(status.length > 1 ? status[1] : "", 10);
    bytesLeft = hasMoreChunks || code == UPGRADED ? 0 : number(header("content-length"), 10);
    return code;
  }

  /** Lets each later read wait for this time. */
  void limitReads(int silenceMillis) throws IOException { socket.setSoTimeout(silenceMillis); }

  /** Reads at least one byte after an upgrade. */
  void read(ByteBuffer target) throws IOException {
    int count = Math.min(filled - place, target.remaining());
    if (count > 0) {
      target.put(buffer, place, count);
      place += count;
      return;
    }
    count = in.read(target.array(), target.position(), target.remaining());
    if (count < 0) throw new EOFException("the connection was closed");
    target.position(target.position() + count);
  }

  /** Writes bytes after an upgrade. They can stay in a buffer until {@link #flush}. */
  void write(byte[] bytes) throws IOException { out.write(bytes); }

  void flush() throws IOException { out.flush(); }

  /** Lets each read of a stream ask {@code keepsWaiting} at this interval, with the start of the silence. */
  void checkSilence(int intervalMillis, LongPredicate keepsWaiting) throws IOException {
    socket.setSoTimeout(intervalMillis);
    this.keepsWaiting = keepsWaiting;
  }

  String header(String name) { return headers.getOrDefault(name, ""); }

  /** Returns the next text of the answer's body, up to the byte {@code stop} or up to {@link #END}. */
  String bodyUpTo(int stop) throws IOException {
    StringBuilder bytes = new StringBuilder();
    for (int each = bodyByte(); each != stop; each = bodyByte()) {
      if (each == END) throw new EOFException("the answer has ended");
      bytes.append((char) each);
    }
    return new String(bytes.toString().getBytes(ISO_8859_1), UTF_8);
  }

  /** Closes the socket below TLS, which also ends the waits of other threads. */
  void close() {
    try {
      socket.close();
    } catch (IOException error) {
      throw new UncheckedIOException(error);
    }
  }

  private int bodyByte() throws IOException {
    if (bytesLeft == 0 && hasMoreChunks) {
      String size = line(); // This line is empty if it ends the previous chunk.
      bytesLeft = number((size.isEmpty() ? line() : size).split(";", 2)[0], 16);
      hasMoreChunks = bytesLeft > 0;
      while (!hasMoreChunks && !line().isEmpty()) continue; // The last chunk can have trailers.
    }
    if (bytesLeft == 0) return END;
    bytesLeft--;
    return nextByte();
  }

  private int nextByte() throws IOException {
    if (place == filled) {
      if ((filled = read()) < 0) throw new EOFException("the connection was closed");
      place = 0;
    }
    return buffer[place++] & 0xFF;
  }

  private int read() throws IOException {
    for (long since = Transport.now(); ; ) {
      try {
        return in.read(buffer);
      } catch (SocketTimeoutException silence) {
        if (!keepsWaiting.test(since)) throw silence;
      }
    }
  }

  /** Checks the first bytes at once, because another protocol may never send the end of a line. */
  private String statusLine() throws IOException {
    String protocol = "HTTP/";
    for (char expected : protocol.toCharArray()) {
      if (nextByte() == expected) continue;
      throw new IOException("the answer is not HTTP: check the scheme, and use the node's HTTP port");
    }
    return protocol + line();
  }

  private String line() throws IOException {
    StringBuilder line = new StringBuilder();
    for (int each = nextByte(); each != '\n'; each = nextByte()) {
      if (line.length() > LINE_BYTES_MAX) throw new IOException("the answer is not HTTP");
      if (each != '\r') line.append((char) each);
    }
    return line.toString();
  }

  private static int number(String digits, int radix) throws IOException {
    if (!(radix == 10 ? DECIMAL : HEXADECIMAL).matcher(digits).matches()) throw new IOException("a number is missing");
    return Integer.parseInt(digits, radix);
  }
}
