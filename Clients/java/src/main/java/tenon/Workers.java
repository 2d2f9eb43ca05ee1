package tenon;

import java.util.Set;
import java.util.concurrent.*;
import java.util.function.Consumer;
import tenon.TenonException.Kind;

/** The threads behind the futures of a client. They start on demand, and end when they are idle. */
final class Workers {
  static final int CALL_THREADS_MAX = 64, QUEUED_CALLS_MAX = 10_000, WAIT_THREADS_MAX = 256;
  private static final long IDLE_SECONDS_MAX = 30, BACKGROUND_IDLE_SECONDS_MAX = 1;

  final Stages stages = new Stages(this::runInBackground, this::runAfterInterval);
  private final Lifetime lifetime;
  private final ThreadPoolExecutor calls, waits, background;
  private final ScheduledThreadPoolExecutor timer;
  private final Set<Task<?>> tasks = ConcurrentHashMap.newKeySet();

  Workers(Lifetime lifetime) {
    this.lifetime = lifetime;
    calls = pool("tenon-call", CALL_THREADS_MAX, CALL_THREADS_MAX, new LinkedBlockingQueue<>(QUEUED_CALLS_MAX));
    waits = pool("tenon-wait", 0, WAIT_THREADS_MAX, new SynchronousQueue<>());
    // Each link needs at most two of these threads, and the stages have their own bound.
    background = pool("tenon-frames", 0, Integer.MAX_VALUE, new SynchronousQueue<>());
    background.setKeepAliveTime(BACKGROUND_IDLE_SECONDS_MAX, TimeUnit.SECONDS);
    background.setRejectedExecutionHandler((work, closed) -> lifetime.start("tenon-frames", work));
    timer = new ScheduledThreadPoolExecutor(1, work -> lifetime.thread("tenon-timer", work));
    timer.setRemoveOnCancelPolicy(true);
    timer.setExecuteExistingDelayedTasksAfterShutdownPolicy(false);
    timer.setKeepAliveTime(IDLE_SECONDS_MAX, TimeUnit.SECONDS);
    timer.allowCoreThreadTimeOut(true);
  }

  /**
   * Runs a call that ends within its timeout. It waits for a thread for at most half of this time, because a write that
   * starts shortly before its deadline would have an unknown outcome.
   */
  <T> CompletableFuture<T> call(long timeoutMillis, Callable<T> call, Consumer<T> discard) {
    var task = new Task<>(call, new Cancellation(true), discard, this::forgetCall);
    submit(task, calls, QUEUED_CALLS_MAX + " calls wait for a thread");
    if (task.isWaiting()) limitWait(task, timeoutMillis / 2);
    return task.future();
  }

  /**
   * Runs a call that can wait for any time, on a thread that no other call needs. A cancellation lets its running
   * attempt finish, because only the answer allows the release of a granted lock.
   */
  <T> CompletableFuture<T> waitFor(Callable<T> call, Consumer<T> discard) {
    var task = new Task<>(call, new Cancellation(false), discard, tasks::remove);
    submit(task, waits, WAIT_THREADS_MAX + " futures wait for locks or follow watches");
    return task.future();
  }

  /** Runs work at once on another thread, also after the end, because open calls must still get their errors. */
  void runInBackground(Runnable work) { background.execute(work); }

  /** Fails the waiting calls, and stops the running ones. The lifetime must be over. */
  void end() {
    calls.shutdown();
    waits.shutdown();
    background.shutdown();
    timer.shutdown();
    calls.getQueue().clear();
    for (Task<?> task : tasks) task.refuse(Lifetime.closedError());
    for (Task<?> task : tasks) task.interrupt();
  }

  private void runAfterInterval(Runnable work) {
    try {
      timer.schedule(work, Stages.CHECK_INTERVAL_MILLIS, TimeUnit.MILLISECONDS);
    } catch (RejectedExecutionException closed) {
      if (!lifetime.isOver()) throw closed;
    }
  }

  private void submit(Task<?> task, Executor pool, String limit) {
    tasks.add(task);
    try {
      pool.execute(task);
    } catch (RejectedExecutionException refusal) {
      task.refuse(overload(limit));
    }
  }

  private void limitWait(Task<?> task, long millis) {
    Runnable refusal = () -> task.refuse(overload("no thread was free for " + millis + " ms"));
    try {
      Future<?> alarm = timer.schedule(refusal, millis, TimeUnit.MILLISECONDS);
      task.future().whenComplete((value, error) -> alarm.cancel(false));
    } catch (RejectedExecutionException closed) {
      refusal.run();
    }
  }

  private TenonException overload(String cause) {
    return lifetime.isOver() ? Lifetime.closedError() : Kind.OVERLOADED.error(cause + ": start fewer calls at once");
  }

  private void forgetCall(Task<?> task) {
    tasks.remove(task);
    if (!task.hasRun()) calls.remove(task);
  }

  private ThreadPoolExecutor pool(String name, int coreThreads, int threadsMax, BlockingQueue<Runnable> queue) {
    ThreadFactory threads = work -> lifetime.thread(name, work);
    var pool = new ThreadPoolExecutor(coreThreads, threadsMax, IDLE_SECONDS_MAX, TimeUnit.SECONDS, queue, threads);
    pool.allowCoreThreadTimeOut(true);
    return pool;
  }
}
