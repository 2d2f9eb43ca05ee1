package tenon;

import java.time.Duration;
import java.time.Instant;
import java.util.*;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Stream;
import tenon.TenonException.Kind;

/**
 * The reads and writes of one run of the function of {@link Keyspace#transaction}.
 *
 * <p>Reads go to the cluster at once, and show the run's earlier writes. Writes are kept until the function returns.
 * The first read of a key counts, also if a scan has passed the absent key.
 *
 * <p>Other threads can use the transaction until the function returns. If one of their calls is still running then, the
 * transaction throws an IllegalArgumentException, and writes nothing. A later call fails as INVALID.
 */
public final class Transaction implements Reads {
  /** The function of a transaction, which may throw an exception of your own. */
  @FunctionalInterface
  public interface Work<T, E extends Exception> {
    /** Reads and writes through {@code tx}. */
    T run(Transaction tx) throws E;
  }

  private final Calls calls;
  private final TransactionView view = new TransactionView();
  private final List<Json> steps = new ArrayList<>();
  private final Map<Bytes, Bytes> holders = new HashMap<>();
  private final Mutex mutex = new Mutex();
  private final Usage usage = new Usage();
  /** Whether the run has read the newest values, even if its other reads have a version. */
  private boolean hasNewestReads;
  /** The error of a bound that has stopped the commit. */
  private TenonException decline;

  private Transaction(Calls calls) { this.calls = calls; }

  @Override public List<Optional<Item>> getMany(List<Bytes> keys) {
    return running(() -> {
      List<Bytes> missing = keys.stream().distinct().filter(key -> !view.knows(key)).toList();
      if (!missing.isEmpty()) {
        var found = calls.run(calls.getMany(missing)).iterator();
        missing.forEach(key -> view.noteRead(key, found.next()));
      }
      return keys.stream().map(view::item).toList();
    });
  }

  /** Reads a range. If another client changes it, up to the item at the limit, the function runs again. */
  @Override public List<Item> scan(Range keys, int limit, boolean reverse) {
    return running(() -> readPages(keys, limit, reverse));
  }

  private List<Item> readPages(Range keys, int limit, boolean reverse) {
    List<Item> items = List.of();
    String cursor = null;
    // The run's own deletions can hide many stored keys, so the pages grow.
    for (int size = limit; items.size() != limit && !keys.from().equals(keys.to()); size *= 4) {
      size = Math.min(size, Calls.PAGE_ITEMS);
      Page page = calls.run(calls.page(keys, size, cursor, reverse));
      cursor = page.next();
      Range passed = cursor == null ? keys : keys.upTo(page.items().get(page.items().size() - 1).key(), reverse);
      items = view.takePage(page.items(), passed, limit, reverse);
      if (cursor == null) break;
    }
    return items;
  }

  /** Sets a key to a text. */
  public void put(String key, String value) { put(Bytes.of(key), Bytes.of(value), null); }

  /** Sets a key to the {@linkplain Bytes#json JSON} of a record. */
  public void put(String key, Record value) { put(Bytes.of(key), value); }

  /** Sets a key to the {@linkplain Bytes#json JSON} of a record. */
  public void put(Bytes key, Record value) { put(key, Bytes.json(value)); }

  /** Sets a value. */
  public void put(Bytes key, Bytes value) { put(key, value, null); }

  /** Sets a value. The cluster deletes it after {@code lifetime}, unless this is null. */
  public void put(Bytes key, Bytes value, Duration lifetime) {
    write(key, Calls.operation("put", key, lifetime).with("value64", value.base64()));
  }

  /** Deletes a key. */
  public void delete(Bytes key) { write(key, Calls.operation("delete", key, null)); }

  /** Adds to a whole number without reading it, so other additions cause no new run. */
  public void add(Bytes key, long amount) { add(key, amount, Long.MIN_VALUE, Long.MAX_VALUE, null); }

  /** Adds like {@link Keyspace#add(Bytes, long, long, long, Duration)}. A sum out of bounds fails the transaction. */
  public void add(Bytes key, long amount, long min, long max, Duration lifetime) {
    add(key, amount, min, max, lifetime, true);
  }

  /** Adds within bounds. Without {@code keepsExpiry}, each addition starts {@code lifetime} again. */
  public void add(Bytes key, long amount, long min, long max, Duration lifetime, boolean keepsExpiry) {
    write(key, Calls.addition("add", key, amount, min, max, lifetime, keepsExpiry));
  }

