package tenon;

import java.io.IOException;
import java.net.URI;
import java.security.cert.CertificateException;
import java.time.Instant;
import java.time.format.DateTimeFormatter;
import java.time.format.DateTimeParseException;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.*;
import java.util.concurrent.atomic.AtomicInteger;
import javax.net.ssl.SSLSocketFactory;
import tenon.TenonException.Kind;

/** Sends requests to any node that answers, and repeats them so that a write runs once. Times are milliseconds. */
final class Transport {
  /** The silence after which the first attempt gives up on a node. Each slow attempt raises it by half. */
  private static final long PATIENCE = 1_500, PATIENCE_MAX = 600_000;
  /** A node gets this share of the patience, so that a live node answers before the client gives up. */
  private static final double NODE_SHARE = 0.85;
  /** A node may close the connection of a larger request, which would leave the outcome unknown. */
  private static final int BODY_BYTES_MAX = 12 << 20;
  /** A node closes a connection after 120 idle seconds. A write on it would have an unknown outcome. */
  private static final int IDLE_MAX = 100_000, IDLE_CONNECTIONS_MAX = 256;
  private static final int UPLOAD_BYTES_PER_MILLI_MIN = 1_000, PAUSE_MAX = 100, CLOCK_LEAD_MAX = 900;

  /** Without a body, a target ends in {@code ?} or {@code &}. The node may hold the request for {@code waits}. */
  record Request(String method, String target, String headers, Json body, boolean isWrite, long waits) {
    Request(String method, String target, boolean isWrite, long waits) {
      this(method, target, "", null, isWrite, waits);
    }
  }

  /**
   * The result of an attempt: an error, JSON, or the stream of a watch. The status is 0 unless a node of the newest
   * epoch has answered.
   */
  record Reply(int node, long sentAt, int status, long epoch, TenonException error, Json json, Connection stream) {
    Reply(TenonException error) { this(0, 0, 0, 0, error, new Json(), null); }
  }

  record Node(URI url, BlockingDeque<Connection> idle) {
    Connection takeIdle() {
      Connection each;
      while ((each = idle.poll()) != null && now() - each.idleSince >= IDLE_MAX) each.close();
      return each;
    }

    void closeIdle() { for (Connection each = idle.poll(); each != null; each = idle.poll()) each.close(); }
  }

  final List<Node> nodes;
  private final String token;
  private final SSLSocketFactory tls;
  private final Epochs epochs;
  private final AtomicInteger current = new AtomicInteger();
  private volatile long clockOffset;
  private volatile String lastDate = "";
  private volatile boolean isClosed;

  Transport(List<URI> urls, String token, SSLSocketFactory tls) {
    this.nodes = urls.stream().map(url -> new Node(url, new LinkedBlockingDeque<>(IDLE_CONNECTIONS_MAX))).toList();
    this.token = token;
    this.tls = tls;
    epochs = new Epochs(urls.size(), this::askEpoch);
  }

  /** Returns the time of the monotonic clock. */
  static long now() { return System.nanoTime() / 1_000_000; }

  /** Returns a random pause, which grows with the number of failures. */
  static long pauseAfter(int failures) {
    long longest = Math.min(1L << Math.min(failures, 10), PAUSE_MAX);
    return ThreadLocalRandom.current().nextLong(longest / 2, longest + 1);
  }

  /** Sleeps. After an interrupt, the next attempt fails. */
  static void pause(long millis) {
    try {
      Thread.sleep(millis);
    } catch (InterruptedException interrupt) {
      Thread.currentThread().interrupt();
    }
  }

  void close() {
    isClosed = true;
    nodes.forEach(Node::closeIdle);
  }

  /** Turns to the next node, unless another thread has already left {@code node}. */
  void leave(int node) { current.compareAndSet(node, (node + 1) % nodes.size()); }

  /** Whether a recovery has ended the epoch of an open stream. */
  boolean isOutdated(Reply stream) {
    epochs.refresh(now() + PATIENCE);
    return epochs.hasEnded(stream.epoch);
  }

  Reply send(Request request, long deadline) { return send(request, deadline, PATIENCE_MAX); }

  /** Repeats a request until it has a definite answer, or until the deadline. */
  Reply send(Request request, long deadline, long patienceMax) {
    long patience = Math.min(PATIENCE, patienceMax), keyOffset = clockOffset;
    UUID key = request.isWrite ? newKey(keyOffset) : null;
    boolean isInDoubt = false, mayRenewKey = request.isWrite;
    TenonException error = null;
    for (int failures = 0, refusals = 0; ; failures++) {
      if (!isClosed) epochs.refresh(deadline);
      int node = current.get();
      long start = now();
      if (isClosed) error = Kind.INVALID.error("the client is closed");
      if (Thread.currentThread().isInterrupted()) error = Kind.CANCELLED.error("the thread was interrupted");
      if (isClosed || Thread.currentThread().isInterrupted() || start >= deadline) break;
      Reply reply = attempt(node, request, key, Math.min(patience, deadline - start));
      if ((error = reply.error) == null) return reply;
      if (reply.status == 412) throw error; // This is also the outcome of all earlier attempts.
      isInDoubt |= request.isWrite && error.outcome() == TenonException.Outcome.UNKNOWN;
      if (reply.status == 422 && keyOffset > clockOffset && mayRenewKey && !isInDoubt) {
        key = newKey(clockOffset);
        mayRenewKey = false;
        continue;
      }
      boolean isFinal = reply.status != 0 && reply.status != 429 && reply.status != 503 && reply.status != 504;
      if (isFinal || error.kind() == Kind.DENIED && ++refusals == nodes.size()) break;
      // A node that answers may wait for an election, and the next node may be the lost one.
      if (reply.status == 0 || failures > 0 && reply.status != 429) leave(node);
      if (now() - start > patience / 2) patience = Math.min(patience * 3 / 2, patienceMax);
      else if (reply.status == 0) epochs.doubt();
      long pause = Math.max(reply.json.number("retryAfterMs"), pauseAfter(failures));
      if (now() + pause >= deadline) break;
      pause(pause);
    }
    if (error == null) error = Kind.UNAVAILABLE.error("the timeout has passed before the request was sent");
    throw error.inDoubt(isInDoubt);
  }

