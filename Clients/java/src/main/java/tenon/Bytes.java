package tenon;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.util.Arrays;
import java.util.Base64;
import java.util.Objects;
import tenon.TenonException.Kind;

/** An immutable key or value. Keys are sorted by their unsigned bytes. */
public final class Bytes implements Comparable<Bytes> {
  /** The character that stands for bytes that are not UTF-8. */
  private static final char REPLACEMENT = 0xFFFD;

  final byte[] array;

  Bytes(byte[] array) { this.array = array; }

  /**
   * Returns the text in UTF-8.
   *
   * @throws IllegalArgumentException if the text has half a surrogate pair, which UTF-8 cannot encode
   */
  public static Bytes of(String text) {
    Objects.requireNonNull(text, "a key or a value cannot be null");
    for (int place = 0; place < text.length(); place++) {
      if (!Character.isSurrogate(text.charAt(place))) continue;
      if (Character.isBmpCodePoint(text.codePointAt(place))) {
        throw new IllegalArgumentException("the text has half a surrogate pair: cut it between code points");
      }
      place++;
    }
    return new Bytes(text.getBytes(UTF_8));
  }

  /** Returns a copy of the array. */
  public static Bytes of(byte[] array) { return new Bytes(array.clone()); }

  /**
   * Returns the JSON of a value, in the form that the libraries for Swift and Python read.
   *
   * <p>A value consists of records, lists, arrays, maps, Optional, enums, String, Boolean, numbers, UUID, Instant and
   * bytes. A record omits its fields that are null or empty. An Instant is rounded to milliseconds.
   *
   * @throws IllegalArgumentException if a part has another type; the message names its field
   */
  public static Bytes json(Object value) { return JsonWriter.value(value); }

  /**
   * Reads JSON into one of the types of {@link #json}. A missing field becomes null or an empty Optional, and an
   * unknown field is ignored. JSON that does not fit the type is a MALFORMED_VALUE, whose message names the field.
   */
  public <T> T decoded(Class<T> type) {
    Object parsed;
    try {
      parsed = JsonParser.parse(text());
    } catch (IllegalArgumentException malformed) {
      throw Kind.MALFORMED_VALUE.error("the value is not JSON: " + malformed.getMessage());
    }
    return JsonReader.read(parsed, type);
  }

  /** Returns a copy of the bytes. */
  public byte[] toArray() { return array.clone(); }

  /** Returns the bytes for display. Bytes that are not UTF-8 appear as U+FFFD. */
  @Override public String toString() { return new String(array, UTF_8); }

  @Override public int compareTo(Bytes other) { return Arrays.compareUnsigned(array, other.array); }

  @Override public boolean equals(Object other) { return other instanceof Bytes b && compareTo(b) == 0; }

  @Override public int hashCode() { return Arrays.hashCode(array); }

  /** Returns a key for a message. A tuple appears as the list of its parts. */
  String shown() {
    try {
      return array.length > 0 && array[0] >= 0 && array[0] < ' ' ? Tuple.unpack(this).toString() : toString();
    } catch (TenonException noTuple) {
      return toString();
    }
  }

  Bytes followedBy(int last) {
    byte[] longer = Arrays.copyOf(array, array.length + 1);
    longer[array.length] = (byte) last;
    return new Bytes(longer);
  }

  /** Returns the bytes, decoded from UTF-8. Other bytes are a MALFORMED_VALUE. */
  String text() {
    String lenient = toString();
    if (lenient.indexOf(REPLACEMENT) < 0) return lenient;
    try {
      return UTF_8.newDecoder().decode(ByteBuffer.wrap(array)).toString();
    } catch (CharacterCodingException cause) {
      throw new TenonException(Kind.MALFORMED_VALUE, "the value is not UTF-8: use value()", cause);
    }
  }

  String base64() { return Base64.getEncoder().encodeToString(array); }
}
