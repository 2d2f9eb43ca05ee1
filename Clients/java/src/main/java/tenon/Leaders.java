package tenon;

import java.util.Map;
import java.util.NavigableMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListMap;
import tenon.Frames.Hint;

/** The leaders that hints have named, by keyspace and first key. A wrong or missing entry costs only time. */
final class Leaders {
  /** A further hint empties the table. */
  static final int HINTS_MAX = 8_192;

  private final Map<String, NavigableMap<Bytes, Hint>> keyspaces = new ConcurrentHashMap<>();
  private final Mutex mutex = new Mutex();
  private int count;
  private volatile long epoch;

  /** Forgets the hints of older epochs. */
  void enter(long newest) {
    if (newest <= epoch) return;
    mutex.run(() -> {
      clear();
      epoch = newest;
    });
  }

  /** Returns the newest hint for a key; null for none. */
  Hint find(String keyspace, Bytes key) {
    NavigableMap<Bytes, Hint> hints = keyspaces.get(keyspace);
    Map.Entry<Bytes, Hint> nearest = hints == null ? null : hints.floorEntry(key);
    return nearest != null && nearest.getValue().keys().contains(key) ? nearest.getValue() : null;
  }

  void note(String keyspace, Hint hint) {
    Range keys = hint.keys();
    if (keys.contains(keys.from()) && !hint.equals(find(keyspace, keys.from()))) mutex.run(() -> add(keyspace, hint));
  }

  /** Replaces the hints that begin within the tablet, because tablets merge. */
  private void add(String keyspace, Hint hint) {
    if (count >= HINTS_MAX) clear();
    NavigableMap<Bytes, Hint> hints = keyspaces.computeIfAbsent(keyspace, absent -> new ConcurrentSkipListMap<>());
    Range keys = hint.keys();
    Map<Bytes, Hint> covered = keys.to() == null ? hints.tailMap(keys.from()) : hints.subMap(keys.from(), keys.to());
    count += 1 - covered.size();
    covered.clear();
    hints.put(keys.from(), hint);
  }

  private void clear() {
    keyspaces.clear();
    count = 0;
  }
}
