package tenon;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * The calls of a {@link Keyspace} as futures. No method waits, and calls that overlap can run in any order.
 *
 * <p>A client has up to 512 single operations in flight without a thread. It runs 64 other calls at once on its own
 * threads, and 10,000 further calls can wait. A call beyond these, or one that has waited for half of its timeout,
 * fails as OVERLOADED. Dependent stages run on the client's threads, so a stage that blocks delays other futures.
 *
 * <p>If you cancel or complete a returned future, its call stops. A write that has started may still take effect.
 */
public final class AsyncKeyspace extends AsyncReads {
  private final Keyspace blocking;

  AsyncKeyspace(Keyspace blocking) {
    super(blocking);
    this.blocking = blocking;
  }

  /** See {@link Keyspace#put(String, String)}. */
  public CompletableFuture<Long> put(String key, String value) { return put(Bytes.of(key), Bytes.of(value)); }

  /** See {@link Keyspace#put(String, Record)}. */
  public CompletableFuture<Long> put(String key, Record value) { return put(Bytes.of(key), value); }

  /** See {@link Keyspace#put(Bytes, Record)}. */
  public CompletableFuture<Long> put(Bytes key, Record value) { return put(key, Bytes.json(value)); }

  /** See {@link Keyspace#put(Bytes, Bytes)}. */
  public CompletableFuture<Long> put(Bytes key, Bytes value) { return put(key, value, Condition.NONE, null); }

  /** See {@link Keyspace#put(Bytes, Bytes, Condition, Duration)}. */
  public CompletableFuture<Long> put(Bytes key, Bytes value, Condition condition, Duration lifetime) {
    return send(() -> blocking.calls.put(key, value, condition, lifetime));
  }

  /** See {@link Keyspace#delete(Bytes)}. */
  public CompletableFuture<Boolean> delete(Bytes key) { return delete(key, Condition.NONE); }

  /** See {@link Keyspace#delete(Bytes, Condition)}. */
  public CompletableFuture<Boolean> delete(Bytes key, Condition condition) {
    return send(() -> blocking.calls.delete(key, condition));
  }

  /** See {@link Keyspace#add(Bytes, long)}. */
  public CompletableFuture<Long> add(Bytes key, long amount) {
    return add(key, amount, Long.MIN_VALUE, Long.MAX_VALUE, null);
  }

  /** See {@link Keyspace#add(Bytes, long, long, long, Duration)}. */
  public CompletableFuture<Long> add(Bytes key, long amount, long min, long max, Duration lifetime) {
    return add(key, amount, min, max, lifetime, true);
  }

  /** See {@link Keyspace#add(Bytes, long, long, long, Duration, boolean)}. */
  public CompletableFuture<Long> add(
      Bytes key, long amount, long min, long max, Duration lifetime, boolean keepsExpiry) {
    return send(() -> blocking.calls.add(key, amount, min, max, lifetime, keepsExpiry));
  }

  /** See {@link Keyspace#deleteRange(Range)}. */
  public CompletableFuture<Boolean> deleteRange(Range range) { return call(keys -> keys.deleteRange(range)); }

  /** See {@link Keyspace#deleteRange(Range, boolean)}. */
  public CompletableFuture<Boolean> deleteRange(Range range, boolean openEnded) {
    return call(keys -> keys.deleteRange(range, openEnded));
  }

  /** See {@link Keyspace#transaction}. The function runs on a thread of the client, where its reads block. */
  public <T> CompletableFuture<T> transaction(Transaction.Work<T, ?> work) {
    Keyspace keys = blocking.startingNow();
    return start(() -> keys.transaction(work));
  }

  /** See {@link Keyspace#once(Bytes, Object, Duration, Transaction.Work)}. */
  public CompletableFuture<Object> once(Bytes key, Object request, Duration lifetime, Transaction.Work<?, ?> work) {
    return once(key, request, lifetime, Object.class, work);
  }

  /** See {@link Keyspace#once(Bytes, Object, Duration, Class, Transaction.Work)}. */
  public <T> CompletableFuture<T> once(
      Bytes key, Object request, Duration lifetime, Class<T> type, Transaction.Work<? extends T, ?> work) {
    Receipts<T, ?> receipts = new Receipts<>(key, request, lifetime, type, work);
    Keyspace keys = blocking.startingNow();
    return start(() -> keys.once(receipts));
  }

