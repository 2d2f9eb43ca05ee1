package tenon;

import java.io.IOException;
import java.net.SocketTimeoutException;
import java.util.UUID;
import java.util.function.Supplier;
import javax.net.ssl.SSLSocketFactory;
import tenon.ClusterClock.Times;
import tenon.TenonException.Kind;

/**
 * Sends one request to one node, and interprets its answer or its failure. Each method waits for a silent node for
 * {@code patience} milliseconds.
 */
final class Attempts {
  /** Without a body, a target ends in {@code ?} or {@code &}. The node may hold the request for {@code waits}. */
  record Request(String method, String target, String headers, Json body, boolean isWrite, long waits) {
    Request(String method, String target, boolean isWrite, long waits) {
      this(method, target, "", null, isWrite, waits);
    }
  }

  /** An answer: JSON, or the open stream of a watch. The JSON is empty unless it is Tenon's. */
  record Reply(Node node, long sentAt, int status, long epoch, Times times, Json json, Connection stream) {}

  /** A failed attempt. */
  static final class Failure extends Exception {
    private static final long serialVersionUID = 1;

    final TenonException error;
    /** 0 unless a node of the newest epoch has answered. */
    int status;
    long pause;
    /** The time by which the key was ahead, if the node has refused it for this reason; otherwise null. */
    Long keyLead;

    Failure(TenonException error) {
      super(null, null, false, false);
      this.error = error;
    }

    boolean isSilence() { return error.getCause() instanceof SocketTimeoutException; }
  }

  /** A node gets this share of the patience, so that a live node answers before the client gives up. */
  private static final double NODE_SHARE = 0.85;
  /** A node may close the connection of a larger request, which would leave the outcome unknown. */
  private static final int BODY_BYTES_MAX = 12 << 20;
  private static final int UPLOAD_BYTES_PER_MILLI_MIN = 1_000;
  private static final Request HEALTH = new Request("GET", "/health/live?", false, 0);

  private final String token;
  private final Supplier<SSLSocketFactory> tls;
  private final ClusterClock clock;
  private final Epochs epochs;
  private final Lifetime lifetime;

  Attempts(String token, Supplier<SSLSocketFactory> tls, ClusterClock clock, Epochs epochs, Lifetime lifetime) {
    this.token = token;
    this.tls = tls;
    this.clock = clock;
    this.epochs = epochs;
    this.lifetime = lifetime;
  }

  /** Returns a successful answer. */
  Reply run(Node node, Request request, UUID key, long patience) throws Failure {
    Reply reply = exchange(node, request, key, patience);
    Json json = reply.json;
    if (reply.stream == null && json.fields().isEmpty()) {
      String message = "the status " + reply.status + " of " + node + " lacks Tenon's JSON";
      throw new Failure(Kind.UNAVAILABLE.error(message).inDoubt(true));
    }
    if (reply.stream == null && epochs.hasEnded(reply.epoch)) {
      String message = "a recovery has ended the epoch of " + node + ": remove it from the endpoints";
      throw new Failure(Kind.UNAVAILABLE.error(message).inDoubt(!"notApplied".equals(json.text("outcome"))));
    }
    if (reply.stream != null || json.is("ok")) return reply;
    var failure = new Failure(TenonException.of(json, request.body));
    failure.status = reply.status;
    failure.pause = json.number("retryAfterMs");
    if (key != null && ClusterClock.refusesKeyAsAhead(json)) {
      clock.setBack(reply.times);
      failure.keyLead = ClusterClock.timeOf(key) - clock.now();
    }
    throw failure;
  }

  /**
   * Sends a request without an effect, if a write would otherwise risk a needless doubt.
   *
   * <p>The first key needs the cluster's time. And in TLS 1.3, only an answer shows that the node has accepted the
   * certificate: its alert can get lost when it closes the connection.
   */
  void prepareWrite(Node node, long patience) throws Failure {
    if (clock.isSet() && (!node.endpoint.hasTls || node.hasIdle(sockets(node)))) return;
    try {
      Reply reply = exchange(node, HEALTH, null, patience);
      // A proxy need not pass this path on, so its own answer counts.
      if (reply.status == 503 && reply.json.has("outcome")) throw new Failure(TenonException.of(reply.json, null));
    } catch (Failure failure) {
      failure.error.inDoubt(false);
      throw failure;
    }
  }

