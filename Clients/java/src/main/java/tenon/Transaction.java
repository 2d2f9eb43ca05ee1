package tenon;

import static java.nio.charset.StandardCharsets.US_ASCII;

import java.time.Duration;
import java.util.*;
import java.util.function.Supplier;
import java.util.stream.Stream;
import tenon.TenonException.Kind;

/**
 * The reads and writes of one run of the function of {@link Keyspace#transaction}.
 *
 * <p>Reads go to the cluster at once, and show the run's earlier writes. Writes are kept until the function returns.
 * The first read of a key counts, also if a scan has passed the absent key.
 */
public final class Transaction implements Reads {
  /** The function of a transaction, which may throw an exception of your own. */
  @FunctionalInterface
  public interface Work<T, E extends Exception> {
    /** Reads and writes through {@code tx}. */
    T run(Transaction tx) throws E;
  }

  private record Replay(Bytes value, boolean hasFailed) {}

  private static final int READS_MAX = 4_096, NUMBER_BYTES_MAX = 20;

  private final Calls calls;
  private final Map<Bytes, Optional<Item>> reads = new HashMap<>();
  /** In these ranges, {@link #reads} has every key with a value. */
  private List<Range> scanned = new ArrayList<>();
  private final List<Json> steps = new ArrayList<>();
  private final Map<Bytes, List<Json>> stepsOfKey = new HashMap<>();
  private final Map<Bytes, Bytes> holders = new HashMap<>();
  private final Mutex mutex = new Mutex();
  private boolean isOver;

  private Transaction(Calls calls) { this.calls = calls; }