  /** See {@link Keyspace#keepingDeclines}. */
  public AsyncKeyspace keepingDeclines() { return blocking.keepingDeclines().async(); }

  /** See {@link Keyspace#buildIndexes}. */
  public CompletableFuture<Void> buildIndexes(Table<?> table) { return perform(() -> blocking.buildIndexes(table)); }

  /** See {@link Keyspace#dropIndex}. */
  public CompletableFuture<Void> dropIndex(Table<?> table, String index) {
    return perform(() -> blocking.dropIndex(table, index));
  }

  /**
   * See {@link Keyspace#consume(MessageQueue, int, Duration, Job.Handler)}. The future ends with the consumer, and its
   * cancellation stops the consumer.
   */
  public <M> CompletableFuture<Void> consume(
      MessageQueue<M> queue, int workers, Duration lease, Job.Handler<M> handler) {
    try {
      return blocking.consume(queue, workers, lease, handler).future();
    } catch (TenonException refusal) {
      return CompletableFuture.failedFuture(refusal);
    }
  }

  /** See {@link Keyspace#failedJobs}. */
  public CompletableFuture<List<FailedJob>> failedJobs(MessageQueue<?> queue, int limit) {
    return start(() -> blocking.failedJobs(queue, limit));
  }

  /** See {@link Keyspace#retry}. */
  public CompletableFuture<Void> retry(MessageQueue<?> queue, FailedJob job) {
    Keyspace keys = blocking.startingNow();
    return perform(() -> keys.retry(queue, job));
  }

  /** See {@link Keyspace#snapshot}. */
  public CompletableFuture<AsyncSnapshot> snapshot(Range... ranges) {
    return send(() -> blocking.snapshotCall(ranges, false).map(Snapshot::async));
  }

  /** See {@link Keyspace#heldSnapshot}. */
  public CompletableFuture<AsyncSnapshot> heldSnapshot(Range... ranges) {
    return send(() -> blocking.snapshotCall(ranges, true).map(Snapshot::async));
  }

  /** See {@link Keyspace#watch(Range)} and {@link #follow}. */
  public CompletableFuture<Watch> watch(Range keys) { return watch(keys, null, false, false); }

  /** See {@link Keyspace#watch(Range, String, boolean, boolean)} and {@link #follow}. */
  public CompletableFuture<Watch> watch(Range keys, String after, boolean inOrder, boolean withProgress) {
    return workers().call(timeout(), () -> blocking.watch(keys, after, inOrder, withProgress), Watch::close);
  }

  /**
   * Gives each event of a watch to {@code consumer}, in order, until the watch is closed or fails. The end of the
   * future closes the watch. A client follows watches and waits for locks on at most 256 further threads.
   */
  public CompletableFuture<Void> follow(Watch watch, Consumer<Watch.Event> consumer) {
    CompletableFuture<Void> end = workers().waitFor(() -> consume(watch, consumer), none -> {});
    end.whenComplete((none, error) -> watch.close());
    return end;
  }

  /** See {@link Keyspace#lock}. If the lock is granted after a cancellation, the client releases it. */
  public CompletableFuture<Lock> lock(Bytes key, Duration lease, Duration wait) {
    return workers().waitFor(() -> blocking.lock(key, lease, wait), Lock::abandon);
  }

  /** See {@link Lock#close}. Even if the future fails or is cancelled, the lock is no longer renewed. */
  public CompletableFuture<Void> release(Lock lock) {
    CompletableFuture<Void> end = perform(lock::close);
    end.whenComplete((none, error) -> lock.stopRenewal());
    return end;
  }

  private CompletableFuture<Void> perform(Runnable call) {
    return start(() -> {
      call.run();
      return null;
    });
  }

  private <T> CompletableFuture<T> call(Function<Keyspace, T> call) {
    Keyspace keys = blocking.startingNow();
    return start(() -> call.apply(keys));
  }

  private static Void consume(Watch watch, Consumer<Watch.Event> consumer) {
    try (watch) {
      for (Optional<Watch.Event> event = watch.next(); event.isPresent(); event = watch.next()) {
        consumer.accept(event.get());
      }
    }
    return null;
  }
}
