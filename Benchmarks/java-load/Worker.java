package load;

import java.sql.SQLException;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.stream.LongStream;
import tenon.TenonException;

/** A closed loop: each answer starts the next call. It counts a store's errors, and ends at a wrong answer. */
final class Worker implements Callable<Void> {
  private static final long PAUSE_AFTER_ERROR_MILLIS = 10;

  private final Calls calls;
  private final Plan.Workload workload;
  private final Share share;
  private final long endNanos;
  private final LongStream.Builder latencies = LongStream.builder();
  private Share.Row lastPut;
  private int errors;

  Worker(Calls calls, Plan.Workload workload, Share share, long endNanos) {
    this.calls = calls;
    this.workload = workload;
    this.share = share;
    this.endNanos = endNanos;
  }

  @Override
  public Void call() throws InterruptedException {
    for (long began = System.nanoTime(); began - endNanos < 0; began = System.nanoTime()) {
      try {
        step();
        latencies.add(System.nanoTime() - began);
      } catch (SQLException | TenonException error) {
        if (errors == 0) System.err.println("a call has failed: " + error);
        errors++;
        lastPut = null;
        Thread.sleep(PAUSE_AFTER_ERROR_MILLIS);
      }
    }
    return null;
  }

  /** Returns the latency of each successful call. Call it only once. */
  LongStream latencyNanos() { return latencies.build(); }

  /** Returns the last put, unless it has failed. */
  Optional<Share.Row> lastPut() { return Optional.ofNullable(lastPut); }

  int errors() { return errors; }

  private void step() throws SQLException {
    switch (workload) {
      case GET -> share.checkValue(calls.get(share.key()));
      case PUT -> {
        lastPut = new Share.Row(share.key(), share.text());
        calls.put(lastPut);
      }
      case SCAN -> {
        String first = share.key();
        share.checkRows(first, calls.scan(first));
      }
      case CLOSURE -> calls.move(share.accounts());
      case PAYMENT -> calls.pay(share.payment());
    }
  }
}
