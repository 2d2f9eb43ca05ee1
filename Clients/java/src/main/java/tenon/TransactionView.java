package tenon;

import java.util.*;
import java.util.stream.Stream;
import tenon.TenonException.Kind;

/**
 * The keys as one run of a transaction sees them: its first read of each key, and its own writes. The transaction's
 * mutex guards the view.
 */
final class TransactionView {
  private static final int READS_MAX = 4_096;

  private final Map<Bytes, Optional<Item>> reads = new HashMap<>();
  /** In these ranges, {@link #reads} has every key with a value. */
  private List<Range> scanned = new ArrayList<>();
  private final Map<Bytes, List<Json>> stepsOfKey = new HashMap<>();
  private final List<Json> writes = new ArrayList<>();

  boolean knows(Bytes key) {
    if (reads.containsKey(key)) return true;
    for (Range keys : scanned) if (keys.contains(key)) return true;
    return false;
  }

  /** Whether {@link #item} can answer without a read. */
  boolean knowsOrHasReplaced(Bytes key) {
    return knows(key) || stepsOfKey.getOrDefault(key, List.of()).stream().anyMatch(step -> !step.has("amount"));
  }

  /** Takes a read, unless the key is known. */
  void noteRead(Bytes key, Optional<Item> item) { if (!knows(key)) reads.put(key, item); }

  void noteWrite(Bytes key, Json step) {
    writes.add(step);
    stepsOfKey.computeIfAbsent(key, absent -> new ArrayList<>()).add(step);
  }

  /** Returns a known key after the writes so far. */
  Optional<Item> item(Bytes key) {
    Optional<Item> stored = reads.getOrDefault(key, Optional.empty());
    if (!stepsOfKey.containsKey(key)) return stored;
    Bytes value = stored.map(Item::value).orElse(null);
    for (Json step : stepsOfKey.get(key)) {
      Bytes next = Additions.after(step, value);
      // A failed addition changes nothing.
      if (next != null || !step.has("amount")) value = next;
    }
    return Optional.ofNullable(value).map(written -> new Item(key, written, 0));
  }

  /** Returns the error of the first write that fails; null for none. {@code stored} has all keys with additions. */
  TenonException failedAddition(Map<Bytes, Optional<Item>> stored) {
    Map<Bytes, Bytes> values = new HashMap<>();
    stored.forEach((key, item) -> values.put(key, item.map(Item::value).orElse(null)));
    for (Json step : writes) {
      Bytes key = step.bytes("key");
      if (!values.containsKey(key)) continue;
      Bytes before = values.get(key), after = Additions.after(step, before);
      if (after == null && step.has("amount")) {
        boolean isNumber = Additions.number(before) != null;
        return isNumber ? Additions.outOfBounds(key, stored.get(key)) : Additions.malformed(key);
      }
      values.put(key, after);
    }
    return null;
  }

  /** Takes the page that ends {@code passed}, and returns the first items of all of {@code passed}. */
  List<Item> takePage(List<Item> stored, Range passed, int limit, boolean reverse) {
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
    noteScanned(List.of(items.size() == limit ? passed.upTo(items.get(limit - 1).key(), reverse) : passed));
    return items;
  }

  /** Returns the field {@code within} for the table with these keys. */
  Json within(Range table) {
    List<Json> known = new ArrayList<>();
    reads.forEach((key, item) -> {
      if (table.contains(key)) known.add(read(key, item));
    });
    List<Json> ranges = scanned.stream().map(table::overlap).filter(Objects::nonNull).map(Range::json).toList();
    return new Json().with("reads", known).with("scanned", ranges).with("then", lastSteps(table));
  }

  /** Takes the reads and the ranges of an answer to a request with {@link #within}. */
  void takeReads(Json answer) {
    for (Json read : answer.list("reads")) {
      Bytes key = read.bytes("key");
      Bytes value = read.bytes("value");
      noteRead(key, value == null ? Optional.empty() : Optional.of(new Item(key, value, read.number("version"))));
    }
    noteScanned(answer.list("scanned").stream().map(Range::of).toList());
  }

  /** Whether the run has made several reads, which can contradict each other. */
  boolean hasSeveralReads() { return reads.size() > 1 || !scanned.isEmpty(); }

  /** Whether another run has read all that this run has read. */
  boolean isCoveredBy(TransactionView other) {
    return reads.keySet().stream().allMatch(other::knows)
        && scanned.stream().allMatch(keys -> other.scanned.stream().anyMatch(known -> known.covers(keys)));
  }

  /** Returns a transaction without steps, which fails unless the guarded keys have these values and all reads hold. */
  Json check(Map<Bytes, Bytes> guards) {
    List<Json> conditions = new ArrayList<>();
    guards.forEach((key, holder) -> conditions.add(new Json().with("key64", key).with("value64", holder)));
    reads.forEach((key, item) -> conditions.add(new Json().with("key64", key)
        .with(item.isPresent() ? "version" : "absent", item.isPresent() ? item.get().version() : true)));
    List<Json> ranges = scanned.isEmpty() ? null : scanned.stream().map(Range::json).toList();
    return new Json().with("op", "txn").with("if", conditions).with("scanned", ranges);
  }

  /** Returns any key that the run has read or written; null for none. */
  Bytes anyKey() {
    Set<Bytes> keys = stepsOfKey.isEmpty() ? reads.keySet() : stepsOfKey.keySet();
    return keys.isEmpty() ? null : keys.iterator().next();
  }

  private void noteScanned(List<Range> ranges) {
    if (ranges.isEmpty()) return;
    scanned.addAll(ranges);
    scanned = Range.merged(scanned);
    if (reads.size() > READS_MAX) {
      throw Kind.TOO_LARGE.error("a transaction can scan " + READS_MAX + " keys: use a snapshot");
    }
  }

  /** Returns the last put or deletion of each key of a table, without its TTL. */
  private List<Json> lastSteps(Range table) {
    List<Json> last = new ArrayList<>();
    stepsOfKey.forEach((key, steps) -> {
      if (!table.contains(key)) return;
      if (steps.stream().anyMatch(step -> step.has("amount"))) {
        String message = "the transaction adds to " + key.shown() + ", which is a key of the table: use another prefix";
        throw Kind.INVALID.error(message).naming(key, Optional.empty());
      }
      Json step = steps.get(steps.size() - 1);
      last.add(Calls.operation(step.text("op"), key, null).with("value64", step.bytes("value")));
    });
    return last;
  }

  private static Json read(Bytes key, Optional<Item> item) {
    var read = new Json().with("key64", key);
    item.ifPresent(found -> read.with("value64", found.value()).with("version", found.version()));
    return read;
  }
}
