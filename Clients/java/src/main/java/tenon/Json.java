package tenon;

import java.math.BigDecimal;
import java.nio.BufferUnderflowException;
import java.nio.CharBuffer;
import java.util.*;

/** A JSON object, with the parser and the writer of all JSON values. Source: RFC 8259. */
record Json(Map<String, Object> fields) {
  private static final int DEPTH_MAX = 64;
  private static final String ESCAPED = "\"\\/\b\f\n\r\t", ESCAPES = "\"\\/bfnrt";

  Json() { this(new LinkedHashMap<>()); }

  /** Sets a field, unless the value is null. {@link Bytes} become base64. */
  Json with(String name, Object value) {
    if (value != null) fields.put(name, value instanceof Bytes bytes ? bytes.base64() : value);
    return this;
  }

  boolean has(String name) { return fields.containsKey(name); }

  boolean is(String name) { return Boolean.TRUE.equals(fields.get(name)); }

  String text(String name) { return fields.get(name) instanceof String text ? text : null; }

  /** Returns a number, or a version in a string; 0 if the field is absent. */
  long number(String name) { return Long.parseLong(fields.getOrDefault(name, 0).toString()); }

  /** Returns a field that is text, or base64 under the name with the suffix 64; null if both are absent. */
  Bytes bytes(String name) {
    if (has(name + "64")) return new Bytes(Base64.getDecoder().decode(text(name + "64")));
    return has(name) ? Bytes.of(text(name)) : null;
  }

  Json object(String name) { return of(fields.get(name)); }

  List<Json> list(String name) { return ((List<?>) fields.get(name)).stream().map(Json::of).toList(); }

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
      return of(read(CharBuffer.wrap(text.toCharArray()), 0));
    } catch (IllegalArgumentException | IndexOutOfBoundsException | BufferUnderflowException malformed) {
      return new Json();
    }
  }

  private static Object read(CharBuffer in, int depth) {
    if (depth > DEPTH_MAX) throw new IllegalArgumentException("the JSON is nested too deeply");
    if (take('"', in)) return readString(in);
    if (take('[', in)) {
      List<Object> items = new ArrayList<>();
      while (!take(']', in)) {
        if (!items.isEmpty()) expect(',', in);
        items.add(read(in, depth + 1));
      }
      return items;
    }
    if (take('{', in)) {
      Map<String, Object> members = new LinkedHashMap<>();
      while (!take('}', in)) {
        if (!members.isEmpty()) expect(',', in);
        expect('"', in);
        String name = readString(in);
        expect(':', in);
        members.put(name, read(in, depth + 1));
      }
      return members;
    }
    StringBuilder letters = new StringBuilder();
    while (",]} \t\r\n".indexOf(in.charAt(0)) < 0) letters.append(in.get());
    String word = letters.toString();
    if (word.equals("null")) return null;
    if (word.equals("true") || word.equals("false")) return Boolean.valueOf(word);
    BigDecimal number = new BigDecimal(word);
    return number.scale() == 0 && number.toBigInteger().bitLength() < 64 ? Long.valueOf(number.longValue()) : number;
  }

  private static String readString(CharBuffer in) {
    StringBuilder out = new StringBuilder();
    for (char each = in.get(); each != '"'; each = in.get()) {
      if (each != '\\') out.append(each);
      else if ((each = in.get()) != 'u') out.append(ESCAPED.charAt(ESCAPES.indexOf(each)));
      else out.append((char) HexFormat.fromHexDigits("" + in.get() + in.get() + in.get() + in.get()));
    }
    return out.toString();
  }

  /** Skips white space, and then {@code wanted} if it follows. */
  private static boolean take(char wanted, CharBuffer in) {
    while (in.charAt(0) <= ' ') in.get();
    return in.charAt(0) == wanted && in.get() == wanted;
  }

  private static void expect(char wanted, CharBuffer in) {
    if (!take(wanted, in)) throw new IllegalArgumentException("the JSON lacks " + wanted);
  }

  /** Encodes a value as Swift's JSONEncoder does with sorted keys, so that requests have the same digests. */
  static Bytes encoded(Object value) { return Bytes.of(write(value, new StringBuilder()).toString()); }

  private static StringBuilder write(Object value, StringBuilder out) {
    if (value instanceof String text) {
      out.append('"');
      for (char each : text.toCharArray()) {
        if (each >= ' ' && each != '"' && each != '\\' && each != '/') out.append(each);
        else if (ESCAPED.indexOf(each) >= 0) out.append('\\').append(ESCAPES.charAt(ESCAPED.indexOf(each)));
        else out.append("\\u%04x".formatted((int) each));
      }
      return out.append('"');
    }
    if (value == null || value instanceof Boolean || value instanceof Integer || value instanceof Long) {
      return out.append(value);
    }
    if (value instanceof Json json) return writeMembers(json.fields, json.fields.keySet(), out);
    if (value instanceof Map<?, ?> map) {
      var names = map.keySet().stream().sorted(Comparator.comparing(name -> Bytes.of(name.toString())));
      return writeMembers(map, names.toList(), out);
    }
    if (!(value instanceof List<?> items)) {
      throw new IllegalArgumentException("a " + value.getClass().getSimpleName() + " has no JSON: give a String");
    }
    int start = out.append('[').length();
    for (Object item : items) write(item, out.append(out.length() > start ? "," : ""));
    return out.append(']');
  }

  private static StringBuilder writeMembers(Map<?, ?> map, Iterable<?> names, StringBuilder out) {
    int start = out.append('{').length();
    for (Object name : names) {
      write(name.toString(), out.append(out.length() > start ? "," : ""));
      write(map.get(name), out.append(':'));
    }
    return out.append('}');
  }
}
