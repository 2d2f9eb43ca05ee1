package tenon;

import java.io.IOException;
import java.net.SocketTimeoutException;
import java.util.List;
import java.util.UUID;
import tenon.ClusterClock.Times;
import tenon.Frames.Hint;
import tenon.TenonException.Kind;

/**
 * Sends one request to one node, and interprets its answer or its failure. Each method waits for a silent node for
 * {@code patience} milliseconds.
 */
final class Attempts {
  /**
   * An operation, or another request of HTTP. Without a body, the target of such a request ends in {@code ?} or
   * {@code &}. The node may hold the request for {@code waits}.
   */
  record Request(
      String method, String target, String headers, Json body, Operation operation, boolean isWrite, long waits) {
    /** A node gets this share of the patience, so that a live node answers before the client gives up. */
    private static final double NODE_SHARE = 0.85;
    private static final int BYTES_MAX = 12 << 20, UPLOAD_BYTES_PER_MILLI_MIN = 1_000;

    Request(String method, String target, String headers, Json body, boolean isWrite, long waits) {
      this(method, target, headers, body, null, isWrite, waits);
    }

    Request(String method, String target, boolean isWrite, long waits) {
      this(method, target, "", null, isWrite, waits);
    }

    Request(Operation operation, boolean isWrite, long waits) {
      this("POST", "/v1/op", "", null, operation, isWrite, waits);
    }

    /** A character has at most three bytes. */
    boolean fitsIntoFrame() { return operation != null && operation.keyspace().length() <= Frames.NAME_BYTES_MAX / 3; }

    /** Returns the longest wait for the answer, if the request has this size. */
    long silence(long patience, int bytes) { return patience + waits + bytes / UPLOAD_BYTES_PER_MILLI_MIN; }

    /** Returns the time that the node may take. The time of a lock's request excludes its wait. */
    long nodeLimit(long patience) { return (long) Math.ceil(patience * NODE_SHARE) + (operation == null ? 0 : waits); }

    /** Refuses a request for which a node may close the connection, which would leave the outcome unknown. */
    static void requireSize(long bytes) {
      if (bytes <= BYTES_MAX) return;
      throw Kind.TOO_LARGE.error("the request has " + bytes + " bytes, and may have " + BYTES_MAX);
    }
  }

  /**
   * An answer: JSON, or the open stream of a watch. The JSON is empty unless it is Tenon's. A frame can also have
   * {@code items} and a {@code hint}, which are otherwise null.
   */
  record Reply(
      Node node, long sentAt, int status, long epoch, Times times, Json json, Connection stream, List<Item> items,
      Hint hint) {}

  /** A failed attempt. */
  static final class Failure extends Exception {
    private static final long serialVersionUID = 1;

    final TenonException error;
    /** 0 unless a node of the newest epoch has answered. */
    int status;
    /** The term of the answer, if it has a status. */
    long term;
    long pause;
    /** The time by which the key was ahead, if the node has refused it for this reason; otherwise null. */
    Long keyLead;
    transient Hint hint;

    Failure(TenonException error) {
      super(null, null, false, false);
      this.error = error;
    }

    /** Returns the failure of an attempt without an answer. */
    static Failure of(String message, IOException cause, boolean wasSent) {
      // A refused certificate ends the handshake, so the node has read no request.
      if (Handshake.isRefusal(cause)) {
        String reason = ", because a certificate was refused: " + cause;
        return new Failure(new TenonException(Kind.DENIED, message + reason, cause));
      }
      return new Failure(new TenonException(Kind.UNAVAILABLE, message + ": " + cause, cause).inDoubt(wasSent));
    }

    boolean isSilence() { return error.getCause() instanceof SocketTimeoutException; }
  }

  private static final Request HEALTH = new Request("GET", "/health/live?", false, 0);

  private final Http http;
  private final Links links;
  private final ClusterClock clock;
  private final Epochs epochs;

  Attempts(Http http, Links links, ClusterClock clock, Epochs epochs) {
    this.http = http;
    this.links = links;
    this.clock = clock;
    this.epochs = epochs;
  }