  /** Adds to a number within bounds, without waiting for other transactions that adjust the key. */
  public void adjust(Bytes key, long amount, long min, long max) {
    write(key, Calls.addition("adjust", key, amount, min, max, null, true));
  }

  /** Stores a value under a new key, in the order of commits. The run cannot read it. */
  public void append(Bytes prefix, Bytes value) {
    addStep(new Json().with("op", "append").with("prefix64", prefix).with("value64", value));
  }

  /** Appends the {@linkplain Bytes#json JSON} of a record. */
  public void append(Bytes prefix, Record value) { append(prefix, Bytes.json(value)); }

  /** Lets the transaction fail as LOCK_LOST unless this lock of its keyspace is still held. */
  public void require(Lock lock) { running(() -> holders.put(lock.key(), Bytes.of(lock.holder()))); }

  /** Searches an index. If another client changes the result, the function runs again. */
  public <T> Found<T> find(Search<T> search) { return running(() -> tables().find(search)); }

  /**
   * Stores a record, or replaces the record with its ID. Stored fields that the record's class lacks are kept. If
   * another record has the same value in a unique index, the call fails as NOT_UNIQUE.
   */
  public <T> void put(Table<T> table, T record) { putAll(table, List.of(record)); }

  /** Stores several records like {@link #put(Table, Object)}, with one request. */
  public <T> void putAll(Table<T> table, Collection<? extends T> records) {
    changeRecords(tables -> tables.put(table, records.stream().map(Bytes::json).toList()));
  }

  /** Stores a new record. If its ID or one of its unique values exists, the call fails as NOT_UNIQUE. */
  public <T> void insert(Table<T> table, T record) { insertAll(table, List.of(record)); }

  /** Stores several new records, with one request. */
  public <T> void insertAll(Table<T> table, Collection<? extends T> records) {
    changeRecords(tables -> tables.insert(table, records.stream().map(Bytes::json).toList()));
  }

  /** Deletes the record with this ID, if it exists. */
  public void delete(Table<?> table, Object id) { deleteAll(table, List.of(id)); }

  /** Deletes several records, with one request. */
  public void deleteAll(Table<?> table, Collection<?> ids) {
    changeRecords(tables -> tables.delete(table, List.copyOf(ids)));
  }

  /** Adds a message to a queue, if the transaction is committed. */
  public <M> void enqueue(MessageQueue<M> queue, M message) { addStep(enqueuing(queue, message)); }

  /** Adds a message that no worker gets before this instant of the cluster's time. */
  public <M> void enqueue(MessageQueue<M> queue, M message, Instant due) {
    addStep(enqueuing(queue, message).with("dueAtMs", Math.max(Instants.millisRoundedUp(due), 0)));
  }

  /** Adds a message that is due after a delay, which counts from the cluster's present time. */
  public <M> void enqueue(MessageQueue<M> queue, M message, Duration delay) {
    ClusterClock clock = calls.transport().clock;
    change(() -> {
      if (!clock.isSet()) calls.run(calls.get(queue.waiting())); // Each answer has the time.
      enqueue(queue, message, Instant.ofEpochMilli(clock.now()).plus(delay));
    });
  }

  /**
   * Removes a job from its queue together with the writes of this transaction, which so happen exactly once. If another
   * worker has taken the job, the call fails as LOCK_LOST.
   */
  public void finish(Job<?> job) {
    change(() -> {
      if (get(job.key()).isEmpty()) {
        throw Kind.LOCK_LOST.error("the job is finished, or its lease has ended").naming(job.key(), Optional.empty());
      }
      delete(job.key());
    });
  }

  /** Runs the application's function. Afterwards, the transaction refuses all its calls. */
  <T, E extends Exception> T perform(Work<T, E> work) throws E {
    T result;
    try {
      result = work.run(this);
    } finally {
      usage.end();
    }
    usage.seal(result);
    return result;
  }

  /** Adds the last step, after the function has ended. */
  void addReceipt(Json step) { mutex.run(() -> steps.add(step)); }

  /** Counts a key as read without a value. */
  void requireAbsent(Bytes key) { mutex.run(() -> view.noteRead(key, Optional.empty())); }

  /** Whether a bound has stopped the commit of this run with this error. */
  boolean wasDeclinedWith(TenonException error) { return error == decline; }

