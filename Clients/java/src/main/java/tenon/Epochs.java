package tenon;

import java.util.concurrent.*;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.IntPredicate;
import java.util.regex.Pattern;

/**
 * Finds the newest epoch among the endpoints (Rule C14). Nodes that a recovery has given up can still serve together,
 * and their writes are lost. Times are milliseconds.
 */
final class Epochs {
  /** A call starts a new roll call after the interval. It waits for the answers after twice the interval. */
  private static final long INTERVAL = 2_500, INTERVAL_MIN = 500;
  /** The wait for the first answer, and from then on for the other answers. */
  private static final long FIRST_WAIT = 3_000, FURTHER_WAIT = 600;
  private static final Pattern NUMBER = Pattern.compile("\\d{1,18}");

  private final int endpoints;
  private final IntPredicate ask;
  private final AtomicLong newest = new AtomicLong();
  private long askedAt;
  private boolean isInDoubt = true;
  private CompletableFuture<Void> awaited = CompletableFuture.completedFuture(null);

  /** {@code ask} sends a request to an endpoint, and returns whether the endpoint has answered. */
  Epochs(int endpoints, IntPredicate ask) {
    this.endpoints = endpoints;
    this.ask = ask;
  }

  /** Returns the newest epoch that any answer has named; 0 for none. */
  long newest() { return newest.get(); }

  /** Takes the header Tenon-Epoch of an answer. Returns the epoch, or 0 for none. */
  long note(String header) {
    long epoch = NUMBER.matcher(header).matches() ? Long.parseLong(header) : 0;
    newest.accumulateAndGet(epoch, Math::max);
    return epoch;
  }

  /** Whether a recovery has ended the epoch of an answer. */
  boolean hasEnded(long epoch) { return epoch > 0 && epoch < newest(); }

  /** Lets the next attempt wait for a new roll call, because nodes may have restarted. */
  synchronized void doubt() { isInDoubt |= Transport.now() - askedAt > INTERVAL_MIN; }

  /** Asks the endpoints if that is due. A silent endpoint costs a call at most half of its time. */
  void refresh(long deadline) {
    CompletableFuture<Void> answers = askIfDue();
    if (answers.isDone()) return;
    try {
      answers.copy().completeOnTimeout(null, (deadline - Transport.now()) / 2, TimeUnit.MILLISECONDS).get();
    } catch (InterruptedException interrupt) {
      Thread.currentThread().interrupt();
    } catch (ExecutionException error) {
      throw new AssertionError("a roll call has no failure", error);
    }
  }

  private synchronized CompletableFuture<Void> askIfDue() {
    long age = Transport.now() - askedAt;
    if (endpoints == 1 || !isInDoubt && age <= INTERVAL) return awaited;
    CompletableFuture<Void> answers = rollCall();
    if (isInDoubt || age > 2 * INTERVAL) awaited = answers;
    askedAt += age;
    isInDoubt = false;
    return awaited;
  }

  /** Asks all endpoints at once. The result is complete when each has answered, has failed, or has used up its time. */
  private CompletableFuture<Void> rollCall() {
    var answers = new CompletableFuture<Void>().completeOnTimeout(null, FIRST_WAIT, TimeUnit.MILLISECONDS);
    var missing = new AtomicInteger(endpoints);
    for (int place = 0; place < endpoints; place++) {
      int endpoint = place;
      var thread = new Thread(() -> {
        if (ask.test(endpoint)) answers.completeOnTimeout(null, FURTHER_WAIT, TimeUnit.MILLISECONDS);
        if (missing.decrementAndGet() == 0) answers.complete(null);
      }, "tenon-epoch");
      thread.setDaemon(true);
      thread.start();
    }
    return answers;
  }
}