  /** Returns a successful answer. Without a link, the request uses HTTP. */
  Reply run(Node node, FrameLink link, Request request, UUID key, long patience) throws Failure {
    if (link == null) return judge(http.exchange(node, request, key, patience), request, key);
    byte[] frame = frame(request, key, patience);
    long askedAt = clock.now();
    return take(node, link.exchange(frame, request.silence(patience, frame.length)), request, key, askedAt);
  }

  byte[] frame(Request request, UUID key, long patience) {
    return Frames.request(request.operation, request.nodeLimit(patience), epochs.newest(), key);
  }

  /** Returns the successful answer of a call that is done. {@code askedAt} is the cluster's time at its start. */
  Reply take(Node node, FrameCall call, Request request, UUID key, long askedAt) throws Failure {
    Frames.Answer answer;
    try {
      answer = Frames.answer(call.answer(), request.operation.key());
    } catch (IOException cause) {
      if (links.usable(node) == null) node.closeIdle();
      throw Failure.of(node + " has not answered", cause, call.wasSent);
    }
    var times = new Times(answer.time(), "");
    long epoch = epochs.note(node, answer.epoch(), times);
    if (!epochs.hasEnded(epoch)) clock.note(answer.status(), times, askedAt);
    Json json = answer.json().ifTenons();
    long sentAt = call.startedAt;
    var reply = new Reply(node, sentAt, answer.status(), epoch, times, json, null, answer.items(), answer.hint());
    return judge(reply, request, key);
  }

  private Reply judge(Reply reply, Request request, UUID key) throws Failure {
    Node node = reply.node;
    Json json = reply.json;
    if (reply.stream == null && json.fields().isEmpty()) {
      String message = "the status " + reply.status + " of " + node + " lacks Tenon's JSON";
      throw new Failure(Kind.UNAVAILABLE.error(message).inDoubt(true));
    }
    if (reply.stream == null && epochs.hasEnded(reply.epoch)) {
      throw new Failure(ended(reply).inDoubt(!"notApplied".equals(json.text("outcome"))));
    }
    if (reply.stream != null || json.is("ok")) return reply;
    var failure = new Failure(TenonException.of(json, request.operation == null ? null : request.operation.json()));
    failure.hint = reply.hint;
    failure.status = reply.status;
    failure.term = Epochs.termOf(reply.epoch);
    failure.pause = json.number("retryAfterMs");
    if (key != null && ClusterClock.refusesKeyAsAhead(json)) {
      clock.setBack(reply.times);
      failure.keyLead = ClusterClock.timeOf(key) - clock.now();
    }
    throw failure;
  }

  private TenonException ended(Reply reply) {
    return Kind.UNAVAILABLE.error(reply.epoch >> 32 < epochs.newest() >> 32
        ? "the cluster of " + reply.node + " is not the primary: see `tenon standby status`"
        : "a recovery has ended the epoch of " + reply.node + ": remove it from the endpoints");
  }

  /** Whether a write needs no {@link #prepareWrite}. */
  boolean isPrepared(Node node, FrameLink link) {
    boolean isAccepted = link != null || !node.endpoint.hasTls || node.hasIdle(http.sockets(node));
    return clock.isSet() && node.epoch == epochs.newest() && isAccepted;
  }

  /**
   * Sends a request without an effect, if a write would otherwise risk a needless doubt.
   *
   * <p>The first key needs the cluster's time. And in TLS 1.3, only an answer shows that the node has accepted the
   * certificate: its alert can get lost when it closes the connection. A node that has not named the newest epoch may
   * be a promoted standby, which must get no old write (Rule B10).
   */
  void prepareWrite(Node node, FrameLink link, long patience) throws Failure {
    if (isPrepared(node, link)) return;
    try {
      Reply reply = http.exchange(node, HEALTH, null, patience);
      // A proxy need not pass this path on, so its own answer counts.
      if (reply.status == 503 && reply.json.has("outcome")) throw new Failure(TenonException.of(reply.json, null));
      if (epochs.hasEnded(reply.epoch)) throw new Failure(ended(reply));
    } catch (Failure failure) {
      failure.error.inDoubt(false);
      throw failure;
    }
  }

  /** Returns whether the node lives, and notes its epoch and its time. */
  boolean askHealth(Node node, long patience) throws Failure {
    return http.exchange(node, HEALTH, null, patience).json.is("ok");
  }
}
