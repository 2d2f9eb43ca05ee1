package tenon;

import java.util.*;

/** The keys from {@code from} up to {@code to}, which is not included. Null is the end of all keys. */
public record Range(Bytes from, Bytes to) {
  /** All keys. */
  public static final Range ALL = prefix("");

  /** Returns the keys that begin with this text. */
  public static Range prefix(String prefix) { return prefix(Bytes.of(prefix)); }

  /** Returns the keys that begin with these bytes. */
  public static Range prefix(Bytes prefix) {
    int length = prefix.array.length;
    while (length > 0 && prefix.array[length - 1] == -1) length--;
    if (length == 0) return new Range(prefix, null);
    byte[] end = Arrays.copyOf(prefix.array, length);
    end[length - 1]++;
    return new Range(prefix, new Bytes(end));
  }

  /** Returns the keys of {@link Tuple} that begin with these whole parts. */
  public static Range tuple(Object... parts) {
    Bytes prefix = Tuple.pack(parts);
    return new Range(prefix, prefix.followedBy(0xFF));
  }

  /** Returns the range of a single key. */
  public static Range only(Bytes key) { return new Range(key, key.followedBy(0)); }

  /** Whether the key lies in this range. */
  public boolean contains(Bytes key) { return from.compareTo(key) <= 0 && (to == null || key.compareTo(to) < 0); }

  boolean covers(Range other) {
    return from.compareTo(other.from) <= 0 && (to == null || other.to != null && other.to.compareTo(to) <= 0);
  }

  /** Returns the part that a scan has passed when it reaches {@code last}. */
  Range upTo(Bytes last, boolean reverse) {
    return reverse ? new Range(last, to) : new Range(from, last.followedBy(0));
  }

  /** Returns the keys that lie in both ranges; null for none. */
  Range overlap(Range other) {
    Bytes start = from.compareTo(other.from) >= 0 ? from : other.from;
    Bytes end = to == null || other.to != null && other.to.compareTo(to) < 0 ? other.to : to;
    return end == null || start.compareTo(end) < 0 ? new Range(start, end) : null;
  }

  static Range of(Json json) {
    if (json.bytes("prefix") != null) return prefix(json.bytes("prefix"));
    return new Range(Objects.requireNonNullElse(json.bytes("from"), ALL.from), json.bytes("to"));
  }

  Json json() { return new Json().with("from64", from).with("to64", to); }

  /** Returns the same keys as sorted ranges that neither touch nor overlap. */
  static List<Range> merged(List<Range> ranges) {
    List<Range> result = new ArrayList<>();
    for (Range next : ranges.stream().sorted(Comparator.comparing(Range::from)).toList()) {
      Range last = result.isEmpty() ? null : result.get(result.size() - 1);
      if (last == null || last.to != null && last.to.compareTo(next.from) < 0) result.add(next);
      else if (!last.covers(next)) result.set(result.size() - 1, new Range(last.from, next.to));
    }
    return result;
  }
}
