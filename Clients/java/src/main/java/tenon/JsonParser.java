package tenon;

import java.math.BigDecimal;
import java.util.*;
import java.util.regex.Pattern;

/** Parses JSON into null, Boolean, String, Long, BigDecimal, List and Map. Source: RFC 8259. */
final class JsonParser {
  /** The same limit as in Swift's JSONEncoder. */
  static final int DEPTH_MAX = 512;
  /** Without a limit, the few bytes of 1e999999999 could become a billion digits. */
  static final int DIGITS_MAX = 10_000;
  /** The characters that have a short escape, and the letters of these escapes. */
  static final String ESCAPED = "\"\\/\b\f\n\r\t", ESCAPES = "\"\\/bfnrt";
  private static final int LONG_DIGITS = 18;
  private static final String SPACES = " \t\r\n", WORD_ENDS = ",]}" + SPACES;
  private static final Pattern NUMBER = Pattern.compile("-?(?:0|[1-9]\\d*)(?:\\.\\d+)?(?:[eE][+-]?\\d{1,9})?");

  private final String text;
  private int place;

  private JsonParser(String text) { this.text = text; }

  /** Returns the value of a text. Throws an IllegalArgumentException unless the text is exactly one value. */
  static Object parse(String text) {
    var parser = new JsonParser(text);
    Object value = parser.value(0);
    parser.skipSpaces();
    if (parser.place < text.length()) throw parser.missing("the end");
    return value;
  }

  /** Whether a number without an exponent has more than {@link #DIGITS_MAX} digits. */
  static boolean isTooLong(BigDecimal number) {
    long whole = Math.max((long) number.precision() - number.scale(), 1);
    return whole + Math.max(number.scale(), 0) > DIGITS_MAX;
  }

  private Object value(int depth) {
    if (depth > DEPTH_MAX) throw new IllegalArgumentException("it has more than " + DEPTH_MAX + " levels");
    if (take('"')) return string();
    if (take('[')) return array(depth);
    if (take('{')) return object(depth);
    String word = word();
    return switch (word) {
      case "null" -> null;
      case "true" -> true;
      case "false" -> false;
      default -> number(word);
    };
  }

  private List<Object> array(int depth) {
    List<Object> items = new ArrayList<>();
    while (!take(']')) {
      if (!items.isEmpty()) expect(',');
      items.add(value(depth + 1));
    }
    return items;
  }

  private Map<String, Object> object(int depth) {
    Map<String, Object> members = new LinkedHashMap<>();
    while (!take('}')) {
      if (!members.isEmpty()) expect(',');
      expect('"');
      String name = string();
      expect(':');
      members.put(name, value(depth + 1));
    }
    return members;
  }

  private String word() {
    int start = place;
    while (place < text.length() && WORD_ENDS.indexOf(text.charAt(place)) < 0) place++;
    return text.substring(start, place);
  }

  private Object number(String word) {
    if (isSmallInteger(word)) return Long.valueOf(word);
    if (!NUMBER.matcher(word).matches()) {
      place -= word.length();
      throw missing("a value");
    }
    // The conversion of many digits takes quadratic time, so the length counts first.
    BigDecimal number = word.length() > 2 * DIGITS_MAX ? null : new BigDecimal(word);
    if (number == null || isTooLong(number)) {
      throw new IllegalArgumentException("a number has more than " + DIGITS_MAX + " digits");
    }
    boolean isLong = number.scale() == 0 && number.unscaledValue().bitLength() < Long.SIZE;
    return isLong ? Long.valueOf(number.longValue()) : number;
  }

  /** Whether a word is a positive integer that fits into a long for certain. */
  private static boolean isSmallInteger(String word) {
    if (word.isEmpty() || word.length() > LONG_DIGITS || word.charAt(0) == '0') return false;
    for (int index = 0; index < word.length(); index++) {
      if (word.charAt(index) < '0' || word.charAt(index) > '9') return false;
    }
    return true;
  }

  private String string() {
    int start = place;
    while (place < text.length() && text.charAt(place) != '"' && text.charAt(place) != '\\') place++;
    if (place < text.length() && text.charAt(place) == '"') return text.substring(start, place++);
    var out = new StringBuilder().append(text, start, place);
    for (char each = next(); each != '"'; each = next()) out.append(each == '\\' ? unescaped() : each);
    return out.toString();
  }

  private char unescaped() {
    char letter = next();
    if (letter == 'u') return (char) HexFormat.fromHexDigits("" + next() + next() + next() + next());
    if (ESCAPES.indexOf(letter) < 0) throw missing("an escape");
    return ESCAPED.charAt(ESCAPES.indexOf(letter));
  }

  private char next() {
    if (place == text.length()) throw missing("\"");
    return text.charAt(place++);
  }

  /** Skips white space, and then {@code wanted} if it follows. */
  private boolean take(char wanted) {
    skipSpaces();
    boolean follows = place < text.length() && text.charAt(place) == wanted;
    if (follows) place++;
    return follows;
  }

  private void expect(char wanted) {
    if (!take(wanted)) throw missing(String.valueOf(wanted));
  }

  private void skipSpaces() {
    while (place < text.length() && SPACES.indexOf(text.charAt(place)) >= 0) place++;
  }

  private IllegalArgumentException missing(String wanted) {
    return new IllegalArgumentException(wanted + " must follow after " + place + " characters");
  }
}
