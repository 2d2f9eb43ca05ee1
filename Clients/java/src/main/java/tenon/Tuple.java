package tenon;

import java.io.ByteArrayOutputStream;
import java.math.BigInteger;
import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.util.*;

/**
 * Keys of several parts, whose bytes have the order of the parts. The source is FoundationDB's design/tuple.md.
 *
 * <p>A part is null, {@link Bytes}, a String, a List of parts, an Integer, a Long, a BigInteger of at most 128 bits,
 * a Double, a Boolean, a UUID or a {@link Stamp}.
 */
public final class Tuple {
  /** The end of an appended key: the version of its commit, and an unsigned tie-breaker. */
  public record Stamp(long version, int tieBreaker) {}

  private static final int BYTES = 0x01, TEXT = 0x02, NESTED = 0x05, ZERO = 0x14, DOUBLE = 0x21;
  private static final int FALSE = 0x26, TRUE = 0x27, ID = 0x30, STAMP = 0x33, ESCAPE = 0xFF;
  /** An integer with this number of bytes or more states its length in a further byte. */
  private static final int LONG = 9;
  private static final int DEPTH_MAX = 8;

  private Tuple() {}

  /** Returns the key with these parts. */
  public static Bytes pack(Object... parts) {
    var out = new ByteArrayOutputStream();
    for (Object part : parts) write(part, out);
    return new Bytes(out.toByteArray());
  }

  /** Returns the parts of a key, with a Long for each integer that fits. Other keys are a MALFORMED_VALUE. */
  public static List<Object> unpack(Bytes key) {
    RuntimeException cause = null;
    try {
      List<Object> parts = readParts(ByteBuffer.wrap(key.array), 0);
      // Each tuple has one encoding, so this also finds keys that end too early.
      if (pack(parts.toArray()).equals(key)) return parts;
    } catch (BufferUnderflowException | IllegalArgumentException error) {
      cause = error;
    }
    throw new TenonException(TenonException.Kind.MALFORMED_VALUE, "the key is not a tuple", cause);
  }

  private static void write(Object part, ByteArrayOutputStream out) {
    if (part == null) {
      out.write(0);
    } else if (part instanceof Bytes || part instanceof String) {
      out.write(part instanceof Bytes ? BYTES : TEXT);
      for (byte each : (part instanceof Bytes bytes ? bytes : Bytes.of(part.toString())).array) {
        out.write(each);
        if (each == 0) out.write(ESCAPE);
      }
      out.write(0);
    } else if (part instanceof List<?> parts) {
      out.write(NESTED);
      for (Object each : parts) {
        write(each, out);
        if (each == null) out.write(ESCAPE);
      }
      out.write(0);
    } else if (part instanceof Integer || part instanceof Long || part instanceof BigInteger) {
      writeInteger(part instanceof BigInteger big ? big : BigInteger.valueOf(((Number) part).longValue()), out);
    } else if (part instanceof Double number) {
      long bits = Double.doubleToRawLongBits(number);
      out.writeBytes(buffer(DOUBLE, 8).putLong(bits ^ (bits < 0 ? -1 : Long.MIN_VALUE)).array());
    } else if (part instanceof Boolean isTrue) {
      out.write(isTrue ? TRUE : FALSE);
    } else if (part instanceof UUID id) {
      out.writeBytes(buffer(ID, 16).putLong(id.getMostSignificantBits()).putLong(id.getLeastSignificantBits()).array());
    } else if (part instanceof Stamp stamp) {
      out.writeBytes(buffer(STAMP, 12).putLong(stamp.version).putInt(stamp.tieBreaker).array());
    } else {
      throw new IllegalArgumentException("a " + part.getClass().getSimpleName() + " cannot be a part of a key");
    }
  }

  private static ByteBuffer buffer(int code, int length) { return ByteBuffer.allocate(1 + length).put((byte) code); }

  private static void writeInteger(BigInteger number, ByteArrayOutputStream out) {
    if (number.bitLength() > 127) throw new IllegalArgumentException(number + " has more than 128 bits");
    byte[] digits = number.abs().toByteArray();
    int count = (number.abs().bitLength() + 7) / 8;
    int flip = number.signum() < 0 ? 0xFF : 0;
    out.write(ZERO + number.signum() * Math.min(count, LONG));
    if (count >= LONG) out.write(count ^ flip);
    for (int place = digits.length - count; place < digits.length; place++) out.write(digits[place] ^ flip);
  }

  private static List<Object> readParts(ByteBuffer in, int depth) {
    if (depth > DEPTH_MAX) throw new IllegalArgumentException("the tuple is nested too deeply");
    List<Object> parts = new ArrayList<>();
    while (in.hasRemaining()) {
      int code = in.get() & 0xFF;
      if (code == 0 && depth > 0 && !takeEscape(in)) break;
      parts.add(switch (code) {
        case 0 -> null;
        case BYTES -> readEscaped(in);
        case TEXT -> readEscaped(in).toString();
        case NESTED -> readParts(in, depth + 1);
        case DOUBLE -> readDouble(in.getLong());
        case FALSE, TRUE -> code == TRUE;
        case ID -> new UUID(in.getLong(), in.getLong());
        case STAMP -> new Stamp(in.getLong(), in.getInt());
        default -> readInteger(in, code - ZERO);
      });
    }
    return Collections.unmodifiableList(parts);
  }

  private static Double readDouble(long bits) {
    return Double.longBitsToDouble(bits ^ (bits < 0 ? Long.MIN_VALUE : -1));
  }

  private static Object readInteger(ByteBuffer in, int step) {
    if (Math.abs(step) > LONG) throw new IllegalArgumentException("no part has the code " + (ZERO + step));
    int flip = step < 0 ? 0xFF : 0;
    byte[] digits = new byte[Math.abs(step) == LONG ? (in.get() ^ flip) & 0xFF : Math.abs(step)];
    for (int place = 0; place < digits.length; place++) digits[place] = (byte) (in.get() ^ flip);
    BigInteger number = new BigInteger(Integer.signum(step), digits);
    return number.bitLength() < 64 ? Long.valueOf(number.longValue()) : number;
  }

  private static Bytes readEscaped(ByteBuffer in) {
    var out = new ByteArrayOutputStream();
    for (byte each = in.get(); each != 0 || takeEscape(in); each = in.get()) out.write(each);
    return new Bytes(out.toByteArray());
  }

  private static boolean takeEscape(ByteBuffer in) {
    return in.hasRemaining() && in.get(in.position()) == (byte) ESCAPE && in.get() != 0;
  }
}
