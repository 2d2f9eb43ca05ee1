package tenon;

import java.util.*;

/** A JSON object of a request or an answer. Its fields are written in the order in which they were set. */
record Json(Map<String, Object> fields) {
  Json() { this(new LinkedHashMap<>()); }

  /** Sets a field, unless the value is null. {@link Bytes} become base64. */
  Json with(String name, Object value) {
    if (value != null) fields.put(name, value instanceof Bytes bytes ? bytes.base64() : value);
    return this;
  }

  Json copy() { return new Json(new LinkedHashMap<>(fields)); }

  /** Returns an empty object unless this is an answer of a node. */
  Json ifTenons() { return is("ok") || has("outcome") ? this : new Json(); }

  boolean has(String name) { return fields.containsKey(name); }

  boolean is(String name) { return Boolean.TRUE.equals(fields.get(name)); }

  String text(String name) { return fields.get(name) instanceof String text ? text : null; }

  /** Returns a number, or a version in a string; 0 if the field is absent. */
  long number(String name) {
    Object value = fields.getOrDefault(name, 0L);
    return value instanceof Long number ? number : Long.parseLong(value.toString());
  }

  /** Returns a field that is text, or base64 under the name with the suffix 64; null if both are absent. */
  Bytes bytes(String name) {
    if (has(name + "64")) return new Bytes(Base64.getDecoder().decode(text(name + "64")));
    return has(name) ? Bytes.of(text(name)) : null;
  }

  Json object(String name) { return of(fields.get(name)); }

  /** Returns a list of objects, which is empty if the field is absent. */
  List<Json> list(String name) {
    return fields.get(name) instanceof List<?> items ? items.stream().map(Json::of).toList() : List.of();
  }

  /** Returns the value of an answer with the field {@code found}. */
  Optional<Item> item(Bytes key) {
    return is("found") ? Optional.of(new Item(key, bytes("value"), number("version"))) : Optional.empty();
  }

  @SuppressWarnings("unchecked") // The parser makes only such maps.
  private static Json of(Object value) {
    return value instanceof Map ? new Json((Map<String, Object>) value) : new Json();
  }

  /** Returns an empty object unless the text is a JSON object. */
  static Json parse(String text) {
    try {
      return of(JsonParser.parse(text));
    } catch (IllegalArgumentException malformed) {
      return new Json();
    }
  }

  static Bytes encoded(Object value) { return JsonWriter.value(value); }
}
