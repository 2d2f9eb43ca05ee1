package tenon;

import static java.nio.charset.StandardCharsets.US_ASCII;

import java.util.Optional;
import tenon.TenonException.Kind;

/** The node's rule for additions, with which a transaction shows its own sums and explains a failure. */
final class Additions {
  private static final int NUMBER_BYTES_MAX = 20;

  private Additions() {}

  /** Returns the number in a value, and 0 for no value; null unless it is a whole number of 64 bits. */
  static Long number(Bytes value) {
    if (value == null) return 0L;
    if (value.array.length > NUMBER_BYTES_MAX) return null;
    try {
      return Long.parseLong(new String(value.array, US_ASCII));
    } catch (NumberFormatException malformed) {
      return null;
    }
  }

  /** Returns the value after any write of a key; null after a deletion, and if an addition fails. */
  static Bytes after(Json step, Bytes value) {
    if (!step.has("amount")) return step.bytes("value");
    Long before = number(value);
    return before == null ? null : sum(before, step);
  }

  private static Bytes sum(long before, Json step) {
    try {
      long sum = Math.addExact(before, step.number("amount"));
      boolean isOutside = step.has("min") && sum < step.number("min") || step.has("max") && sum > step.number("max");
      return isOutside ? null : Bytes.of(Long.toString(sum));
    } catch (ArithmeticException overflow) {
      return null;
    }
  }

  /** The error has no failed key, so that no program takes it for a failed bound. */
  static TenonException malformed(Bytes key) {
    String message = key.shown() + " holds no whole number of 64 bits: store whole minor units, such as cents";
    return Kind.MALFORMED_VALUE.error(message);
  }

  static TenonException outOfBounds(Bytes key, Optional<Item> current) {
    return Kind.CONDITION_FAILED.error("the sum of " + key.shown() + " would leave its bounds").naming(key, current);
  }
}
