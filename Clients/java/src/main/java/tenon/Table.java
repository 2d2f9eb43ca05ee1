package tenon;

import java.util.*;

/**
 * Records of one type, with their indexes. A table is an immutable description, and needs no set-up.
 *
 * <pre>{@code
 * Table<Account> accounts = Table.of("account", Account.class, "id").unique("iban").index("customer");
 * }</pre>
 *
 * <p>A field is a name, or a path such as {@code terms.due}. It holds a text, an integer, a boolean, an enum, a UUID,
 * an Instant or a double. A wrong description throws an IllegalArgumentException.
 */
public final class Table<T> {
  private record Index(String name, List<String> paths, boolean isUnique) {}

  private final String name;
  private final Class<T> type;
  private final String idPath;
  private final List<Index> indexes;
  private final Map<String, Class<?>> declaredTypes;
  private final TableField id;
  private final Range keys;
  private final Json description;

  private Table(String name, Class<T> type, String idPath, List<Index> indexes, Map<String, Class<?>> declaredTypes) {
    this.name = name;
    this.type = type;
    this.idPath = idPath;
    this.indexes = indexes;
    this.declaredTypes = declaredTypes;
    id = field(idPath);
    keys = Range.tuple(name);
    List<Json> described = indexes.stream().map(this::describe).toList();
    description = new Json().with("name", name).with("id", id.json()).with("indexes", described);
  }

  /** Describes a table whose records have their primary key in the field {@code id}. */
  public static <T extends Record> Table<T> of(String name, Class<T> type, String id) {
    return new Table<>(name, type, id, List.of(), Map.of());
  }

  /** Describes a table whose records are maps. A put replaces all stored fields. See {@link #withType}. */
  @SuppressWarnings("unchecked") // JSON objects are read as such maps.
  public static Table<Map<String, Object>> ofMaps(String name, String id) {
    return new Table<>(name, (Class<Map<String, Object>>) (Class<?>) Map.class, id, List.of(), Map.of());
  }

  /** Returns the table with an index. Without {@code fields}, the index has the field of its name. */
  public Table<T> index(String name, String... fields) { return adding(name, fields, false); }

  /** Returns the table with an index in which no two records may have the same value. */
  public Table<T> unique(String name, String... fields) { return adding(name, fields, true); }

  /** Returns the table with a field that sorts as a UUID, an Instant or a double, although no record class says so. */
  public Table<T> withType(String field, Class<?> fieldType) {
    TableField.of(type, field, fieldType).requireOrder();
    Map<String, Class<?>> types = new HashMap<>(declaredTypes);
    types.put(field, fieldType);
    return new Table<>(name, type, idPath, indexes, types);
  }

  /** Returns the first part of all keys of the table. */
  public String name() { return name; }

  /** Returns all keys of the table, with its indexes, for example for a snapshot. */
  public Range keys() { return keys; }

  /** Returns the keys of all records, in the order of their IDs. Use it for scans, pages and watches. */
  public Range records() { return Range.tuple(name, 0); }

  /** Returns the key of the record with this ID. */
  public Bytes key(Object id) { return Tuple.pack(name, 0, this.id.keyPart(idJson(id))); }

  /** Returns the search for all records of an index, which {@link Search#is} and others narrow. */
  public Search<T> where(String index) {
    for (Index each : indexes) {
      if (each.name.equals(index)) return new Search<>(this, index, each.paths.stream().map(this::field).toList());
    }
    String declared = indexes.isEmpty() ? "none" : String.join(", ", indexes.stream().map(Index::name).toList());
    throw new IllegalArgumentException(
        "the table " + name + " declares no index " + index + "; its indexes: " + declared);
  }

  Json request(String op) { return new Json().with("op", op).with("table", description); }

  /** Returns an ID as a parsed record has it. */
  Object idJson(Object id) {
    Objects.requireNonNull(id, "the ID is null");
    this.id.requireFit(id);
    return id instanceof String || id instanceof Long ? id : JsonParser.parse(Bytes.json(id).toString());
  }

  Bytes keyOfRecord(Bytes json) {
    return Tuple.pack(name, 0, id.keyPart(id.valueIn(JsonParser.parse(json.toString()))));
  }

  T decoded(Item item) {
    try {
      return item.present(type);
    } catch (TenonException mismatch) {
      List<Object> parts = Tuple.unpack(item.key());
      String problem = "the record " + parts.get(parts.size() - 1) + " of the table " + name + " is no "
          + type.getSimpleName() + " (" + mismatch.reason() + ")";
      String remedy = hasClass() ? ": let a new field accept null, and keep the types of stored fields" : "";
      throw new TenonException(mismatch.kind(), problem + remedy, mismatch).naming(item.key(), Optional.of(item));
    }
  }

  /** Whether a class limits the fields that the program knows. */
  boolean hasClass() { return type.isRecord(); }

  /** Returns a stored record as this program would write it; null if the program cannot read it. */
  Bytes rewritten(Bytes stored) {
    try {
      return Bytes.json(stored.decoded(type));
    } catch (TenonException unreadable) {
      return null;
    }
  }

  private Table<T> adding(String index, String[] fields, boolean isUnique) {
    if (indexes.stream().anyMatch(each -> each.name.equals(index))) {
      throw new IllegalArgumentException("the table " + name + " has two indexes " + index);
    }
    List<Index> longer = new ArrayList<>(indexes);
    longer.add(new Index(index, fields.length == 0 ? List.of(index) : List.of(fields), isUnique));
    return new Table<>(name, type, idPath, longer, declaredTypes);
  }

  private TableField field(String path) { return TableField.of(type, path, declaredTypes.get(path)).requireOrder(); }

  private Json describe(Index index) {
    List<Object> fields = index.paths.stream().map(path -> field(path).json()).toList();
    return new Json().with("name", index.name).with("fields", fields).with("unique", index.isUnique ? true : null);
  }
}
