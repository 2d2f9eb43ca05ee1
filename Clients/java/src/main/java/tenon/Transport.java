package tenon;

import java.util.List;
import java.util.UUID;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import javax.net.ssl.SSLSocketFactory;
import tenon.Attempts.Failure;
import tenon.Attempts.Reply;
import tenon.Attempts.Request;
import tenon.TenonException.Kind;

/** Sends requests to any node that answers, and repeats them so that a write runs once. Times are milliseconds. */
final class Transport {
  /** The silence after which the first attempt gives up on a node. Each slow attempt raises it by half. */
  private static final long PATIENCE = 1_500;
  static final long PATIENCE_MAX = 600_000;
  private static final int PAUSE_MAX = 100;

  final Lifetime lifetime = new Lifetime();
  final Workers workers = new Workers(lifetime);
  final Nodes nodes;
  private final ClusterClock clock = new ClusterClock();
  private final Epochs epochs;
  private final Attempts attempts;

  Transport(List<Endpoint> endpoints, String token, Supplier<SSLSocketFactory> tls) {
    nodes = new Nodes(endpoints);
    epochs = new Epochs(nodes, lifetime, this::askEpoch);
    attempts = new Attempts(token, tls, clock, epochs, lifetime);
  }

  /** Returns the time of the monotonic clock. */
  static long now() { return System.nanoTime() / 1_000_000; }

  /** Returns a random pause, which grows with the number of failures. */
  static long pauseAfter(int failures) {
    long longest = Math.min(1L << Math.min(failures, 10), PAUSE_MAX);
    return ThreadLocalRandom.current().nextLong(longest / 2, longest + 1);
  }

  void close() {
    lifetime.end();
    workers.end();
    lifetime.awaitThreads();
  }

  /** Whether a recovery has ended the epoch of an open stream. */
  boolean isOutdated(Reply stream) {
    epochs.refresh(now() + PATIENCE);
    return epochs.hasEnded(stream.epoch());
  }

  /** Tells a stalled node from a stream that has been quiet {@code since} a time. All streams share one question. */
  boolean findsSilent(Node node, long since) {
    long checkedAt = node.checkedAt.get();
    if (now() - Math.max(since, checkedAt) >= PATIENCE && node.checkedAt.compareAndSet(checkedAt, now())) {
      try {
        attempts.askHealth(node, PATIENCE);
      } catch (Failure failure) {
        if (failure.isSilence()) node.silentAt.set(now());
      }
    }
    return node.silentAt.get() > since;
  }

  Reply send(Request request, long deadline) { return send(request, deadline, PATIENCE_MAX, () -> true); }

  /** Repeats a request until it has a definite answer, until the deadline, or until it is no longer wanted. */
  Reply send(Request request, long deadline, long patienceMax, BooleanSupplier isWanted) {
    long patience = Math.min(PATIENCE, patienceMax);
    UUID key = null;
    boolean isInDoubt = false, mayRenewKey = true;
    TenonException error = null;
    for (int failures = 0, refusals = 0; !lifetime.isOver() && isWanted.getAsBoolean(); failures++) {
      epochs.refresh(deadline);
      Node node = nodes.current();
      long start = now();
      if (Cancellation.isDue()) error = Kind.CANCELLED.error("the thread was interrupted");
      if (Cancellation.isDue() || lifetime.isOver() || start >= deadline) break;
      Failure failure;
      try {
        long limit = Math.min(patience, deadline - start);
        if (request.isWrite()) {
          attempts.prepareWrite(node, limit);
          if (key == null) key = clock.newKey();
          if ((limit = Math.min(limit, deadline - now())) <= 0) break;
        }
        return attempts.run(node, request, key, limit);
      } catch (Failure thrown) {
        failure = thrown;
      }
      error = failure.error;
      int status = failure.status;
      if (status == 412) throw error; // This is also the outcome of all earlier attempts.
      isInDoubt |= request.isWrite() && error.outcome() == TenonException.Outcome.UNKNOWN;
      if (status == 0 && Cancellation.isDue()) continue; // The node is not at fault, so the client stays with it.
      boolean isFinal = status != 0 && status != 429 && status != 503 && status != 504;
      if (failure.keyLead != null && isInDoubt) {
        failure.pause = failure.keyLead; // An earlier attempt can still run, so the key must stay.
      } else if (failure.keyLead != null && mayRenewKey) {
        key = null;
        mayRenewKey = false;
        continue;
      } else if (isFinal || error.kind() == Kind.DENIED && ++refusals >= nodes.all().size()) {
        break;
      }
      // A node that answers may wait for an election, and the next node may be the lost one.
      if (status == 0 || failures > 0 && status != 429) nodes.leave(node);
      if (now() - start > patience / 2) patience = Math.min(patience * 3 / 2, patienceMax);
      else if (status == 0) epochs.doubt();
      long pause = Math.max(failure.pause, pauseAfter(failures));
      if (now() + pause >= deadline) break;
      lifetime.pause(pause);
    }
    if (lifetime.isOver()) error = Lifetime.closedError();
    if (error == null) error = Kind.UNAVAILABLE.error("the timeout has passed before the request was sent");
    throw error.inDoubt(isInDoubt);
  }

  /** Returns whether the node has answered. The first attempt can take a connection from before a restart. */
  private boolean askEpoch(Node node) { return lives(node) || lives(node); }

  private boolean lives(Node node) {
    try {
      return attempts.askHealth(node, PATIENCE);
    } catch (Failure failure) {
      return false;
    }
  }
}