  @Override public List<Optional<Item>> getMany(List<Bytes> keys) {
    return running(() -> {
      List<Bytes> missing = keys.stream().distinct().filter(key -> !knows(key)).toList();
      var found = calls.getMany(missing).iterator();
      missing.forEach(key -> reads.put(key, found.next()));
      return keys.stream().map(this::item).toList();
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
      Page page = calls.page(keys, size = Math.min(size, Calls.PAGE_ITEMS), cursor, reverse);
      cursor = page.next();
      Range passed = cursor == null ? keys : keys.upTo(page.items().get(page.items().size() - 1).key(), reverse);
      items = take(page.items(), passed, limit, reverse);
      if (reads.size() > READS_MAX) {
        throw Kind.TOO_LARGE.error("a transaction can scan " + READS_MAX + " keys: use a snapshot");
      }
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

  /** Adds to a decimal number without reading it, so other additions cause no new run. */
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
    running(() -> steps.add(new Json().with("op", "append").with("prefix64", prefix).with("value64", value)));
  }

  /** Appends the {@linkplain Bytes#json JSON} of a record. */
  public void append(Bytes prefix, Record value) { append(prefix, Bytes.json(value)); }

  /** Lets the transaction fail as LOCK_LOST unless this lock of its keyspace is still held. */
  public void require(Lock lock) { running(() -> holders.put(lock.key(), Bytes.of(lock.holder()))); }

  /**
   * Runs {@code work} until a run is committed. If a run without writes fails its check, the next run reads at the
   * version of this check. That run needs no check for the same keys, so writers cannot starve a reader.
   */
  static <T, E extends Exception> T run(Calls calls, Work<T, E> work) throws E {
    long deadline = calls.end();
    Transaction earlier = null;
    Long outdated = null;
    for (int failures = 0; ; failures++) {
      var tx = new Transaction(calls.reading(earlier == null ? null : outdated, deadline));
      T result = null;
      boolean hasThrown = false;
      try {
        result = work.run(tx);
      } catch (Exception error) {
        if (error instanceof InterruptedException) throw error;
        Kind kind = error instanceof TenonException own ? own.kind() : null;
        if (kind == Kind.HISTORY_GONE && earlier != null) {
          earlier = null;
          continue;
        }
        // Reads that contradict each other can be the cause of these errors.
        boolean isSuspect = kind == null || kind == Kind.KEY_REUSED || kind == Kind.MALFORMED_VALUE;
        if (!isSuspect || (outdated = tx.finish(false, earlier)) == null) throw error;
        hasThrown = true;
      }
      if (!hasThrown && (outdated = tx.finish(true, earlier)) == null) return result;
      long pause = Transport.pauseAfter(failures);
      // A run that ends at the deadline would have an unknown outcome.
      if (Transport.now() + 2 * pause >= deadline) {
        throw Kind.CONFLICT.error("other clients changed the read keys until the deadline");
      }
      if (!tx.steps.isEmpty() || earlier != null) calls.transport().lifetime.pause(pause);
      earlier = tx.steps.isEmpty() ? tx : null;
    }
  }

  private <T> T running(Supplier<T> step) {
    return mutex.get(() -> {
      if (isOver) throw Kind.INVALID.error("the transaction is over: use it only until its function returns");
      return step.get();
    });
  }

  private void write(Bytes key, Json step) {
    running(() -> {
      steps.add(step);
      return stepsOfKey.computeIfAbsent(key, absent -> new ArrayList<>()).add(step);
    });
  }

  private boolean knows(Bytes key) {
    return reads.containsKey(key) || scanned.stream().anyMatch(keys -> keys.contains(key));
  }

  /** Returns a known key after the writes so far. */
  private Optional<Item> item(Bytes key) {
    Optional<Item> stored = reads.getOrDefault(key, Optional.empty());
    if (!stepsOfKey.containsKey(key)) return stored;
    return Optional.ofNullable(replay(key, stored).value).map(written -> new Item(key, written, 0));
  }

  /** Applies the writes of a key to its stored item. A failed addition changes nothing. */
  private Replay replay(Bytes key, Optional<Item> stored) {
    Bytes value = stored.map(Item::value).orElse(null);
    boolean hasFailed = false;
    for (Json step : stepsOfKey.getOrDefault(key, List.of())) {
      Bytes written = step.has("amount") ? sum(value, step) : step.bytes("value");
      if (written == null && step.has("amount")) hasFailed = true;
      else value = written;
    }
    return new Replay(value, hasFailed);
  }

  /** Returns null if the addition fails. */
  private static Bytes sum(Bytes value, Json step) {
    if (value != null && value.array.length > NUMBER_BYTES_MAX) return null;
    try {
      long before = value == null ? 0 : Long.parseLong(new String(value.array, US_ASCII));
      long sum = Math.addExact(before, step.number("amount"));
      return sum >= step.number("min") && sum <= step.number("max") ? Bytes.of(Long.toString(sum)) : null;
    } catch (NumberFormatException | ArithmeticException failure) {
      return null;
    }
  }

  /** Takes the page that ends {@code passed}, and returns the first items of all of {@code passed}. */
  private List<Item> take(List<Item> stored, Range passed, int limit, boolean reverse) {
    Map<Bytes, Item> found = new HashMap<>();
    for (Item item : stored) if (!knows(item.key())) found.put(item.key(), item);
    var keys = new TreeSet<Bytes>();
    Stream.of(found, reads, stepsOfKey).flatMap(map -> map.keySet().stream())
        .filter(passed::contains).forEach(keys::add);
    List<Item> items = new ArrayList<>();
    for (Bytes key : reverse ? keys.descendingSet() : keys) {
      if (found.containsKey(key)) reads.put(key, Optional.of(found.get(key)));
      item(key).ifPresent(items::add);
      if (items.size() == limit) break;
    }
    scanned.add(items.size() == limit ? passed.upTo(items.get(limit - 1).key(), reverse) : passed);
    scanned = Range.merged(scanned);
    return items;
  }

  /** Whether the reads can contradict each other. */
  private boolean needsCheck(Transaction earlier) {
    if (earlier == null) return reads.size() > 1 || !scanned.isEmpty();
    return !reads.keySet().stream().allMatch(earlier::knows)
        || !scanned.stream().allMatch(keys -> earlier.scanned.stream().anyMatch(known -> known.covers(keys)));
  }

  /** Commits, or only checks the reads. Returns null after a success, or the version at which a read was outdated. */
  private Long finish(boolean keepsWrites, Transaction earlier) {
    return mutex.get(() -> {
      isOver = true;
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
    var added = new TreeSet<Bytes>();
    for (Json step : steps) if (step.has("amount")) added.add(step.bytes("key"));
    List<Bytes> keys = Stream.concat(holders.keySet().stream(), added.stream()).distinct().toList();
    if (keys.isEmpty()) return;
    Json answer = send(Map.of(), keys.stream().map(key -> Calls.operation("get", key, null)).toList(), false);
    if (!answer.is("succeeded")) return;
    Iterator<Json> results = answer.list("results").iterator();
    for (Bytes key : keys) {
      Optional<Item> current = results.next().item(key);
      if (holders.containsKey(key) && !holders.get(key).equals(current.map(Item::value).orElse(null))) {
        throw Kind.LOCK_LOST.error("the lock " + key + " has expired or was deleted").naming(key, current);
      }
      if (added.contains(key) && replay(key, current).hasFailed) {
        String message = key + " is no number, or its sum would leave the bounds";
        throw Kind.CONDITION_FAILED.error(message).naming(key, current);
      }
    }
  }

  /** Runs operations on the condition that the guarded keys have these values, and that all reads hold. */
  private Json send(Map<Bytes, Bytes> guards, List<Json> operations, boolean isWrite) {
    List<Json> conditions = new ArrayList<>();
    guards.forEach((key, holder) -> conditions.add(new Json().with("key64", key).with("value64", holder)));
    reads.forEach((key, item) -> conditions.add(new Json().with("key64", key)
        .with(item.isPresent() ? "version" : "absent", item.isPresent() ? item.get().version() : true)));
    Json request = new Json().with("op", "txn").with("if", conditions).with("then", operations);
    return calls.run(request.with("scanned", scanned.stream().map(Range::json).toList()), isWrite);
  }
}
