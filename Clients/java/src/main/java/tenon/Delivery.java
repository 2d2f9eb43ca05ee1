package tenon;

import java.util.UUID;
import java.util.function.BooleanSupplier;
import tenon.Attempts.Failure;
import tenon.Attempts.Reply;
import tenon.Attempts.Request;
import tenon.TenonException.Kind;

/**
 * The attempts of one request, which share an idempotency key, so that a write runs once. One thread at a time uses the
 * object. Times are milliseconds.
 */
final class Delivery {
  /** A promotion stops the writes for a longer time, so a quicker attempt has met only one term. */
  private static final long PROMOTION_MIN = 1_000;

  final Request request;
  final long deadline;
  private final Transport transport;
  private final long patienceMax;
  private long patience, pause;
  /** The term in which the attempts so far were sent. */
  private long term;
  private UUID key;
  private boolean isInDoubt, mayRenewKey = true;
  private int failures, refusals;
  private TenonException error;

  Delivery(Transport transport, Request request, long deadline, long patienceMax) {
    this.transport = transport;
    this.request = request;
    this.deadline = deadline;
    this.patienceMax = patienceMax;
    patience = Math.min(Transport.PATIENCE, patienceMax);
    term = transport.epochs.term();
  }

  /** Repeats the request until it has a definite answer, until the deadline, or until it is no longer wanted. */
  Reply run(BooleanSupplier isWanted) {
    Lifetime lifetime = transport.lifetime;
    while (true) {
      if (pause > 0) lifetime.pause(pause);
      if (lifetime.isOver() || !isWanted.getAsBoolean()) throw error();
      transport.epochs.refresh(deadline);
      Node node = nextNode();
      long start = Transport.now();
      if (Cancellation.isDue()) error = Kind.CANCELLED.error("the thread was interrupted");
      if (Cancellation.isDue() || lifetime.isOver() || start >= deadline) throw error();
      try {
        Reply reply = attempt(node);
        if (reply != null) return accept(reply);
      } catch (Failure failure) {
        if (!continuesAfter(failure, node, start)) throw error();
      }
    }
  }

  Node nextNode() { return transport.routes.choose(failures == 0 ? request.operation() : null); }

  /** Whether the first attempt can use a link without a wait. */
  boolean canStart(Node node, FrameLink link) {
    if (!request.isWrite()) return true;
    return transport.attempts.isPrepared(node, link) && transport.clock.timeUntilKeys() <= 0;
  }

  /** Returns the longest silence of an attempt that starts now. It is not positive after the deadline. */
  long limit() { return Math.min(patience, deadline - Transport.now()); }

  /** Returns the idempotency key; null for a read. The clock must be set. */
  UUID key() {
    if (key == null && request.isWrite()) key = transport.clock.newKey();
    return key;
  }

  /** Whether an earlier attempt may have written. */
  boolean isInDoubt() { return isInDoubt; }

  Reply accept(Reply reply) {
    transport.routes.note(request.operation(), reply.hint());
    return reply;
  }

  /** Takes the failure of an attempt that began at {@code start}. Returns whether a further attempt may follow. */
  boolean continuesAfter(Failure failure, Node node, long start) {
    error = failure.error;
    transport.routes.note(request.operation(), failure.hint);
    int status = failure.status;
    pause = 0;
    boolean isFirstContact = failure.term > term && Transport.now() - start < PROMOTION_MIN;
    // A promoted cluster has refused the time of the key, so this attempt has not run.
    if (key != null && isFirstContact && error.kind() == Kind.SESSION_EXPIRED) return true;
    // A tablet remembers a failed condition, and an addition to no number. So all earlier attempts have this outcome.
    if (status == 412 || key != null && error.kind() == Kind.MALFORMED_VALUE) isInDoubt = false;
    isInDoubt |= request.isWrite() && error.outcome() == TenonException.Outcome.UNKNOWN;
    int earlierFailures = failures++;
    if (status == 0 && Cancellation.isDue()) return true; // The node is not at fault, so the client stays with it.
    boolean isFinal = status != 0 && status != 429 && status != 503 && status != 504;
    if (failure.keyLead != null && isInDoubt) {
      failure.pause = failure.keyLead; // An earlier attempt can still run, so the key must stay.
    } else if (failure.keyLead != null && mayRenewKey) {
      key = null;
      mayRenewKey = false;
      return true;
    } else if (isFinal || error.kind() == Kind.DENIED && ++refusals >= transport.nodes.all().size()) {
      return false;
    }
    if (status != 429) transport.routes.avoid(node);
    // A node that answers may wait for an election, and the next node may be the lost one.
    if (status == 0 || earlierFailures > 0 && status != 429) transport.nodes.leave(node);
    if (Transport.now() - start > patience / 2) patience = Math.min(patience * 3 / 2, patienceMax);
    else if (status == 0) transport.epochs.doubt();
    transport.epochs.hurry();
    pause = Math.max(failure.pause, Transport.pauseAfter(earlierFailures));
    // An attempt without time would only hide the last error, and could leave a write in doubt.
    return Transport.now() + pause + Math.min(pause, Transport.PAUSE_MAX) < deadline;
  }

  /** Returns the error of a request that gets no further attempt. */
  TenonException error() {
    if (transport.lifetime.isOver()) error = Lifetime.closedError();
    if (error == null) error = Kind.UNAVAILABLE.error("the timeout has passed before the request was sent");
    return error.inDoubt(isInDoubt);
  }

  /** Returns null if the write must first pause. */
  private Reply attempt(Node node) throws Failure {
    FrameLink link = request.fitsIntoFrame() ? transport.links.open(node, remainingLimit()) : null;
    if (request.isWrite()) {
      transport.attempts.prepareWrite(node, link, remainingLimit());
      enter(transport.epochs.term());
      pause = key == null ? Math.min(transport.clock.timeUntilKeys(), remainingLimit()) : 0;
      if (pause > 0) return null;
    }
    return transport.attempts.run(node, link, request, key(), remainingLimit());
  }

  /** Takes the term for the next attempt of a write. Throws if the former primary may have run it (Rule B10). */
  private void enter(long newest) {
    if (newest == term) return;
    if (isInDoubt) {
      error = Kind.UNAVAILABLE.error("the primary has changed before the write was answered: read its keys");
      throw error();
    }
    term = newest;
    key = null;
    mayRenewKey = true;
  }

  private long remainingLimit() {
    long limit = limit();
    if (limit <= 0) throw error();
    return limit;
  }
}