  /** Returns whether the node has answered. The first attempt can take a connection from before a restart. */
  private boolean askEpoch(int node) {
    var request = new Request("GET", "/health/live?", false, 0);
    return attempt(node, request, null, PATIENCE).error == null || attempt(node, request, null, PATIENCE).error == null;
  }

  private Reply attempt(int place, Request request, UUID key, long patience) {
    Node node = nodes.get(place);
    long limit = (long) Math.ceil(patience * NODE_SHARE);
    byte[] body = request.body == null ? new byte[0] : Json.encoded(request.body.with("timeoutMs", limit)).array;
    if (body.length > BODY_BYTES_MAX) {
      throw Kind.TOO_LARGE.error("the request has " + body.length + " bytes, and may have " + BODY_BYTES_MAX);
    }
    String head = request.method + " " + node.url.getRawPath() + request.target
        + (request.body == null ? "timeoutMs=" + limit : "") + " HTTP/1.1\r\nHost: " + node.url.getRawAuthority()
        + "\r\nAuthorization: Bearer " + token + "\r\nContent-Type: application/json\r\n" + request.headers
        + (key == null ? "" : "Idempotency-Key: " + key + "\r\n")
        + (epochs.newest() == 0 ? "" : "Tenon-Epoch: " + epochs.newest() + "\r\n")
        + "Content-Length: " + body.length + "\r\n\r\n";
    Connection connection = node.takeIdle();
    try {
      if (connection == null) connection = new Connection(node.url, tls, (int) patience);
    } catch (IOException cause) {
      Kind kind = cause.getCause() instanceof CertificateException ? Kind.DENIED : Kind.UNAVAILABLE;
      return new Reply(new TenonException(kind, "cannot connect to " + node.url + ": " + cause, cause));
    }
    try {
      long sentAt = now();
      long silence = patience + request.waits + body.length / UPLOAD_BYTES_PER_MILLI_MIN;
      int status = connection.exchange(head, body, (int) silence);
      long epoch = epochs.note(connection.header("tenon-epoch"));
      if (connection.header("content-type").startsWith("text/event-stream")) {
        return new Reply(place, sentAt, status, epoch, null, new Json(), connection);
      }
      Json json = Json.parse(connection.bodyUpTo(Connection.END));
      if (!json.is("ok") && !json.has("outcome")) throw new IOException("status " + status + " without Tenon's JSON");
      // A starting node does not know the cluster's time. A refused key can follow a jump of the client's clock.
      String date = connection.header("date");
      boolean hasEnded = epochs.hasEnded(epoch);
      if (!hasEnded && (status == 422 || status != 503 && !date.equals(lastDate))) setClock(date);
      connection.idleSince = now();
      boolean isLast = connection.header("connection").equalsIgnoreCase("close");
      if (isLast || !node.idle.offerFirst(connection)) connection.close();
      if (isClosed) node.closeIdle();
      if (hasEnded) {
        String message = "a recovery has ended the epoch of " + node.url + ": remove it from the endpoints";
        return new Reply(Kind.UNAVAILABLE.error(message).inDoubt(!"notApplied".equals(json.text("outcome"))));
      }
      TenonException error = json.is("ok") ? null : TenonException.of(json, request.body);
      return new Reply(place, sentAt, status, epoch, error, json, null);
    } catch (IOException cause) {
      connection.close();
      node.closeIdle();
      String message = node.url + " has not answered: " + cause;
      return new Reply(new TenonException(Kind.UNAVAILABLE, message, cause).inDoubt(true));
    }
  }

  /** Keeps the time of new keys within the second that the header Date names. */
  private void setClock(String date) {
    try {
      Instant second = DateTimeFormatter.RFC_1123_DATE_TIME.parse(date, Instant::from);
      long least = second.toEpochMilli() - System.currentTimeMillis();
      clockOffset = Math.min(Math.max(clockOffset, least), least + CLOCK_LEAD_MAX);
      lastDate = date;
    } catch (DateTimeParseException unreadable) {
      lastDate = date;
    }
  }

  /** Returns an idempotency key with the cluster's time. Source: RFC 9562, section 5.7. */
  private static UUID newKey(long clockOffset) {
    UUID random = UUID.randomUUID();
    long high = (System.currentTimeMillis() + clockOffset) << 16 | 0x7000 | random.getMostSignificantBits() & 0xFFF;
    return new UUID(high, random.getLeastSignificantBits());
  }
}
