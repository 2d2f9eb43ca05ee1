package tenon;

import java.math.BigDecimal;
import java.text.ParsePosition;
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
      return of(read(text, new ParsePosition(0), 0));
    } catch (IllegalArgumentException | IndexOutOfBoundsException malformed) {
      return new Json();
    }
  }

  private static Object read(String text, ParsePosition at, int depth) {
    if (depth > DEPTH_MAX) throw new IllegalArgumentException("the JSON is nested too deeply");
    if (take('"', text, at)) return readString(text, at);
    if (take('[', text, at)) {
      List<Object> items = new ArrayList<>();
      while (!take(']', text, at)) {
        if (!items.isEmpty()) expect(',', text, at);
        items.add(read(text, at, depth + 1));
      }
      return items;
    }
    if (take('{', text, at)) {
      Map<String, Object> members = new LinkedHashMap<>();
      while (!take('}', text, at)) {
        if (!members.isEmpty()) expect(',', text, at);
        expect('"', text, at);
        String name = readString(text, at);
        expect(':', text, at);
        members.put(name, read(text, at, depth + 1));
      }
      return members;
    }
    int start = at.getIndex();
    while (",]} \t\r\n".indexOf(text.charAt(at.getIndex())) < 0) at.setIndex(at.getIndex() + 1);
    String word = text.substring(start, at.getIndex());
    if (word.equals("null")) return null;
    if (word.equals("true") || word.equals("false")) return Boolean.valueOf(word);
    BigDecimal number = new BigDecimal(word);
    return number.scale() == 0 && number.toBigInteger().bitLength() < 64 ? Long.valueOf(number.longValue()) : number;
  }

  private static String readString(String text, ParsePosition at) {
    StringBuilder out = new StringBuilder();
    int place = at.getIndex();
    for (char each = text.charAt(place++); each != '"'; each = text.charAt(place++)) {
      if (each != '\\') out.append(each);
      else if (text.charAt(place++) != 'u') out.append(ESCAPED.charAt(ESCAPES.indexOf(text.charAt(place - 1))));
      else out.append((char) Integer.parseInt(text, place, place += 4, 16));
    }
    at.setIndex(place);
    return out.toString();
  }

  /** Skips white space, and then {@code wanted} if it follows. */
  private static boolean take(char wanted, String text, ParsePosition at) {
    int place = at.getIndex();
    while (text.charAt(place) <= ' ') place++;
    boolean isThere = text.charAt(place) == wanted;
    at.setIndex(isThere ? place + 1 : place);
    return isThere;
  }

  private static void expect(char wanted, String text, ParsePosition at) {
    if (!take(wanted, text, at)) throw new IllegalArgumentException("the JSON lacks " + wanted);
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
