package tenon;

import java.time.Duration;
import java.util.List;
import tenon.TenonException.Kind;

/** The keys of one keyspace. Reads see the newest values, and each write runs at most once. */
public final class Keyspace extends PagedReads {
  private static final List<Range> ALL = List.of(Range.ALL);
  private static final Duration LEASE = Duration.ofSeconds(30);

  private final boolean keepsDeclines;

  Keyspace(Calls calls, boolean keepsDeclines) {
    super(calls, ALL);
    this.keepsDeclines = keepsDeclines;
  }

  /** Returns the same keyspace with another timeout for each call. */
  public Keyspace withTimeout(Duration timeout) {
    return new Keyspace(new Calls(calls.transport(), calls.keyspace(), timeout.toMillis()), keepsDeclines);
  }

  /**
   * Returns the same keyspace, in which {@code once} remembers declines. If an addition would leave its bounds, the
   * business key stores this outcome, and each repetition fails as CONDITION_FAILED with the same failed key.
   */
  public Keyspace keepingDeclines() { return new Keyspace(calls, true); }

  /** Returns the same keyspace, with futures as the results of its calls. */
  public AsyncKeyspace async() { return new AsyncKeyspace(this); }

  @Override Keyspace startingNow() { return new Keyspace(calls.startingNow(), keepsDeclines); }

  /** Sets a key to a text, and returns its version. */
  public long put(String key, String value) { return put(Bytes.of(key), Bytes.of(value)); }

  /** Sets a key to the {@linkplain Bytes#json JSON} of a record, and returns its version. */
  public long put(String key, Record value) { return put(Bytes.of(key), value); }

  /** Sets a key to the {@linkplain Bytes#json JSON} of a record, and returns its version. */
  public long put(Bytes key, Record value) { return put(key, Bytes.json(value)); }

  /** Sets a value, and returns its version. */
  public long put(Bytes key, Bytes value) { return put(key, value, Condition.NONE, null); }

  /** Sets a value if the condition holds. The cluster deletes the value after {@code lifetime}, unless this is null. */
  public long put(Bytes key, Bytes value, Condition condition, Duration lifetime) {
    return calls.run(calls.put(key, value, condition, lifetime));
  }

  /** Deletes a key, and returns whether it had a value. */
  public boolean delete(Bytes key) { return delete(key, Condition.NONE); }

  /** Deletes a key if the condition holds, and returns whether it had a value. */
  public boolean delete(Bytes key, Condition condition) { return calls.run(calls.delete(key, condition)); }

  /** Adds to a whole number, and returns the sum. No value counts as 0, and another value is a MALFORMED_VALUE. */
  public long add(Bytes key, long amount) { return add(key, amount, Long.MIN_VALUE, Long.MAX_VALUE, null); }

  /** Adds within bounds. The sum keeps the TTL of the value; without one, it gets {@code lifetime}, unless null. */
  public long add(Bytes key, long amount, long min, long max, Duration lifetime) {
    return add(key, amount, min, max, lifetime, true);
  }

  /** Adds within bounds. Without {@code keepsExpiry}, each addition starts {@code lifetime} again. */
  public long add(Bytes key, long amount, long min, long max, Duration lifetime, boolean keepsExpiry) {
    return calls.run(calls.add(key, amount, min, max, lifetime, keepsExpiry));
  }

  /**
   * Deletes all keys of a range. A range over more than 32 tablets is deleted tablet by tablet.
   *
   * @return whether the deletion was atomic
   */
  public boolean deleteRange(Range keys) { return deleteRange(keys, false); }

  /** Deletes a range. One without a start or an end, such as that of an empty prefix, needs {@code openEnded}. */
  public boolean deleteRange(Range keys, boolean openEnded) {
    boolean isOpen = keys.from().array.length == 0 || keys.to() == null;
    if (isOpen && !openEnded) {
      throw Kind.INVALID.error("the range has no start or no end: to delete all these keys, pass openEnded");
    }
    Json request = keys.json().with("op", "deleteRange").with("all", isOpen ? true : null);
    return !calls.run(request, keys.from(), true).has("points");
  }

  /**
   * Runs a function whose reads and writes take effect at one instant, and returns its result.
   *
   * <p>If another client changes a value that {@code work} has read, {@code work} runs again. So it must have no other
   * effects. If it throws or outlasts the timeout, nothing is written. Its exception reaches the caller only if its
   * reads were consistent, but an InterruptedException does so at once.
   */
  public <T, E extends Exception> T transaction(Transaction.Work<T, E> work) throws E {
    return Transaction.run(calls, tx -> tx.perform(work));
  }

