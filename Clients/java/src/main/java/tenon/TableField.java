package tenon;

import java.math.BigDecimal;
import java.math.BigInteger;
import java.time.Instant;
import java.util.*;

/**
 * The ID or an indexed field of a table's records.
 *
 * @param type the class of the values; Object if the table does not know it
 */
record TableField(List<String> path, Class<?> type) {
  /** The node's names for the types whose JSON does not show their order. */
  private static final Map<Class<?>, String> TYPE_NAMES =
      Map.of(UUID.class, "uuid", Instant.class, "date", Double.class, "double", Float.class, "double");
  private static final Set<Class<?>> INTEGER_TYPES =
      Set.of(Long.class, Integer.class, Short.class, Byte.class, BigInteger.class);
  private static final Set<Class<?>> OTHER_PLAIN_TYPES = Set.of(Object.class, String.class, Boolean.class);

  /** Returns the field with a path such as {@code terms.due}. {@code declared} is its type, or null to look it up. */
  static TableField of(Class<?> record, String dottedPath, Class<?> declared) {
    List<String> path = List.of(dottedPath.split("\\.", -1));
    Target target = new Target(record);
    for (String name : path) target = member(target, name, dottedPath);
    return new TableField(path, declared == null ? target.boxed() : new Target(declared).boxed());
  }

  /** Returns the same field, unless its values cannot be parts of keys. */
  TableField requireOrder() {
    boolean isPlain = INTEGER_TYPES.contains(type) || OTHER_PLAIN_TYPES.contains(type) || type.isEnum();
    if (isPlain || TYPE_NAMES.containsKey(type)) return this;
    String remedy = type == BigDecimal.class ? "use whole minor units, or withType and double"
        : "name a text, a number, a boolean, an enum, a UUID or an Instant";
    throw new IllegalArgumentException("the field " + this + " is a " + type.getSimpleName() + ": " + remedy);
  }

  /** Refuses an ID or a value of a search that no record can have. */
  void requireFit(Object given) {
    Object value = given instanceof Optional<?> optional ? optional.orElse(null) : given;
    if (value == null || fits(value)) return;
    throw new IllegalArgumentException("the field " + this + " has the type " + type.getSimpleName()
        + ", so no record matches this " + value.getClass().getSimpleName() + ": convert the value");
  }

  /** Returns the description for the node. */
  Object json() {
    String typeName = TYPE_NAMES.get(type);
    return path.size() == 1 && typeName == null ? path.get(0) : new Json().with("path", path).with("type", typeName);
  }

  /** Returns the value of this field in a parsed record; null for none. */
  Object valueIn(Object record) {
    Object value = record;
    for (String name : path) value = value instanceof Map<?, ?> members ? members.get(name) : null;
    return value;
  }

  /** Returns the part of a tuple key for a parsed value. */
  Object keyPart(Object json) {
    try {
      Object part = switch (TYPE_NAMES.getOrDefault(type, "")) {
        case "uuid" -> JsonReader.read(json, UUID.class);
        case "date" -> json instanceof String ? JsonReader.read(json, Instant.class).toEpochMilli() : null;
        case "double" -> JsonReader.read(json, Double.class);
        default -> json instanceof BigDecimal ? JsonReader.read(json, BigInteger.class) : json;
      };
      if (part != null && !(part instanceof List) && !(part instanceof Map)) return part;
      throw new IllegalArgumentException("the ID " + this + " is missing, or is no simple value");
    } catch (TenonException mismatch) {
      throw new IllegalArgumentException("the ID does not fit the field " + this, mismatch);
    }
  }

  @Override public String toString() { return String.join(".", path); }

  /** Also takes the stored text of a UUID, an Instant or a constant. */
  private boolean fits(Object value) {
    if (type.isInstance(value)) return true;
    if (INTEGER_TYPES.contains(type)) return INTEGER_TYPES.contains(value.getClass());
    if (type == Double.class || type == Float.class) return value instanceof Number;
    if (type.isEnum()) {
      return Arrays.stream(type.getEnumConstants()).anyMatch(each -> ((Enum<?>) each).name().equals(value));
    }
    return (type == UUID.class || type == Instant.class) && value instanceof String;
  }

  private static Target member(Target owner, String name, String dottedPath) {
    if (owner.type() == Object.class) return owner;
    if (owner.type() == Map.class) return withoutOptional(owner.argument(1));
    List<RecordShape.Field> fields = owner.type().isRecord() ? RecordShape.of(owner.type()).fields : List.of();
    for (RecordShape.Field field : fields) {
      if (field.name().equals(name)) return withoutOptional(owner.resolve(field.type()));
    }
    throw new IllegalArgumentException(
        "the path " + dottedPath + " is wrong: " + owner.type().getSimpleName() + " has no field " + name);
  }

  private static Target withoutOptional(Target target) {
    return target.type() == Optional.class ? target.argument(0) : target;
  }
}
