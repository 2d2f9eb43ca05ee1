package tenon;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.*;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;

/** A node on loopback whose answers to frames a test decides. Over HTTP, each key has the value "http". */
final class FakeNode implements AutoCloseable {
  /** A received frame. */
  record Asked(Socket socket, int id, int kind, long epoch, UUID idempotencyKey, String key, byte[] body) {
    void answer(String value) { answer(value, new byte[0]); }

    void answer(String value, byte[] hint) {
      byte[] bytes = value.getBytes(UTF_8);
      send(frame(id, 200, 1, hint, ByteBuffer.allocate(8 + bytes.length).putLong(7).put(bytes).array()));
    }

    void refuse(int status, String error) {
      String json = "{\"ok\":false,\"error\":\"" + error + "\",\"outcome\":\"notApplied\",\"message\":\"made up\"}";
      send(frame(id, status, 0, new byte[0], json.getBytes(UTF_8)));
    }

    void send(byte[] bytes) {
      try {
        socket.getOutputStream().write(bytes);
      } catch (IOException error) {
        throw new UncheckedIOException(error);
      }
    }

    void hangUp() {
      try {
        socket.close();
      } catch (IOException error) {
        throw new UncheckedIOException(error);
      }
    }
  }

  /** The frames that {@link #hold} has left without an answer. */
  final BlockingQueue<Asked> held = new LinkedBlockingQueue<>();
  final AtomicInteger upgrades = new AtomicInteger();
  volatile boolean takesFrames = true;
  /** By default, the value of each key is the key. */
  volatile Consumer<Asked> behaviour = asked -> asked.answer(asked.key());

  private final ServerSocket listener = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
  private final List<Socket> sockets = new CopyOnWriteArrayList<>();
  private final int number;

  FakeNode(int number) throws IOException {
    this.number = number;
    start(this::accept);
  }

  static byte[] frame(int id, int status, int form, byte[] hint, byte[] body) {
    int length = Frames.ANSWER_HEAD_BYTES + hint.length + body.length;
    return ByteBuffer.allocate(4 + length).putInt(length).putInt(id).putShort((short) status).put((byte) form)
        .putLong(1).putLong(System.currentTimeMillis()).putInt(hint.length).put(hint).put(body).array();
  }

  static byte[] hint(long leader, String from, String to) {
    return ByteBuffer.allocate(12 + from.length() + to.length()).putLong(leader).putInt(from.length())
        .put((from + to).getBytes(UTF_8)).array();
  }

  String url() { return "http://127.0.0.1:" + listener.getLocalPort(); }

  void hold() { behaviour = held::add; }

  @Override public void close() throws IOException {
    listener.close();
    for (Socket socket : sockets) socket.close();
  }

  private Void accept() throws IOException {
    while (true) {
      Socket socket = listener.accept();
      socket.setTcpNoDelay(true);
      sockets.add(socket);
      start(() -> serve(socket));
    }
  }

  private Void serve(Socket socket) throws IOException {
    var in = new DataInputStream(new BufferedInputStream(socket.getInputStream()));
    boolean isUpgraded = false;
    while (!isUpgraded) isUpgraded = serveHttp(in, socket.getOutputStream());
    while (true) {
      Asked asked = readFrame(in, socket);
      behaviour.accept(asked);
    }
  }

  private boolean serveHttp(DataInputStream in, OutputStream out) throws IOException {
    var text = new StringBuilder();
    while (text.indexOf("\r\n\r\n") < 0) text.append((char) in.readUnsignedByte());
    String head = text.toString();
    if (head.contains("Content-Length")) in.skipNBytes(Long.parseLong(head.replaceAll("(?s).*Length: (\\d+).*", "$1")));
    boolean asksForFrames = head.startsWith("GET /v1/frames ");
    if (asksForFrames) upgrades.incrementAndGet();
    boolean isUpgraded = asksForFrames && takesFrames;
    String body = "{\"ok\":true,\"items\":[{\"found\":true,\"value\":\"http\",\"version\":\"7\"}]}";
    String answer = "HTTP/1.1 " + (isUpgraded ? 101 : asksForFrames ? 404 : 200) + " Answer\r\nTenon-Node: " + number
        + "\r\nTenon-Time: " + System.currentTimeMillis() / 1_000
        + (isUpgraded ? "\r\n\r\n" : "\r\nContent-Length: " + body.length() + "\r\n\r\n" + body);
    out.write(answer.getBytes(UTF_8));
    return isUpgraded;
  }

  private static Asked readFrame(DataInputStream in, Socket socket) throws IOException {
    var frame = new DataInputStream(new ByteArrayInputStream(in.readNBytes(in.readInt())));
    int id = frame.readInt();
    int kind = frame.readByte();
    frame.readInt();
    long epoch = frame.readLong();
    var idempotencyKey = new UUID(frame.readLong(), frame.readLong());
    int nameBytes = frame.readUnsignedByte();
    int keyBytes = frame.readInt();
    frame.skipNBytes(nameBytes);
    String key = new String(frame.readNBytes(keyBytes), UTF_8);
    return new Asked(socket, id, kind, epoch, idempotencyKey, key, frame.readAllBytes());
  }

  /** The work ends with the error of a closed socket. */
  private static void start(Callable<Void> work) {
    var thread = new Thread(new FutureTask<>(work), "fake-node");
    thread.setDaemon(true);
    thread.start();
  }
}
