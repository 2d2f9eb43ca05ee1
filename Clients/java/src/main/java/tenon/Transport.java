package tenon;

import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import javax.net.ssl.SSLSocketFactory;
import tenon.Attempts.Failure;
import tenon.Attempts.Reply;
import tenon.Attempts.Request;

/** Sends requests to any node that answers, and repeats them so that a write runs once. Times are milliseconds. */
final class Transport {
  /** The silence after which the first attempt gives up on a node. Each slow attempt raises it by half. */
  static final long PATIENCE = 1_500;
  static final long PATIENCE_MAX = 600_000;
  static final int PAUSE_MAX = 100;

  final Lifetime lifetime = new Lifetime();
  final Workers workers = new Workers(lifetime);
  final Nodes nodes;
  final ClusterClock clock = new ClusterClock();
  final Epochs epochs;
  final Attempts attempts;
  final Links links;
  final Routes routes;
  final Consumers consumers = new Consumers();

  Transport(List<Endpoint> endpoints, String token, Supplier<SSLSocketFactory> tls) {
    nodes = new Nodes(endpoints);
    epochs = new Epochs(nodes, clock, lifetime, this::askEpoch);
    var http = new Http(token, tls, clock, epochs, lifetime);
    links = new Links(http, clock, epochs, workers::runInBackground);
    attempts = new Attempts(http, links, clock, epochs);
    routes = new Routes(nodes, epochs, links, lifetime);
  }

  /** Returns the time of the monotonic clock. */
  static long now() { return System.nanoTime() / 1_000_000; }

  /** Returns a random pause, which grows with the number of failures. */
  static long pauseAfter(int failures) {
    long longest = Math.min(1L << Math.min(failures, 10), PAUSE_MAX);
    return ThreadLocalRandom.current().nextLong(longest / 2, longest + 1);
  }

  void close() {
    consumers.end();
    lifetime.end();
    workers.end();
    lifetime.awaitThreads();
  }

  /** Whether a recovery or a promotion has ended the epoch of an open stream. */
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
    return new Delivery(this, request, deadline, patienceMax).run(isWanted);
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
