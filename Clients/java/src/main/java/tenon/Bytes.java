package tenon;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.Arrays;
import java.util.Base64;

/** An immutable key or value. Keys are sorted by their unsigned bytes. */
public final class Bytes implements Comparable<Bytes> {
  final byte[] array;

  Bytes(byte[] array) { this.array = array; }

  /** Returns the text in UTF-8. */
  public static Bytes of(String text) { return new Bytes(text.getBytes(UTF_8)); }

  /** Returns a copy of the array. */
  public static Bytes of(byte[] array) { return new Bytes(array.clone()); }

  /** Returns a copy of the bytes. */
  public byte[] toArray() { return array.clone(); }

  /** Returns the bytes, decoded from UTF-8. */
  @Override public String toString() { return new String(array, UTF_8); }

  @Override public int compareTo(Bytes other) { return Arrays.compareUnsigned(array, other.array); }

  @Override public boolean equals(Object other) { return other instanceof Bytes b && compareTo(b) == 0; }

  @Override public int hashCode() { return Arrays.hashCode(array); }

  Bytes followedBy(int last) {
    byte[] longer = Arrays.copyOf(array, array.length + 1);
    longer[array.length] = (byte) last;
    return new Bytes(longer);
  }

  String base64() { return Base64.getEncoder().encodeToString(array); }
}
