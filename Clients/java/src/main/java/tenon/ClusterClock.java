package tenon;

import java.time.Instant;
import java.time.format.DateTimeFormatter;
import java.time.format.DateTimeParseException;
import java.util.UUID;
import java.util.regex.Pattern;

/**
 * An estimate of the cluster's time, which each idempotency key contains (Rule S3). Times are milliseconds.
 *
 * <p>A node refuses a key that is ahead before the write runs. A key that is behind gets SESSION_EXPIRED, which leaves
 * the outcome unknown. So the estimate goes back only if it is ahead for certain. A race between threads costs at most
 * a refused attempt.
 */
final class ClusterClock {
  /** The cluster's time in an answer, or 0, and its header Date, which can be empty. */
  record Times(long agreed, String date) {
    /** Takes the headers Tenon-Time and Date. */
    Times(String seconds, String date) {
      this(SECONDS.matcher(seconds).matches() ? Long.parseLong(seconds) * 1_000 : 0, date);
    }
  }

  private record Offsets(long wall, long monotonic) {}

  /** The header Tenon-Time omits the fraction of its second, and can be 0.2 s old. */
  private static final long HEADER_LAG_MAX = 1_200;
  private static final Pattern SECONDS = Pattern.compile("\\d{1,11}");

  private volatile Offsets offsets;
  /** Older nodes send only Date, which a proxy can replace. */
  private volatile boolean needsDate = true;
  private volatile boolean isSet, hasMadeKey;
  private volatile long firstKeyTime;

  ClusterClock() { set(System.currentTimeMillis()); }

  /** Whether a node has refused a write because of the time in its key. Other refusals have the same status. */
  static boolean refusesKeyAsAhead(Json answer) {
    return "notApplied".equals(answer.text("outcome"))
        && String.valueOf(answer.text("message")).contains("Idempotency-Key is ahead");
  }

  static long timeOf(UUID key) { return key.getMostSignificantBits() >>> 16; }

  /** Whether an answer has had the chance to correct the clock of this machine. */
  boolean isSet() { return isSet; }

  /** Returns the estimate. The wall clock can jump back, and the monotonic clock stops while the machine sleeps. */
  long now() {
    Offsets known = offsets;
    return Math.max(System.currentTimeMillis() + known.wall, Transport.now() + known.monotonic);
  }

  /** Returns a UUID of version 7. Source: RFC 9562, section 5.7. */
  UUID newKey() {
    if (!hasMadeKey) hasMadeKey = true;
    UUID random = UUID.randomUUID();
    return new UUID(now() << 16 | 0x7000 | random.getMostSignificantBits() & 0xFFF, random.getLeastSignificantBits());
  }

  /** Whether the client has begun a write. */
  boolean hasMadeKey() { return hasMadeKey; }

  /** Takes the first time that a promoted cluster shows. It refuses keys from before its promotion (Rule B10). */
  void beginTerm(long agreed) {
    if (agreed > now()) set(agreed);
    firstKeyTime = agreed / 1_000 * 1_000 + 1_000; // The promotion can lie in the omitted fraction of the second.
  }

  /** Returns the wait after which a new key is younger than the last promotion; not positive for none. */
  long timeUntilKeys() { return firstKeyTime - now(); }

  /** Takes the times of an answer. {@code askedAt} is the estimate before its request, because answers can be late. */
  void note(int status, Times times, long askedAt) {
    long shown = status == 503 ? 0 : read(times); // A starting node does not know the cluster's time.
    boolean wasAhead = shown != 0 && !needsDate && askedAt > shown + HEADER_LAG_MAX;
    if (wasAhead || shown > now()) set(shown);
    if (status < 500 && !isSet) isSet = true; // A higher status can come from a proxy that reaches no node.
  }

  /** Takes the times of an answer that refuses a key as ahead. Without a time, it undoes a wall clock's jump. */
  void setBack(Times times) {
    long shown = read(times);
    set(shown != 0 ? shown : Transport.now() + offsets.monotonic);
  }

  /** Returns the time that counts, or 0 for none. The first Tenon-Time ends the use of Date. */
  private long read(Times times) {
    if (times.agreed == 0) return needsDate && !times.date.isEmpty() ? millis(times.date) : 0;
    if (needsDate) needsDate = false;
    return times.agreed;
  }

  private void set(long now) { offsets = new Offsets(now - System.currentTimeMillis(), now - Transport.now()); }

  /** Returns 0 for an unreadable header. */
  private static long millis(String date) {
    try {
      return DateTimeFormatter.RFC_1123_DATE_TIME.parse(date, Instant::from).toEpochMilli();
    } catch (DateTimeParseException unreadable) {
      return 0;
    }
  }
}
