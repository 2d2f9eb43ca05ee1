package tenon;

import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import tenon.JobBoard.Demand;
import tenon.JobBoard.Running;
import tenon.TenonException.Kind;

/**
 * Passes the messages of a queue to a handler, from {@link Keyspace#consume} until {@link #close}. It continues through
 * outages, and ends by itself only after an error that a repetition cannot cure.
 */
public final class QueueConsumer implements AutoCloseable {
  /** The largest number of leases that are being extended at one time. */
  private static final int EXTENSIONS_MAX = 64;
  private static final int WORKERS_MAX = 1_024;
  private static final long OUTAGE_PAUSE_MILLIS = 200, CLOSE_MILLIS_MAX = 30_000, IDLE_MILLIS_MAX = 30_000;
  private static final Set<Kind> PASSING_KINDS = EnumSet.of(
      Kind.UNAVAILABLE, Kind.OVERLOADED, Kind.CONFLICT, Kind.DISK_FULL, Kind.SESSION_EXPIRED, Kind.HISTORY_GONE);

  /** Completes when all threads have ended, with the error that has stopped the consumer, or with null. */
  final CompletableFuture<Throwable> end = new CompletableFuture<>();
  private final Lifetime lifetime;
  private final QueueCalls queue;
  private final JobBoard board;
  private final long lease;
  private final Job.Handler<Bytes> handler;
  private final List<Thread> threads = new ArrayList<>();
  private final AtomicInteger runningThreads = new AtomicInteger();
  private final AtomicReference<Throwable> failure = new AtomicReference<>();

  private QueueConsumer(Calls calls, MessageQueue<?> queue, int workers, long lease, Job.Handler<Bytes> handler) {
    lifetime = calls.transport().lifetime;
    this.queue = new QueueCalls(calls, queue);
    this.lease = lease;
    this.handler = handler;
    board = new JobBoard(workers, queue.attemptsMax(), lease);
    addThread("tenon-claim", this::claim);
    addThread("tenon-finish", this::finish);
    addThread("tenon-leases", this::keepLeases);
    for (int count = 0; count < workers; count++) addThread("tenon-worker", this::work);
  }

  static <M> QueueConsumer start(
      Calls calls, MessageQueue<M> queue, int workers, Duration lease, Job.Handler<M> handler) {
    if (workers < 1 || workers > WORKERS_MAX || lease.toMillis() < 1) {
      throw Kind.INVALID.error("a consumer needs 1 to " + WORKERS_MAX + " workers, and a lease of at least 1 ms");
    }
    Job.Handler<Bytes> decoding =
        job -> handler.handle(new Job<>(job.message().decoded(queue.type()), job.id(), job.attempt(), job.key()));
    var consumer = new QueueConsumer(calls, queue, workers, lease.toMillis(), decoding);
    calls.transport().consumers.add(consumer);
    consumer.threads.forEach(Thread::start);
    return consumer;
  }

  /**
   * Waits until the consumer is closed, or throws the error that has ended it.
   *
   * @throws InterruptedException if this thread is interrupted, which first closes the consumer
   */
  public void await() throws InterruptedException {
    try {
      end.get();
    } catch (InterruptedException interrupt) {
      stop();
      awaitEnd(Transport.now() + CLOSE_MILLIS_MAX);
      throw interrupt;
    } catch (ExecutionException impossible) {
      throw new AssertionError("the end has the error as its value", impossible);
    }
    throwFailure();
  }

  /**
   * Interrupts the running handlers, finishes the done jobs, and releases the other jobs, which keep their attempts.
   * Waits for this for at most 30 s, except in a handler. Throws the error that has ended the consumer, unless
   * {@link #await} has thrown it.
   */
  @Override public void close() {
    stop();
    awaitEnd(Transport.now() + CLOSE_MILLIS_MAX);
    throwFailure();
  }

  void stop() { board.stop(); }

  /** Returns a future that ends with the consumer, and whose own end stops the consumer. */
  CompletableFuture<Void> future() {
    var future = new CompletableFuture<Void>();
    end.thenAccept(error -> {
      if (error == null) future.complete(null);
      else future.completeExceptionally(error);
    });
    future.whenComplete((none, error) -> stop());
    return future;
  }

