package tenon;

import java.math.BigDecimal;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.UUID;
import java.util.function.Function;

/** The table, the queue and the payment of the scenarios, for Driver.java. */
final class Bills {
  record Bill(long id, String state, Instant due, String iban, String note) {}

  /** The record of an older program, which knows fewer fields and no index. */
  record OlderBill(long id, String state) {}

  /** A request whose types each language encodes in its own way. */
  record Payment(UUID id, BigDecimal amount, Instant at, String note) {}

  static final Table<Bill> TABLE =
      Table.of("bill", Bill.class, "id").unique("iban").index("due").index("agenda", "state", "due");
  static final MessageQueue<String> OUTBOX =
      MessageQueue.of("outbox", String.class).withAttemptsMax(2).withRetryPause(Duration.ofMillis(1));
  private static final Table<OlderBill> OLDER_TABLE = Table.of("bill", OlderBill.class, "id");

  private Bills() {}

  /** Returns the request of {@code once}. */
  static Object request(Json command) {
    if (!command.has("amount")) return command.fields().get("request");
    var amount = new BigDecimal(command.text("amount"));
    return new Payment(UUID.fromString(command.text("id")), amount, instant(command, "at"), command.text("note"));
  }

  /** Runs {@code insert} or {@code store}. */
  static void store(Transaction tx, Json command) {
    Bytes record = Json.encoded(command.fields().get("record"));
    if (command.has("older")) {
      tx.put(OLDER_TABLE, record.decoded(OlderBill.class));
    } else if (command.text("op").equals("insert")) {
      tx.insert(TABLE, record.decoded(Bill.class));
    } else {
      tx.put(TABLE, record.decoded(Bill.class));
    }
  }

  /** Returns the IDs that a search finds in a scope. */
  static List<Long> find(Function<Search<Bill>, Found<Bill>> scope, Json command) {
    Search<Bill> index = TABLE.where(command.text("index"));
    Search<Bill> search = switch (command.text("index")) {
      case "iban" -> index.is(command.text("is"));
      case "due" -> range(index, command);
      default -> index.from(command.text("state")).to(command.text("state"), instant(command, "to"));
    };
    return scope.apply(search).records().stream().map(Bill::id).toList();
  }

  static void enqueue(Transaction tx, Json command) {
    String message = command.text("message");
    if (command.has("afterMs")) {
      tx.enqueue(OUTBOX, message, Duration.ofMillis(command.number("afterMs")));
    } else if (command.has("due")) {
      tx.enqueue(OUTBOX, message, instant(command, "due"));
    } else {
      tx.enqueue(OUTBOX, message);
    }
  }

  /** Returns the messages of the failed jobs. The command {@code retry} also gives them new attempts. */
  static List<String> failedJobs(Keyspace keys, Json command) {
    List<FailedJob> jobs = keys.failedJobs(OUTBOX, Integer.MAX_VALUE);
    if (command.text("op").equals("retry")) jobs.forEach(job -> keys.retry(OUTBOX, job));
    return jobs.stream().map(job -> job.json().decoded(String.class)).toList();
  }

  private static Search<Bill> range(Search<Bill> index, Json command) {
    Search<Bill> search = index;
    if (command.has("from")) search = search.from(instant(command, "from"));
    if (command.has("to")) search = search.to(instant(command, "to"));
    if (command.has("limit")) search = search.limit((int) command.number("limit"));
    return command.has("reverse") ? search.reversed() : search;
  }

  private static Instant instant(Json command, String name) { return Instant.parse(command.text(name)); }
}
