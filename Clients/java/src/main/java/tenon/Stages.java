package tenon;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.concurrent.Executor;
import java.util.concurrent.Semaphore;

/**
 * Completes the futures whose answers a link has read, and so runs their dependent stages.
 *
 * <p>One thread, the <i>front</i>, does all the work, because a thread for each answer would cost more than the call.
 * If a stage blocks or is slow, a regular check adds threads.
 */
final class Stages {
  /** The number of futures that can be in flight without a thread. A node runs 1,024 requests of all its clients. */
  static final int FUTURES_MAX = 512;
  static final int CHECK_INTERVAL_MILLIS = 10;
  private static final int THREADS_MAX = 64;

  private final Executor threads, later;
  private final Semaphore places = new Semaphore(FUTURES_MAX);
  private final Mutex mutex = new Mutex();
  private final Deque<Runnable> ready = new ArrayDeque<>();
  /** Identifies the thread that takes new work; null for none. */
  private Object front;
  private int threadCount;
  private long takenCount, takenAtCheck, addedAtCheck;
  private boolean isChecking;

  /** {@code later} runs its work after {@link #CHECK_INTERVAL_MILLIS}. */
  Stages(Executor threads, Executor later) {
    this.threads = threads;
    this.later = later;
  }

  /** Returns whether a further future has a place. If so, {@link #add} or {@link #cancelReservation} must follow. */
  boolean reserve() { return places.tryAcquire(); }

  void cancelReservation() { places.release(); }

  void add(Runnable completion) {
    mutex.run(() -> {
      ready.add(completion);
      if (front == null) startThread();
      if (!isChecking) scheduleCheck();
    });
  }

  private void startThread() {
    if (threadCount == THREADS_MAX) return;
    var identity = new Object();
    threads.execute(() -> work(identity));
    threadCount++;
    front = identity;
  }

  private void work(Object identity) {
    while (true) {
      Runnable completion = mutex.get(() -> take(identity));
      if (completion == null) return;
      places.release();
      completion.run();
      Thread.interrupted(); // The interrupt that a stage leaves must not reach the next stage.
    }
  }

  /** Without work, the thread ends. */
  private Runnable take(Object identity) {
    if (!ready.isEmpty()) {
      takenCount++;
      return ready.remove();
    }
    threadCount--;
    if (front == identity) front = null;
    return null;
  }

  private void scheduleCheck() {
    isChecking = true;
    takenAtCheck = takenCount;
    addedAtCheck = takenCount + ready.size();
    later.execute(() -> mutex.run(this::check));
  }

  /** Doubles the threads if work has waited for a whole interval. */
  private void check() {
    isChecking = false;
    if (takenCount == takenAtCheck) front = null;
    long late = Math.max(addedAtCheck - takenCount, front == null && !ready.isEmpty() ? 1 : 0);
    for (long count = Math.min(late, threadCount + 1); count > 0; count--) startThread();
    if (front != null || !ready.isEmpty()) scheduleCheck();
  }
}
