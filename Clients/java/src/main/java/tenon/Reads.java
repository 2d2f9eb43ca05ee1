package tenon;

import java.util.List;
import java.util.Optional;

/** The reads of a {@link Keyspace}, a {@link Snapshot} and a {@link Transaction}. Each call sees one instant. */
public interface Reads {
  /** Reads several keys with one request. Their values may have 8 MiB together. */
  List<Optional<Item>> getMany(List<Bytes> keys);

  /** Reads the first {@code limit} items of a range, or with {@code reverse} the last, from the end. */
  List<Item> scan(Range keys, int limit, boolean reverse);

  /** Reads all items of a range in order. They must fit into memory. */
  default List<Item> scan(Range keys) { return scan(keys, Integer.MAX_VALUE, false); }

  /** Reads a key. */
  default Optional<Item> get(Bytes key) { return getMany(List.of(key)).get(0); }

  /** Reads a key that is text. */
  default Optional<Item> get(String key) { return get(Bytes.of(key)); }

  /** Reads a value that is JSON, as {@link Bytes#decoded} does. A stored {@code null} is a MALFORMED_VALUE. */
  default <T> Optional<T> get(Bytes key, Class<T> type) { return get(key).map(item -> item.present(type)); }

  /** Reads a value that is JSON, under a key that is text. */
  default <T> Optional<T> get(String key, Class<T> type) { return get(Bytes.of(key), type); }

  /** Reads the record with this ID. */
  default <T> Optional<T> get(Table<T> table, Object id) { return get(table.key(id)).map(table::decoded); }
}