  /**
   * Runs {@code work} until a run is committed. If a run without writes fails its check, the next run reads at the
   * version of this check. That run needs no check for the same keys, so writers cannot starve a reader.
   *
   * @param work gives the application's function to {@link #perform}
   */
  static <T, E extends Exception> T run(Calls calls, Work<T, E> work) throws E {
    long deadline = calls.end();
    Transaction earlier = null;
    Calls newest = calls.reading(null, deadline);
    Calls atCheck = newest;
    for (int failures = 0; ; failures++) {
      var tx = new Transaction(earlier == null ? newest : atCheck);
      Long outdated = null;
      T result = null;
      boolean hasThrown = false;
      try {
        result = work.run(tx);
      } catch (Exception error) {
        if (error instanceof InterruptedException) throw error;
        if (error instanceof TenonException own && own.kind() == Kind.HISTORY_GONE && earlier != null) {
          earlier = null;
          continue;
        }
        boolean isSuspect = !(error instanceof TenonException own) || own.canFollowFromReads();
        if (!isSuspect || (outdated = tx.end(false, earlier)) == null) throw error;
        hasThrown = true;
      }
      if (!hasThrown && (outdated = tx.end(true, earlier)) == null) return result;
      atCheck = calls.reading(outdated, deadline);
      long pause = Transport.pauseAfter(failures);
      // A run that ends at the deadline would have an unknown outcome.
      if (Transport.now() + 2 * pause >= deadline) {
        throw Kind.CONFLICT.error("other clients changed the read keys until the deadline");
      }
      if (!tx.steps.isEmpty() || earlier != null) calls.transport().lifetime.pause(pause);
      earlier = tx.steps.isEmpty() ? tx : null;
    }
  }

  private <T> T running(Supplier<T> call) { return usage.during(() -> mutex.get(call)); }

  private void change(Runnable call) {
    running(() -> {
      call.run();
      return null;
    });
  }

  /** Adds a step that the run's reads do not see. */
  private void addStep(Json step) { change(() -> steps.add(step)); }

  private void write(Bytes key, Json step) {
    change(() -> {
      view.noteWrite(key, step);
      steps.add(step);
    });
  }

  private TableSteps tables() { return new TableSteps(calls, view, this::write); }

  private void changeRecords(Consumer<TableSteps> call) {
    change(() -> {
      hasNewestReads = true;
      call.accept(tables());
    });
  }

  private static Json enqueuing(MessageQueue<?> queue, Object message) {
    return queue.request("enqueue").with("message", Bytes.json(message).toString());
  }

  /** Whether the reads can contradict each other. */
  private boolean needsCheck(Transaction earlier) {
    if (earlier == null || hasNewestReads) return view.hasSeveralReads();
    return !view.isCoveredBy(earlier.view);
  }

  /** Commits, or only checks the reads. Returns null after a success, or the version at which a read was outdated. */
  private Long end(boolean keepsWrites, Transaction earlier) {
    return mutex.get(() -> {
      if (!keepsWrites) steps.clear();
      if (steps.isEmpty() && holders.isEmpty() && !needsCheck(earlier)) return null;
      Json answer = send(holders, steps, !steps.isEmpty());
      if (answer.is("succeeded")) return null;
      throwIfFinal();
      return answer.number("version");
    });
  }

  /**
   * Throws the error of a lock or an addition that fails at an instant at which all reads hold. This takes a second
   * transaction, because a read of an adjusted key would end the sharing of its lock.
   */
  private void throwIfFinal() {
    var added = new LinkedHashSet<Bytes>();
    for (Json step : steps) if (step.has("amount")) added.add(step.bytes("key"));
    List<Bytes> keys = Stream.concat(holders.keySet().stream(), added.stream()).distinct().toList();
    if (keys.isEmpty()) return;
    Json answer = send(Map.of(), keys.stream().map(key -> Calls.operation("get", key, null)).toList(), false);
    if (!answer.is("succeeded")) return;
    Iterator<Json> results = answer.list("results").iterator();
    Map<Bytes, Optional<Item>> stored = new HashMap<>();
    for (Bytes key : keys) {
      Optional<Item> current = results.next().item(key);
      if (holders.containsKey(key) && !holders.get(key).equals(current.map(Item::value).orElse(null))) {
        throw Kind.LOCK_LOST.error("the lock " + key.shown() + " has expired or was deleted").naming(key, current);
      }
      stored.put(key, current);
    }
    TenonException failure = view.failedAddition(stored);
    if (failure == null) return;
    if (failure.kind() == Kind.CONDITION_FAILED) decline = failure;
    throw failure;
  }

  /** Runs operations on the condition that the guarded keys have these values, and that all reads hold. */
  private Json send(Map<Bytes, Bytes> guards, List<Json> operations, boolean isWrite) {
    return calls.run(view.check(guards).with("then", operations), view.anyKey(), isWrite);
  }
}