  /** Waits even on an interrupted thread, because an interrupt is the usual reason for a stop. */
  void awaitEnd(long deadline) {
    if (threads.contains(Thread.currentThread())) return;
    end.copy().completeOnTimeout(null, deadline - Transport.now(), TimeUnit.MILLISECONDS).join();
  }

  private void throwFailure() {
    Throwable cause = end.isDone() ? failure.getAndSet(null) : null;
    if (cause instanceof Error error) throw error;
    if (cause != null) throw (RuntimeException) cause;
  }

  private void addThread(String name, Runnable loop) {
    runningThreads.incrementAndGet();
    threads.add(lifetime.thread(name, () -> {
      runOrStop(loop);
      if (runningThreads.decrementAndGet() == 0) end.complete(failure.get());
    }));
  }

  private void runOrStop(Runnable work) {
    try {
      work.run();
    } catch (RuntimeException | Error error) {
      stopWith(error);
    }
  }

  private void claim() {
    for (Demand next = board.awaitDemand(); next != null; next = board.awaitDemand()) {
      Demand demand = next;
      if (demand.count() == 0) insist(() -> queue.release(demand.surplus()));
      else succeeds(() -> claim(demand.count()));
    }
  }

  private void claim(int count) {
    List<Job<Bytes>> surplus = board.add(queue.claim(count, lease));
    insist(() -> queue.release(surplus));
  }

  private void work() {
    for (Running running = board.awaitJob(); running != null; running = board.awaitJob()) {
      boolean isDone = false;
      try {
        isDone = handle(running);
      } finally {
        board.end(running, isDone);
      }
    }
  }

  /** Returns whether the handler has returned. Otherwise, fails the job, or releases it after a stop. */
  private boolean handle(Running running) {
    var thrown = new AtomicReference<Throwable>();
    running.cancellation.run(() -> {
      try {
        handler.handle(running.job);
      } catch (Exception | Error error) {
        thrown.set(error);
      }
    });
    if (thrown.get() == null) return true;
    if (board.isStopping()) insist(() -> queue.release(List.of(running.job)));
    else insist(() -> queue.fail(running.job, thrown.get()));
    return false;
  }

  private void finish() {
    for (List<Job<Bytes>> next = board.awaitDone(); !next.isEmpty(); next = board.awaitDone()) {
      List<Job<Bytes>> jobs = next;
      insist(() -> queue.finish(jobs));
    }
  }

  /** The pool starts its threads on demand, so a consumer with quick handlers has none. */
  private void keepLeases() {
    var pool = new ThreadPoolExecutor(EXTENSIONS_MAX, EXTENSIONS_MAX, IDLE_MILLIS_MAX, TimeUnit.MILLISECONDS,
        new LinkedBlockingQueue<>(), work -> lifetime.thread("tenon-extend", work));
    pool.allowCoreThreadTimeOut(true);
    try {
      for (Running next = board.awaitExtension(); next != null; next = board.awaitExtension()) {
        Running running = next;
        pool.execute(() -> runOrStop(() -> extend(running)));
      }
    } finally {
      pool.shutdown();
    }
    try {
      pool.awaitTermination(CLOSE_MILLIS_MAX, TimeUnit.MILLISECONDS);
    } catch (InterruptedException interrupt) {
      Thread.currentThread().interrupt();
    }
  }

  private void extend(Running running) {
    while (board.isRunning(running)) {
      long sentAt = Transport.now();
      if (succeeds(() -> board.extended(running, sentAt, queue.extend(running.job, lease)))) return;
      if (board.isStopping()) {
        board.extended(running, sentAt, !lifetime.isOver());
        return;
      }
    }
  }

  /** Repeats a call through an outage. After a stop, the end of a lease returns the jobs instead. */
  private void insist(Runnable call) {
    boolean isOver = false;
    while (!isOver) isOver = succeeds(call) || board.isStopping();
  }

  /** Runs a call. After a failure, pauses if a repetition can succeed, and otherwise stops the consumer. */
  private boolean succeeds(Runnable call) {
    try {
      call.run();
      return true;
    } catch (TenonException error) {
      if (lifetime.isOver()) stop();
      else if (PASSING_KINDS.contains(error.kind())) lifetime.pause(OUTAGE_PAUSE_MILLIS);
      else stopWith(error);
      return false;
    }
  }

  private void stopWith(Throwable error) {
    failure.compareAndSet(null, error);
    stop();
  }
}
