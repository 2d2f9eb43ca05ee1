package tenon;

import java.time.Duration;
import java.util.List;
import tenon.TenonException.Kind;

/** The keys of one keyspace. Reads see the newest values, and each write runs at most once. */
public final class Keyspace extends PagedReads {
  Keyspace(Calls calls) { super(calls, List.of(Range.ALL)); }

  /** Returns the same keyspace with another timeout for each call. */
  public Keyspace withTimeout(Duration timeout) {
    return new Keyspace(new Calls(calls.transport(), calls.keyspace(), timeout.toMillis(), null, null));
  }

  /** Returns the same keyspace, with futures as the results of its calls. */
  public AsyncKeyspace async() { return new AsyncKeyspace(this); }

  @Override Keyspace startingNow() { return new Keyspace(calls.startingNow()); }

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
    Json request = Calls.operation("put", key, lifetime).with("value64", value.base64()).with("if", condition.json);
    return calls.run(request, true).number("version");
  }

  /** Deletes a key, and returns whether it had a value. */
  public boolean delete(Bytes key) { return delete(key, Condition.NONE); }

  /** Deletes a key if the condition holds, and returns whether it had a value. */
  public boolean delete(Bytes key, Condition condition) {
    return calls.run(Calls.operation("delete", key, null).with("if", condition.json), true).is("found");
  }

  /** Adds to a decimal number, and returns the sum. A key without a value counts as 0. */
  public long add(Bytes key, long amount) { return add(key, amount, Long.MIN_VALUE, Long.MAX_VALUE, null); }

  /** Adds within bounds. The sum keeps the TTL of the value; without one, it gets {@code lifetime}, unless null. */
  public long add(Bytes key, long amount, long min, long max, Duration lifetime) {
    return add(key, amount, min, max, lifetime, true);
  }

  /** Adds within bounds. Without {@code keepsExpiry}, each addition starts {@code lifetime} again. */
  public long add(Bytes key, long amount, long min, long max, Duration lifetime, boolean keepsExpiry) {
    return calls.run(Calls.addition("add", key, amount, min, max, lifetime, keepsExpiry), true).number("value");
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
    return !calls.run(keys.json().with("op", "deleteRange").with("all", isOpen ? true : null), true).has("points");
  }

  /**
   * Runs a function whose reads and writes take effect at one instant, and returns its result.
   *
   * <p>If another client changes a value that {@code work} has read, {@code work} runs again. So it must have no other
   * effects. If it throws or outlasts the timeout, nothing is written. Its exception reaches the caller only if its
   * reads were consistent, but an InterruptedException does so at once.
   */
  public <T, E extends Exception> T transaction(Transaction.Work<T, E> work) throws E {
    return Transaction.run(calls, work);
  }

  /**
   * Runs a transaction, unless one was committed under the business key {@code key}.
   *
   * <p>The key stores a digest of the request and the result of {@code work}. So any process can repeat the call after
   * any error, and gets the first result. Another request fails as KEY_REUSED. Requests and results have the types of
   * {@link Bytes#json}, but a request has no float or double. The result comes back as plain JSON: null, String,
   * Boolean, Long, BigDecimal, List and Map.
   *
   * @param lifetime the time after which the key is deleted; null for a hundred years, also under a default TTL
   */
  public <E extends Exception> Object once(Bytes key, Object request, Duration lifetime, Transaction.Work<?, E> work)
      throws E {
    return transaction(Receipts.guard(key, request, lifetime, Object.class, work));
  }

  /** Runs a transaction like {@link #once(Bytes, Object, Duration, Transaction.Work)}, for a result of this type. */
  public <T, E extends Exception> T once(
      Bytes key, Object request, Duration lifetime, Class<T> type, Transaction.Work<? extends T, E> work) throws E {
    return transaction(Receipts.guard(key, request, lifetime, type, work));
  }

  /** Returns a snapshot with all acknowledged writes to the ranges, by default to all keys. */
  public Snapshot snapshot(Range... ranges) {
    List<Range> keys = ranges.length == 0 ? List.of(Range.ALL) : Range.merged(List.of(ranges));
    Json request = new Json().with("op", "snapshot").with("of", keys.stream().map(Range::json).toList());
    return new Snapshot(calls.reading(calls.run(request, false).number("version"), null), keys);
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
