import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.math.BigDecimal;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import tenon.Bytes;
import tenon.Keyspace;
import tenon.MessageQueue;
import tenon.Search;
import tenon.Table;
import tenon.Tenon;
import tenon.TenonException;
import tenon.TenonException.Kind;
import tenon.Tuple;

/**
 * Reads golden records with the Java library, for Tests/Golden/records. It makes the same checks as records.py.
 *
 * <pre>usage: GoldenRecords read | continued &lt; TOKEN</pre>
 */
final class GoldenRecords {
  record Request(String to, long amount) {}

  record Account(long id, String customer, String iban, Instant opened, BigDecimal balance) {}

  private static final Table<Account> ACCOUNTS = Table.of("account", Account.class, "id").unique("iban").index("customer");
  private static final Instant CLOSING = Instant.ofEpochMilli(1_700_000_000_125L);

  private final Keyspace keys;

  private GoldenRecords(Keyspace keys) { this.keys = keys; }

  public static void main(String[] arguments) throws IOException {
    String token = new String(System.in.readAllBytes(), UTF_8).strip();
    try (var tenon = new Tenon(List.of("http://127.0.0.1:7601"), token)) {
      var records = new GoldenRecords(tenon.keyspace("default").withTimeout(Duration.ofSeconds(60)));
      records.repeatBusinessKeys();
      records.readTable();
      if (arguments[0].equals("continued")) {
        records.search();
      } else {
        records.readQueue();
      }
    }
  }

  private void repeatBusinessKeys() {
    for (String writer : List.of("python", "swift")) {
      Bytes key = Tuple.pack("payment", writer);
      require(keys.once(key, new Request("zoë/1", 30), null, tx -> "paid again"), "paid by " + writer);
      requireRefusal(Kind.KEY_REUSED, () -> keys.once(key, new Request("zoë/1", 31), null, tx -> "paid again"));
    }
    Bytes closing = Tuple.pack("closing", CLOSING.toEpochMilli());
    require(keys.once(closing, List.of(CLOSING), null, tx -> "closed again"), Map.of());
  }

  private void readQueue() {
    var failed = keys.failedJobs(MessageQueue.of("outbox", String.class), 9);
    require(failed.stream().map(job -> job.json() + " " + job.reason()).toList(), List.of("\"failed\" refused"));
  }

  private void readTable() {
    var fifth = new Account(5, "c2", "DE5", Instant.ofEpochMilli(1_700_000_005_500L), new BigDecimal("9007199254740993.05"));
    require(keys.get(ACCOUNTS, 5), Optional.of(fifth));
    requireRefusal(Kind.INVALID, () -> keys.transaction(tx -> {
      tx.delete(ACCOUNTS, 5);
      return null;
    }));
  }

  private void search() {
    require(ids(ACCOUNTS.where("customer").is("c1")), List.of(4L, 7L, 10L));
    require(ids(ACCOUNTS.where("iban").from("DE1").to("DE4")), List.of(2L, 10L, 11L, 3L));
  }

  private List<Long> ids(Search<Account> search) {
    return keys.find(search).records().stream().map(Account::id).toList();
  }

  private static void require(Object found, Object expected) {
    if (!expected.equals(found)) throw new AssertionError("found " + found + ", but expected " + expected);
  }

  private static void requireRefusal(Kind kind, Runnable call) {
    try {
      call.run();
    } catch (TenonException error) {
      require(error.kind(), kind);
      return;
    }
    throw new AssertionError("a call has succeeded, but must fail as " + kind);
  }
}
