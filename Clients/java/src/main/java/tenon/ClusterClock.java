package tenon;

import java.time.Instant;
import java.time.format.DateTimeFormatter;
import java.time.format.DateTimeParseException;
import java.util.OptionalLong;
import java.util.UUID;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * An estimate of the cluster's time, which each idempotency key contains (Rule S3). Times are milliseconds.
 *
 * <p>A node refuses a key that is ahead before the write runs, and names the cluster's time. A key that is behind gets
 * SESSION_EXPIRED, which leaves the outcome unknown. So the estimate follows the latest of all clocks, and only a
 * node's refusal sets it back. A race between threads costs at most a refused attempt.
 */
final class ClusterClock {
  private record Offsets(long wall, long monotonic) {}

  private static final Pattern REFUSAL =
      Pattern.compile("Idempotency-Key is ahead of the cluster's time, (\\d{4}-\\d\\d-\\d\\dT[\\d:.]+Z)");

  private volatile Offsets offsets;
  private volatile String lastDate = "";
  /** The header Date can come from a proxy, whose clock is ahead by at most this time. */
  private volatile long dateLead;
  private volatile boolean isSet;

  ClusterClock() { set(System.currentTimeMillis()); }

  /** Returns the cluster's time if a node has refused a key as ahead. Unlike Date, no proxy replaces it. */
  static OptionalLong timeInRefusal(Json answer) {
    Matcher found = REFUSAL.matcher(String.valueOf(answer.text("message")));
    if (!"notApplied".equals(answer.text("outcome")) || !found.find()) return OptionalLong.empty();
    return OptionalLong.of(Instant.parse(found.group(1)).toEpochMilli());
  }

  static long timeOf(UUID key) { return key.getMostSignificantBits() >>> 16; }

  /** Whether an answer has had the chance to correct a slow clock of this machine. */
  boolean isSet() { return isSet; }

  /** Returns a UUID of version 7. Source: RFC 9562, section 5.7. */
  UUID newKey() {
    UUID random = UUID.randomUUID();
    return new UUID(now() << 16 | 0x7000 | random.getMostSignificantBits() & 0xFFF, random.getLeastSignificantBits());
  }

  /** Takes the header Date of an answer. */
  void note(String date) {
    if (!date.equals(lastDate)) {
      long least = millis(date) - dateLead;
      if (least > now()) set(least);
      lastDate = date;
    }
    isSet = true;
  }

  /** Takes the time and the header Date of a node's refusal. */
  void correct(long clusterTime, String date) {
    long lead = millis(date) - clusterTime;
    if (lead > 0) dateLead = Math.max(dateLead, lead + 1_000); // The header omits the fraction of its second.
    set(clusterTime);
  }

  /** Forgets the lead of a proxy after a key was too old, because the proxy may have been corrected. */
  void trustDates() {
    dateLead = 0;
    lastDate = "";
  }

  /** The wall clock can jump back, and the monotonic clock stops while the machine sleeps. */
  private long now() {
    Offsets known = offsets;
    return Math.max(System.currentTimeMillis() + known.wall, Transport.now() + known.monotonic);
  }

  private void set(long now) { offsets = new Offsets(now - System.currentTimeMillis(), now - Transport.now()); }

  /** Returns 0 for a missing or unreadable header. */
  private static long millis(String date) {
    try {
      return DateTimeFormatter.RFC_1123_DATE_TIME.parse(date, Instant::from).toEpochMilli();
    } catch (DateTimeParseException unreadable) {
      return 0;
    }
  }
}
