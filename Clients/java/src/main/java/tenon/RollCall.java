package tenon;

import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Predicate;

/** Asks all nodes at once, and also those that a new lookup of the names finds. Times are milliseconds. */
final class RollCall {
  /** The wait for the first answer, and from then on for the other answers. */
  private static final long FIRST_WAIT = 3_000, FURTHER_WAIT = 600;

  private final Nodes nodes;
  private final Lifetime lifetime;
  private final Predicate<Node> ask;
  private final ReentrantLock mutex = new ReentrantLock();
  private final java.util.concurrent.locks.Condition changed = mutex.newCondition();
  private volatile int missing;
  private volatile long end = Transport.now() + FIRST_WAIT;

  /** {@code ask} sends a request to a node, and returns whether the node has answered. */
  RollCall(Nodes nodes, Lifetime lifetime, Predicate<Node> ask) {
    this.nodes = nodes;
    this.lifetime = lifetime;
    this.ask = ask;
    for (Node node : nodes.all()) if (node.address != null) call(node);
    for (Endpoint name : nodes.names) start(() -> nodes.lookUp(name).forEach(this::call));
  }

  /** Whether each node has answered, has failed, or has used up its time. */
  boolean isOver() { return missing == 0 || Transport.now() >= end; }

  /** Waits until each node has answered, has failed, or has used up its time. */
  void await(long latestEnd) {
    mutex.lock();
    try {
      for (long rest; missing > 0 && (rest = Math.min(end, latestEnd) - Transport.now()) > 0; ) {
        changed.await(rest, TimeUnit.MILLISECONDS);
      }
    } catch (InterruptedException interrupt) {
      Thread.currentThread().interrupt();
    } finally {
      mutex.unlock();
    }
  }

  private void call(Node node) {
    start(() -> {
      // No other node can contradict the only node.
      if (nodes.all().size() == 1 || ask.test(node)) change(() -> end = Math.min(end, Transport.now() + FURTHER_WAIT));
    });
  }

  private void start(Runnable work) {
    change(() -> missing++);
    lifetime.start("tenon-epoch", () -> {
      try {
        work.run();
      } finally {
        change(() -> missing--);
      }
    });
  }

  private void change(Runnable step) {
    mutex.lock();
    try {
      step.run();
      changed.signalAll();
    } finally {
      mutex.unlock();
    }
  }
}
