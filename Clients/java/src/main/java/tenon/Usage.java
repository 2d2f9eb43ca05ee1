package tenon;

import java.util.concurrent.CompletionStage;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import tenon.TenonException.Kind;

/**
 * The calls that an application makes on one run of a transaction, from any thread. It keeps the run from committing
 * only a part of its function's work.
 *
 * <p>A call is open before it looks at the end, and the end is set before the look at the calls. So one sees the other.
 */
final class Usage {
  private static final String OVER =
      "the transaction is over, so this call has no effect: join each future or thread within its function";

  private final AtomicInteger openCalls = new AtomicInteger();
  private volatile boolean isOver, hasRefused, isSealed;

  /** Makes a call. It fails as INVALID if the function ends before or during it. */
  <T> T during(Supplier<T> call) {
    openCalls.incrementAndGet();
    try {
      requireRunning();
      T result = call.get();
      requireRunning();
      return result;
    } finally {
      openCalls.decrementAndGet();
    }
  }

  void end() { isOver = true; }

  /** Precedes the commit. Throws if the function has left a call behind, or if later stages of its result could. */
  void seal(Object result) {
    isSealed = true;
    if (result instanceof Future || result instanceof CompletionStage) throw leftBehind("a future");
    if (openCalls.get() > 0 || hasRefused) throw leftBehind("while another thread used the transaction");
  }

  private void requireRunning() {
    if (!isOver) return;
    hasRefused = true;
    TenonException error = Kind.INVALID.error(OVER);
    // Perhaps nobody takes the exception of this future or thread.
    if (isSealed) System.getLogger("tenon").log(System.Logger.Level.ERROR, OVER, error);
    throw error;
  }

  private static IllegalArgumentException leftBehind(String how) {
    return new IllegalArgumentException(
        "the function has returned " + how + ", so nothing is written: join the future or thread within the function");
  }
}
