package load;

import java.util.Base64;
import java.util.List;
import java.util.SplittableRandom;
import java.util.UUID;

/** The keys and accounts of one worker. No other worker uses them, so calls never conflict. */
final class Share {
  record Row(String key, String value) {}

  record Accounts(long payer, long payee) {}

  record Payment(UUID id, Accounts accounts, long cents, String text) {}

  private static final int CENTS_MAX = 100;

  private final Plan plan;
  private final int count;
  private final int first;
  private final SplittableRandom random = new SplittableRandom(UUID.randomUUID().getLeastSignificantBits());

  Share(Plan plan, int number, int workers) {
    this.plan = plan;
    count = plan.keys().size() / workers;
    first = number * count;
  }

  /** Ends the load if a check has failed. */
  static void require(boolean holds, String fault) {
    if (!holds) throw new IllegalStateException(fault);
  }

  /** Draws a key. */
  String key() { return plan.keys().get(first + random.nextInt(count)); }

  /** Draws a value. */
  String text() {
    var bytes = new byte[plan.valueBytes()];
    random.nextBytes(bytes);
    return Base64.getEncoder().encodeToString(bytes).substring(0, bytes.length);
  }

  /** Draws two different accounts. */
  Accounts accounts() {
    int one = random.nextInt(count);
    int other = (one + random.nextInt(1, count)) % count;
    return new Accounts(first + one, first + other);
  }

  /** Draws a payment with a new ID. */
  Payment payment() {
    var id = new UUID(random.nextLong(), random.nextLong());
    return new Payment(id, accounts(), 1 + random.nextInt(CENTS_MAX), text());
  }

  /** Checks the answer of a get. */
  void checkValue(String value) { require(value != null && value.length() == plan.valueBytes(), "a value is wrong"); }

  /** Checks the answer of a scan. Only the end of all keys may shorten it. */
  void checkRows(String firstKey, List<Row> rows) {
    require(!rows.isEmpty() && rows.get(0).key().equals(firstKey), "a scan lacks its first key");
    Row last = rows.get(rows.size() - 1);
    require(rows.size() == Calls.SCAN_LIMIT || last.key().equals(plan.lastKey()), "a scan is short");
    checkValue(last.value());
  }
}
