package tenon;

import java.lang.reflect.Array;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.time.DateTimeException;
import java.time.Instant;
import java.util.*;
import java.util.function.Function;
import java.util.regex.Pattern;
import tenon.TenonException.Kind;

/** Turns the values of {@link JsonParser} into records and the other types of {@link JsonWriter}. */
final class JsonReader {
  /** {@link UUID#fromString} also takes shortened groups. */
  private static final Pattern ID = Pattern.compile("\\p{XDigit}{8}(-\\p{XDigit}{4}){3}-\\p{XDigit}{12}");
  private static final Pattern INTEGER = Pattern.compile("-?\\d{1," + JsonParser.DIGITS_MAX + "}");
  private static final Map<Class<?>, Function<BigDecimal, Object>> FROM_NUMBER = Map.of(
      BigDecimal.class, number -> number,
      BigInteger.class, BigDecimal::toBigIntegerExact,
      Long.class, BigDecimal::longValueExact,
      Integer.class, BigDecimal::intValueExact,
      Short.class, BigDecimal::shortValueExact,
      Byte.class, BigDecimal::byteValueExact,
      Double.class, number -> finite(number.doubleValue()),
      Float.class, number -> finite(number.floatValue()),
      Instant.class, Instants::afterSwiftEpoch);
  private static final Map<Class<?>, Function<String, Object>> FROM_TEXT = Map.of(
      String.class, text -> text,
      UUID.class, JsonReader::id,
      Instant.class, Instants::parsed,
      byte[].class, text -> Base64.getDecoder().decode(text),
      Bytes.class, text -> new Bytes(Base64.getDecoder().decode(text)));

  private JsonReader() {}

  /** Returns a parsed value as this type, or fails as MALFORMED_VALUE. */
  @SuppressWarnings("unchecked") // Class.cast cannot return the box of a primitive type.
  static <T> T read(Object json, Class<T> type) {
    try {
      return (T) convert(json, new Target(type));
    } catch (Mismatch mismatch) {
      throw new TenonException(Kind.MALFORMED_VALUE, mismatch.explained(type), mismatch.getCause());
    }
  }

  private static Object convert(Object json, Target target) throws Mismatch {
    Class<?> type = target.boxed();
    if (type == Void.class) return null; // Swift stores an empty object for a closure without a result.
    if (type == Optional.class) return Optional.ofNullable(convert(json, target.argument(0)));
    if (json == null && target.type().isPrimitive()) {
      throw new Mismatch("is missing or null, which the type " + target.type() + " cannot express");
    }
    if (json == null || type == Object.class || json instanceof Boolean && type == Boolean.class) return json;
    if (json instanceof Number number && FROM_NUMBER.containsKey(type)) {
      BigDecimal exact = number instanceof BigDecimal decimal ? decimal : BigDecimal.valueOf(number.longValue());
      return scalar(exact, FROM_NUMBER.get(type), target);
    }
    if (json instanceof String text && FROM_TEXT.containsKey(type)) return scalar(text, FROM_TEXT.get(type), target);
    if (json instanceof String text && type.isEnum()) return constant(text, type, Enum::name);
    if (json instanceof List<?> items && type == List.class) return list(items, target.argument(0));
    if (json instanceof List<?> items && type.isArray()) return array(items, target.component());
    if (json instanceof Map<?, ?> members && type == Map.class) return map(members, target);
    if (json instanceof Map<?, ?> members && type.isRecord()) return record(members, target);
    throw new Mismatch("is " + kindOf(json) + ", which cannot become the type " + target.type().getSimpleName());
  }

  /** The error omits the content, because it can be confidential. */
  private static <T> Object scalar(T json, Function<T, Object> conversion, Target target) throws Mismatch {
    try {
      return conversion.apply(json);
    } catch (ArithmeticException | IllegalArgumentException | DateTimeException unfit) {
      throw new Mismatch("is " + kindOf(json) + " that does not fit the type " + target.type().getSimpleName());
    }
  }

  private static Object constant(String text, Class<?> type, Function<Enum<?>, String> spelling) throws Mismatch {
    for (Object constant : type.getEnumConstants()) {
      if (spelling.apply((Enum<?>) constant).equals(text)) return constant;
    }
    throw new Mismatch("is no constant of " + type.getSimpleName());
  }

  private static List<Object> list(List<?> items, Target target) throws Mismatch {
    List<Object> list = new ArrayList<>(items.size());
    try {
      for (Object item : items) list.add(convert(item, target));
    } catch (Mismatch mismatch) {
      throw mismatch.inElement(list.size());
    }
    return Collections.unmodifiableList(list);
  }

  private static Object array(List<?> items, Target target) throws Mismatch {
    List<Object> list = list(items, target);
    Object array = Array.newInstance(target.type(), list.size());
    for (int index = 0; index < list.size(); index++) Array.set(array, index, list.get(index));
    return array;
  }

  private static Map<Object, Object> map(Map<?, ?> members, Target target) throws Mismatch {
    Map<Object, Object> map = new LinkedHashMap<>();
    for (Map.Entry<?, ?> member : members.entrySet()) {
      try {
        Object key = key((String) member.getKey(), target.argument(0));
        if (map.containsKey(key)) throw new Mismatch("has the same key as an earlier member");
        map.put(key, convert(member.getValue(), target.argument(1)));
      } catch (Mismatch mismatch) {
        throw mismatch.inElement(member.getKey());
      }
    }
    return Collections.unmodifiableMap(map);
  }

  /** The name of a member is the {@code toString} of its key. */
  private static Object key(String name, Target target) throws Mismatch {
    if (target.type().isEnum()) return constant(name, target.type(), Enum::toString);
    if (target.type() == Bytes.class) return scalar(name, Bytes::of, target);
    boolean isInteger = Number.class.isAssignableFrom(target.type()) && INTEGER.matcher(name).matches();
    return convert(isInteger ? new BigDecimal(name) : name, target);
  }

  /** Ignores further members, so that an old program reads the values of a newer one. */
  private static Object record(Map<?, ?> members, Target target) throws Mismatch {
    RecordShape shape = RecordShape.of(target.type());
    List<Object> values = new ArrayList<>();
    for (RecordShape.Field field : shape.fields) {
      try {
        values.add(convert(members.get(field.name()), target.resolve(field.type())));
      } catch (Mismatch mismatch) {
        throw mismatch.inField(field.name());
      }
    }
    return shape.create(values.toArray());
  }

  private static UUID id(String text) {
    if (!ID.matcher(text).matches()) throw new IllegalArgumentException("the text is no UUID");
    return UUID.fromString(text);
  }

  private static Number finite(Number number) {
    if (Double.isInfinite(number.doubleValue())) throw new ArithmeticException("the number is too large");
    return number;
  }

  private static String kindOf(Object json) {
    if (json instanceof String) return "a text";
    if (json instanceof Number) return "a number";
    if (json instanceof Boolean) return "a boolean";
    return json instanceof List ? "an array" : "an object";
  }
}
