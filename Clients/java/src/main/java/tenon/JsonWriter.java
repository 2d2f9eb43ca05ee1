package tenon;

import java.lang.reflect.Array;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.time.Instant;
import java.util.*;
import java.util.stream.IntStream;

/**
 * Writes Java values as Swift's JSONEncoder does with sorted keys, so that requests have the same digests.
 *
 * <p>Stored receipts contain such digests. So the text of a request must never change.
 */
final class JsonWriter {
  private final StringBuilder out = new StringBuilder();
  private final boolean isRequest;

  private JsonWriter(boolean isRequest) { this.isRequest = isRequest; }

  /** Returns the JSON of a value. A decimal keeps its scale. */
  static Bytes value(Object value) { return new JsonWriter(false).encoded(value); }

  /** Returns the JSON of a request of {@link Keyspace#once}, in which equal numbers have equal digits. */
  static Bytes request(Object request) { return new JsonWriter(true).encoded(request); }

  private Bytes encoded(Object value) {
    try {
      write(value, 0);
    } catch (Mismatch mismatch) {
      throw new IllegalArgumentException(mismatch.explained(value.getClass()), mismatch.getCause());
    }
    return Bytes.of(out.toString());
  }

  private void write(Object value, int depth) throws Mismatch {
    if (depth > JsonParser.DEPTH_MAX) {
      throw new Mismatch("is more than " + JsonParser.DEPTH_MAX + " levels deep: check whether it contains itself");
    }
    if (value instanceof String text) writeText(text);
    else if (value == null || value instanceof Boolean || isInteger(value)) out.append(value);
    else if (value instanceof Json json) writeMembers(json.fields().entrySet(), depth);
    else if (value instanceof List<?> items) writeItems(items, depth);
    else if (value instanceof Map<?, ?> map) writeMembers(sorted(map), depth);
    else if (value instanceof Record record) writeRecord(record, depth);
    else if (value instanceof Optional<?> optional) write(optional.orElse(null), depth);
    else if (value instanceof BigDecimal number) writeDecimal(number);
    else if (value instanceof BigInteger number) writeDecimal(new BigDecimal(number));
    else if (value instanceof Double || value instanceof Float) writeFloatingPoint((Number) value);
    else if (value instanceof Enum<?> constant) writeText(constant.name());
    else if (value instanceof UUID id) writeText(id.toString().toUpperCase(Locale.ROOT));
    else if (value instanceof Instant instant) writeText(Instants.text(instant));
    else if (value instanceof Bytes bytes) writeText(bytes.base64());
    else if (value instanceof byte[] array) writeText(new Bytes(array).base64());
    else if (value.getClass().isArray()) writeItems(itemsOf(value), depth);
    else throw new Mismatch("is a " + value.getClass().getName() + ", which has no JSON: use a record, List or String");
  }

  private void writeText(String text) {
    out.append('"');
    int start = 0;
    for (int place = 0; place < text.length(); place++) {
      char each = text.charAt(place);
      if (each >= ' ' && each != '"' && each != '\\' && each != '/') continue;
      out.append(text, start, place);
      writeEscape(each);
      start = place + 1;
    }
    out.append(start == 0 ? text : text.substring(start)).append('"');
  }

  private void writeEscape(char character) {
    int place = JsonParser.ESCAPED.indexOf(character);
    if (place >= 0) out.append('\\').append(JsonParser.ESCAPES.charAt(place));
    else out.append("\\u").append(HexFormat.of().toHexDigits(character));
  }

  /** Swift's Decimal has no scale, so 30.50 and 30.5 must be the same request. */
  private void writeDecimal(BigDecimal number) throws Mismatch {
    if (JsonParser.isTooLong(number)) throw new Mismatch("has more than " + JsonParser.DIGITS_MAX + " digits");
    out.append((isRequest ? number.stripTrailingZeros() : number).toPlainString());
  }

  private void writeFloatingPoint(Number number) throws Mismatch {
    if (isRequest) throw new Mismatch("is a floating-point number, whose digits differ by language: use a BigDecimal");
    if (!Double.isFinite(number.doubleValue())) throw new Mismatch("is " + number + ", which JSON cannot express");
    out.append(number);
  }

  private void writeItems(List<?> items, int depth) throws Mismatch {
    out.append('[');
    int index = 0;
    for (Object item : items) {
      if (index > 0) out.append(',');
      try {
        write(item, depth + 1);
      } catch (Mismatch mismatch) {
        throw mismatch.inElement(index);
      }
      index++;
    }
    out.append(']');
  }

  private void writeMembers(Collection<? extends Map.Entry<?, ?>> members, int depth) throws Mismatch {
    out.append('{');
    int start = out.length();
    for (Map.Entry<?, ?> member : members) {
      writeName(member.getKey().toString(), start);
      try {
        write(member.getValue(), depth + 1);
      } catch (Mismatch mismatch) {
        throw mismatch.inElement(member.getKey());
      }
    }
    out.append('}');
  }

  /** Omits the fields without a value, as Swift omits nil. So a new optional field changes no earlier request. */
  private void writeRecord(Record record, int depth) throws Mismatch {
    out.append('{');
    int start = out.length();
    for (RecordShape.Field field : RecordShape.of(record.getClass()).sortedFields) {
      try {
        Object value = field.valueIn(record);
        if (value == null || Optional.empty().equals(value)) continue;
        field.requireKnownClass();
        writeName(field.name(), start);
        write(value, depth + 1);
      } catch (Mismatch mismatch) {
        throw mismatch.inField(field.name());
      }
    }
    out.append('}');
  }

  /** Begins a member of the object whose content begins at {@code start}. */
  private void writeName(String name, int start) {
    if (out.length() > start) out.append(',');
    writeText(name);
    out.append(':');
  }

  /** Sorts the members by the text of their keys, so 10 precedes 9. */
  private List<? extends Map.Entry<?, ?>> sorted(Map<?, ?> map) throws Mismatch {
    if (map.keySet().stream().anyMatch(Objects::isNull)) throw new Mismatch("has null as a key");
    if (!isRequest) requireFaithfulNames(map.keySet());
    return map.entrySet().stream().sorted(Comparator.comparing(each -> Bytes.of(each.getKey().toString()))).toList();
  }

  /** Refuses keys that their text would lose. Requests are exempt, because receipts have digests of such keys. */
  private static void requireFaithfulNames(Set<?> keys) throws Mismatch {
    Set<String> names = new HashSet<>();
    for (Object key : keys) {
      String name = key.toString();
      if (key.getClass().isArray()) throw new Mismatch("has an array as a key: use a String");
      if (key instanceof Bytes && !key.equals(Bytes.of(name))) {
        throw new Mismatch("has a key whose bytes are not UTF-8: use a list of records");
      }
      if (!names.add(name)) throw new Mismatch("appears twice, because two keys have the same text").inElement(name);
    }
  }

  private static List<Object> itemsOf(Object array) {
    return IntStream.range(0, Array.getLength(array)).mapToObj(index -> Array.get(array, index)).toList();
  }

  private static boolean isInteger(Object value) {
    return value instanceof Long || value instanceof Integer || value instanceof Short || value instanceof Byte;
  }
}
