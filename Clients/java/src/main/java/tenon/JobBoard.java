package tenon;

import java.util.*;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Supplier;

/**
 * The jobs that a consumer holds. A job is first waiting, then running, and then done. Each method whose name begins
 * with {@code await} gives one of the consumer's threads its next work. Times are milliseconds.
 */
final class JobBoard {
  /** A job whose handler runs. */
  static final class Running {
    final Job<Bytes> job;
    final Cancellation cancellation = new Cancellation(true);
    private final long startedAtNanos = System.nanoTime();
    private long extensionDueAt;

    private Running(Job<Bytes> job, long extensionDueAt) {
      this.job = job;
      this.extensionDueAt = extensionDueAt;
    }
  }

  /** The claiming thread must release {@code surplus}, or else claim {@code count} jobs. */
  record Demand(int count, List<Job<Bytes>> surplus) {}

  /** After this time, a handler counts as hung, so that its lease is no longer extended. */
  private static final long EXTENDING_NANOS_MAX = TimeUnit.HOURS.toNanos(1);
  private static final long NEVER = Long.MAX_VALUE;

  private final ReentrantLock lock = new ReentrantLock();
  private final Condition forClaims = lock.newCondition(), forWorkers = lock.newCondition();
  private final Condition forDone = lock.newCondition(), forLeases = lock.newCondition();
  private final Deque<Job<Bytes>> waiting = new ArrayDeque<>();
  private final Set<Running> running = new HashSet<>();
  private final List<Job<Bytes>> done = new ArrayList<>();
  private final QueuePace pace;
  private final int workers;
  private final long extensionInterval;
  /** The time at which the waiting jobs have arrived. */
  private long claimedAt;
  private volatile boolean isStopping;

  JobBoard(int workers, int attemptsMax, long lease) {
    this.workers = workers;
    pace = new QueuePace(workers, attemptsMax);
    extensionInterval = Math.max(lease / 3, 1);
  }

  boolean isStopping() { return isStopping; }

  /** Starts no further job, and interrupts the running handlers. */
  void stop() {
    change(() -> {
      if (isStopping) return;
      isStopping = true;
      for (Running each : running) each.cancellation.request();
      List.of(forClaims, forWorkers, forDone, forLeases).forEach(Condition::signalAll);
    });
  }

  /** Returns null after a stop, when no job is waiting. */
  Demand awaitDemand() {
    return locked(() -> {
      while (true) {
        long staleAt = claimedAt + QueuePace.WAIT_MILLIS_MAX;
        boolean isStale = Transport.now() >= staleAt && running.size() == workers;
        if (!waiting.isEmpty() && (isStopping || isStale)) return new Demand(0, takeWaiting());
        if (isStopping) return null;
        int count = workers - running.size() + pace.ahead();
        if (waiting.isEmpty() && count > 0 && done.size() < QueueCalls.JOBS_MAX) return new Demand(count, List.of());
        await(forClaims, waiting.isEmpty() ? NEVER : Math.max(staleAt, Transport.now() + 1));
      }
    });
  }

  /**
   * Takes claimed jobs, and returns those to release. Only a first attempt may wait for a worker, so that a message
   * that stops its process costs the other messages at most one attempt.
   */
  List<Job<Bytes>> add(List<Job<Bytes>> claimed) {
    return locked(() -> {
      int kept = Math.min(workers - running.size(), claimed.size());
      while (kept < claimed.size() && claimed.get(kept).attempt() == 1) kept++;
      if (kept < claimed.size()) pace.stalled();
      claimedAt = Transport.now();
      waiting.addAll(claimed.subList(0, kept));
      for (int count = 0; count < kept; count++) forWorkers.signal();
      return claimed.subList(kept, claimed.size());
    });
  }

  /** Returns null after a stop. */
  Running awaitJob() {
    return locked(() -> {
      while (waiting.isEmpty() && !isStopping) await(forWorkers, NEVER);
      if (isStopping) return null;
      var next = new Running(waiting.remove(), claimedAt + extensionInterval);
      running.add(next);
      if (waiting.isEmpty()) forClaims.signal();
      return next;
    });
  }

  /** Frees the worker of a job. A job that is not done was failed or released. */
  void end(Running ended, boolean isDone) {
    change(() -> {
      running.remove(ended);
      pace.jobEnded(System.nanoTime() - ended.startedAtNanos);
      if (isDone) done.add(ended.job);
      forDone.signal();
      if (waiting.isEmpty()) forClaims.signal();
      if (isStopping) forLeases.signal();
    });
  }

  /** Returns the jobs to finish; none after a stop, when all handlers have ended. */
  List<Job<Bytes>> awaitDone() {
    return locked(() -> {
      while (done.isEmpty() && !isOver()) await(forDone, NEVER);
      List<Job<Bytes>> jobs = List.copyOf(done);
      done.clear();
      forClaims.signal();
      return jobs;
    });
  }

  /**
   * Returns a job whose lease must be extended, and does not return it again before {@link #extended}. Returns null
   * after a stop, when all handlers have ended.
   */
  Running awaitExtension() {
    return locked(() -> {
      while (!isOver()) {
        Running first = running.stream().min(Comparator.comparingLong(each -> each.extensionDueAt)).orElse(null);
        long now = Transport.now();
        if (first != null && first.extensionDueAt <= now) {
          first.extensionDueAt = NEVER;
          return first;
        }
        // A job that starts during this wait is not due before its end, or only just.
        await(forLeases, Math.min(first == null ? NEVER : first.extensionDueAt, now + extensionInterval / 2 + 1));
      }
      return null;
    });
  }

  /** Notes an extension that was sent at {@code sentAt}. */
  void extended(Running job, long sentAt, boolean isHeld) {
    boolean isHung = System.nanoTime() - job.startedAtNanos > EXTENDING_NANOS_MAX;
    change(() -> {
      job.extensionDueAt = isHeld && !isHung ? sentAt + extensionInterval : NEVER;
      forLeases.signal();
    });
  }

  boolean isRunning(Running job) { return locked(() -> running.contains(job)); }

  private boolean isOver() { return isStopping && running.isEmpty(); }

  private List<Job<Bytes>> takeWaiting() {
    List<Job<Bytes>> jobs = List.copyOf(waiting);
    waiting.clear();
    pace.stalled();
    return jobs;
  }

  /** An interrupt of one of the consumer's threads stops the consumer. */
  private void await(Condition signal, long end) {
    try {
      if (end == NEVER) signal.await();
      else signal.await(end - Transport.now(), TimeUnit.MILLISECONDS);
    } catch (InterruptedException interrupt) {
      stop();
    }
  }

  private void change(Runnable step) {
    locked(() -> {
      step.run();
      return null;
    });
  }

  private <T> T locked(Supplier<T> step) {
    lock.lock();
    try {
      return step.get();
    } finally {
      lock.unlock();
    }
  }
}
