package tenon;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** The running consumers of a client, which must return their jobs before its connections close. */
final class Consumers {
  /** A claim can wait for a second, and a release must follow. */
  private static final long END_MILLIS_MAX = 5_000;

  private final Set<QueueConsumer> running = ConcurrentHashMap.newKeySet();
  private volatile boolean isOver;

  void add(QueueConsumer consumer) {
    running.add(consumer);
    if (isOver) {
      running.remove(consumer);
      throw Lifetime.closedError();
    }
    consumer.end.thenRun(() -> running.remove(consumer));
  }

  void end() {
    isOver = true;
    long deadline = Transport.now() + END_MILLIS_MAX;
    for (QueueConsumer consumer : running) consumer.stop();
    for (QueueConsumer consumer : running) consumer.awaitEnd(deadline);
  }
}
