package tenon;

/**
 * Decides how many messages a consumer claims <i>ahead</i>, before a worker is free for them.
 *
 * <p>No other consumer can take such a message, and it loses an attempt if the process dies. So a consumer claims only
 * the work of a few milliseconds, and none before its handlers have shown their speed.
 */
final class QueuePace {
  /** The longest time for which a claimed message waits for a worker. */
  static final long WAIT_MILLIS_MAX = 100;
  private static final int AHEAD_MAX = 64;
  /** The time in which the workers should have started all messages that are claimed ahead. */
  private static final long HORIZON_NANOS = 10_000_000;

  private final int workers;
  private final int attemptsMax;
  private int ahead;
  /** The moving average of the time of a job; 0 before the first job. */
  private long averageNanos;

  QueuePace(int workers, int attemptsMax) {
    this.workers = workers;
    this.attemptsMax = attemptsMax;
  }

  int ahead() { return ahead; }

  void jobEnded(long nanos) {
    if (attemptsMax == 1) return; // The last attempt of a message must reach a handler.
    averageNanos = Math.max(averageNanos == 0 ? nanos : averageNanos - averageNanos / 8 + nanos / 8, 1);
    ahead = (int) Math.min(Math.min(ahead + 1, AHEAD_MAX), HORIZON_NANOS * workers / averageNanos);
  }

  /** Notes that claimed messages had to be given back. */
  void stalled() { ahead = 0; }
}
