package tenon;

import java.math.BigDecimal;
import java.math.RoundingMode;
import java.time.*;
import java.time.format.DateTimeFormatter;
import java.time.temporal.ChronoUnit;
import java.util.Locale;

/** Instants in JSON, as Swift's client writes and reads its dates. Source: RFC 3339. */
final class Instants {
  private static final DateTimeFormatter TEXT =
      DateTimeFormatter.ofPattern("uuuu-MM-dd'T'HH:mm:ss.SSS'Z'", Locale.ROOT).withZone(ZoneOffset.UTC);
  private static final Instant FIRST = Instant.parse("0001-01-01T00:00:00Z");
  private static final Instant LAST = Instant.parse("9999-12-31T23:59:59.999Z");
  /** Swift's {@code put(json:)} writes a date as the seconds since this instant. */
  private static final Instant SWIFT_EPOCH = Instant.parse("2001-01-01T00:00:00Z");
  private static final int HALF_MILLI_NANOS = 500_000;

  private Instants() {}

  /** Returns the text of the nearest millisecond. As in Swift, a half rounds away from 1970. */
  static String text(Instant instant) throws Mismatch {
    if (instant.isBefore(FIRST) || instant.isAfter(LAST)) throw new Mismatch("is not within the years 1 to 9999");
    return TEXT.format(instant.plusNanos(instant.isBefore(Instant.EPOCH) ? HALF_MILLI_NANOS - 1 : HALF_MILLI_NANOS));
  }

  static long millisRoundedUp(Instant instant) { return instant.plusNanos(2 * HALF_MILLI_NANOS - 1).toEpochMilli(); }

  static Instant parsed(String text) { return OffsetDateTime.parse(text).toInstant(); }

  /**
   * Returns the nearest microsecond, because the further digits of Swift's Double are noise. Refuses the years after
   * 9999, because such a number is probably another program's milliseconds since 1970.
   */
  static Instant afterSwiftEpoch(BigDecimal seconds) {
    long micros = seconds.movePointRight(6).setScale(0, RoundingMode.HALF_UP).longValueExact();
    Instant instant = SWIFT_EPOCH.plus(micros, ChronoUnit.MICROS);
    if (instant.isAfter(LAST)) throw new DateTimeException("the instant is after the year 9999");
    return instant;
  }
}