  /**
   * Runs a transaction, unless one was committed under the business key {@code key}.
   *
   * <p>The key stores a digest of the request and the result of {@code work}. So any process can repeat the call after
   * any error, and gets the first result. Another request fails as KEY_REUSED. Requests and results have the types of
   * {@link Bytes#json}, but a request has no float or double. The result comes back as plain JSON: null, String,
   * Boolean, Long, BigDecimal, List and Map. A failed call leaves the key unused, except with {@link #keepingDeclines}.
   *
   * @param lifetime the time after which the key is deleted; null for a hundred years, also under a default TTL
   */
  public <E extends Exception> Object once(Bytes key, Object request, Duration lifetime, Transaction.Work<?, E> work)
      throws E {
    return once(key, request, lifetime, Object.class, work);
  }

  /** Runs a transaction like {@link #once(Bytes, Object, Duration, Transaction.Work)}, for a result of this type. */
  public <T, E extends Exception> T once(
      Bytes key, Object request, Duration lifetime, Class<T> type, Transaction.Work<? extends T, E> work) throws E {
    return once(new Receipts<>(key, request, lifetime, type, work));
  }

  <T, E extends Exception> T once(Receipts<T, E> receipts) throws E {
    return receipts.run(calls.startingNow(), keepsDeclines);
  }

  /** Adds the missing entries of a table's indexes, while the table stays in use. Each step has the whole timeout. */
  public void buildIndexes(Table<?> table) {
    String next = null;
    do {
      next = calls.run(table.request("buildIndexes").with("after", next), table.keys().from(), false).text("next");
    } while (next != null);
  }

  /** Removes an index and its entries. After an error, call it again. */
  public void dropIndex(Table<?> table, String index) {
    calls.run(table.request("dropIndex").with("index", index), table.keys().from(), false);
  }

  /** Starts a consumer with one worker, which gets the first attempts in order, and with leases of 30 s. */
  public <M> QueueConsumer consume(MessageQueue<M> queue, Job.Handler<M> handler) {
    return consume(queue, 1, LEASE, handler);
  }

  /**
   * Starts to pass the messages of a queue to {@code handler}, each at least once. If the handler returns, the message
   * is deleted. If it throws, or if its process dies, the message gets a further attempt.
   *
   * @param workers the number of handlers that run at the same time, from 1 to 1,024
   * @param lease the time after which another worker may take the job of a silent worker; while a handler runs, its
   *     lease is extended for at most an hour
   */
  public <M> QueueConsumer consume(MessageQueue<M> queue, int workers, Duration lease, Job.Handler<M> handler) {
    return QueueConsumer.start(calls, queue, workers, lease, handler);
  }

  /** Returns up to {@code limit} messages whose attempts are used up, the oldest first. */
  public List<FailedJob> failedJobs(MessageQueue<?> queue, int limit) {
    return new QueueCalls(calls, queue).failedJobs(limit);
  }

  /** Gives a failed message all its attempts again, under the same ID. Does nothing if it is no longer failed. */
  public void retry(MessageQueue<?> queue, FailedJob job) { new QueueCalls(calls, queue).retry(job); }

  /** Returns a snapshot with all acknowledged writes to the ranges, by default to all keys. */
  public Snapshot snapshot(Range... ranges) { return calls.run(snapshotCall(ranges, false)); }

  /** Returns a snapshot that stays readable for ten minutes, even if the retention is shorter. Needs the right scan. */
  public Snapshot heldSnapshot(Range... ranges) { return calls.run(snapshotCall(ranges, true)); }

  Call<Snapshot> snapshotCall(Range[] ranges, boolean holds) {
    List<Range> keys = ranges.length == 0 ? ALL : Range.merged(List.of(ranges));
    return calls.snapshot(keys, holds).map(version -> new Snapshot(calls.reading(version, null), keys));
  }

  /** Follows the changes of a range from now on. */
  public Watch watch(Range keys) { return watch(keys, null, false); }

  /**
   * Follows the changes of a range.
   *
   * @param after a position, or a version in decimal digits; null for the present
   * @param inOrder whether the changes of all tablets come in the order of their versions
   */
  public Watch watch(Range keys, String after, boolean inOrder) { return watch(keys, after, inOrder, false); }

  /**
   * Follows the changes of a range like {@link #watch(Range, String, boolean)}.
   *
   * @param withProgress whether an event without changes comes every few seconds while the range is quiet. A program
   *     that stores positions needs these events, because an old position leaves the retention.
   */
  public Watch watch(Range keys, String after, boolean inOrder, boolean withProgress) {
    return new Watch(calls, keys, after, inOrder, withProgress);
  }

  /** Acquires a lock, and renews it three times per lease. If it stays taken for the whole wait, this is a CONFLICT. */
  public Lock lock(Bytes key, Duration lease, Duration wait) {
    return Lock.acquire(calls, key, lease.toMillis(), wait);
  }
}
