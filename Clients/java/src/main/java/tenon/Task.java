package tenon;

import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;

/** A blocking call and its future. If the program completes the future, also by orTimeout, the call stops. */
final class Task<T> implements Runnable {
  /** Stops the call before the dependent stages run, because these can take any time. */
  private final class Result extends CompletableFuture<T> {
    @Override public boolean cancel(boolean mayInterrupt) {
      abandon();
      return super.cancel(mayInterrupt);
    }

    @Override public boolean complete(T substitute) {
      abandon();
      return super.complete(substitute);
    }

    @Override public boolean completeExceptionally(Throwable error) {
      abandon();
      return super.completeExceptionally(error);
    }

    boolean deliver() { return failure == null ? super.complete(value) : super.completeExceptionally(failure); }
  }

  private final Result result = new Result();
  private final Callable<T> call;
  private final Cancellation cancellation;
  private final Consumer<T> discard;
  private final Consumer<Task<?>> forget;
  /** Whether a thread has taken the task, to run it or to refuse it. */
  private final AtomicBoolean isTaken = new AtomicBoolean();
  private volatile boolean isAbandoned;
  private volatile boolean hasRun;
  private T value;
  private Throwable failure;

  /** {@code discard} ends a result that nobody awaits. {@code forget} gets the task once, when its work is over. */
  Task(Callable<T> call, Cancellation cancellation, Consumer<T> discard, Consumer<Task<?>> forget) {
    this.call = call;
    this.cancellation = cancellation;
    this.discard = discard;
    this.forget = forget;
  }

  CompletableFuture<T> future() { return result; }

  boolean isWaiting() { return !isTaken.get(); }

  boolean hasRun() { return hasRun; }

  @Override public void run() {
    if (isTaken.getAndSet(true)) return;
    hasRun = true;
    cancellation.run(this::compute);
    forget.accept(this);
    boolean isDelivered = !isAbandoned && result.deliver();
    if (!isDelivered && value != null) discard.accept(value);
  }

  /** Fails the future, unless the call has started. */
  void refuse(TenonException error) {
    if (!withdraw()) return;
    failure = error;
    result.deliver();
  }

  /** Stops the call if it runs. Its future gets the call's own error, which knows the outcome of a write. */
  void interrupt() { cancellation.request(); }

  private void compute() {
    try {
      if (!isAbandoned) value = call.call();
    } catch (Throwable thrown) {
      failure = thrown;
    }
  }

  private void abandon() {
    isAbandoned = true;
    if (!withdraw()) interrupt();
  }

  private boolean withdraw() {
    if (isTaken.getAndSet(true)) return false;
    forget.accept(this);
    return true;
  }
}