  /** Returns whether the node lives, and notes its epoch and its time. */
  boolean askHealth(Node node, long patience) throws Failure {
    return exchange(node, HEALTH, null, patience).json.is("ok");
  }

  private Reply exchange(Node node, Request request, UUID key, long patience) throws Failure {
    long limit = (long) Math.ceil(patience * NODE_SHARE);
    boolean hasQuery = request.target.contains("?");
    Json content = hasQuery ? request.body : request.body.with("timeoutMs", limit);
    byte[] body = content == null ? new byte[0] : Json.encoded(content).array;
    if (body.length > BODY_BYTES_MAX) {
      throw Kind.TOO_LARGE.error("the request has " + body.length + " bytes, and may have " + BODY_BYTES_MAX);
    }
    String head = request.method + " " + node.endpoint.url.getRawPath() + request.target
        + (hasQuery ? "timeoutMs=" + limit : "")
        + " HTTP/1.1\r\nHost: " + node.endpoint.url.getRawAuthority()
        + "\r\nAuthorization: Bearer " + token + "\r\nContent-Type: application/json\r\n" + request.headers
        + (key == null ? "" : "Idempotency-Key: " + key + "\r\n")
        + (epochs.newest() == 0 ? "" : "Tenon-Epoch: " + epochs.newest() + "\r\n")
        + "Content-Length: " + body.length + "\r\n\r\n";
    Connection connection = connection(node, patience);
    try {
      long sentAt = Transport.now(), askedAt = clock.now();
      long silence = patience + request.waits + body.length / UPLOAD_BYTES_PER_MILLI_MIN;
      int status = connection.exchange(head, body, (int) silence);
      long epoch = epochs.note(connection.header("tenon-epoch"));
      var times = new Times(connection.header("tenon-time"), connection.header("date"));
      if (!epochs.hasEnded(epoch)) clock.note(status, times, askedAt);
      if (connection.header("content-type").startsWith("text/event-stream")) {
        return new Reply(node, sentAt, status, epoch, times, new Json(), connection);
      }
      Json json = Json.parse(connection.bodyUpTo(Connection.END));
      if (Cancellation.takeBack()) node.giveBack(connection);
      else connection.close();
      boolean isTenons = json.is("ok") || json.has("outcome");
      return new Reply(node, sentAt, status, epoch, times, isTenons ? json : new Json(), null);
    } catch (IOException cause) {
      connection.close();
      if (!Cancellation.isDue()) node.closeIdle();
      throw failure(node + " has not answered", cause, true);
    }
  }

  private SSLSocketFactory sockets(Node node) { return node.endpoint.hasTls ? tls.get() : null; }

  private Connection connection(Node node, long patience) throws Failure {
    // No timeout can end a lookup. So only the threads of a roll call look names up.
    if (node.address == null) throw failure("cannot connect to " + node, node.endpoint.lookupFailure(), false);
    SSLSocketFactory sockets = sockets(node);
    Connection connection = node.takeIdle(sockets);
    boolean isOpen = connection != null;
    if (!isOpen) connection = new Connection(sockets);
    Cancellation.lend(connection);
    if (isOpen) return connection;
    lifetime.adopt(connection);
    try {
      connection.open(node.endpoint, node.address, (int) patience);
      return connection;
    } catch (IOException cause) {
      connection.close();
      throw failure("cannot connect to " + node, cause, false);
    }
  }

  private static Failure failure(String message, IOException cause, boolean wasSent) {
    // A refused certificate ends the handshake, so the node has read no request.
    if (Handshake.isRefusal(cause)) {
      String reason = ", because a certificate was refused: " + cause;
      return new Failure(new TenonException(Kind.DENIED, message + reason, cause));
    }
    return new Failure(new TenonException(Kind.UNAVAILABLE, message + ": " + cause, cause).inDoubt(wasSent));
  }
}
