package load;

import java.util.Collections;
import java.util.HexFormat;
import java.util.List;
import java.util.Locale;
import java.util.stream.LongStream;

/** The workload, the size of its values, and all its keys. */
record Plan(Workload workload, int valueBytes, List<String> keys, String lastKey) {
  enum Workload { GET, PUT, SCAN, CLOSURE, PAYMENT }

  static Plan of(String workload, int valueBytes, int keyCount) {
    List<String> keys = LongStream.range(0, keyCount)
        .map(Plan::permuted)
        .mapToObj(HexFormat.of()::toHexDigits)
        .toList();
    return new Plan(Workload.valueOf(workload.toUpperCase(Locale.ROOT)), valueBytes, keys, Collections.max(keys));
  }

  /** The finaliser of SplitMix64, from which {@code tenon bench} makes its keys. */
  private static long permuted(long place) {
    long word = (place ^ (place >>> 30)) * 0xBF58476D1CE4E5B9L;
    word = (word ^ (word >>> 27)) * 0x94D049BB133111EBL;
    return word ^ (word >>> 31);
  }
}
