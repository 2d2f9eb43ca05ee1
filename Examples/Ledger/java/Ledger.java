import java.time.Duration;
import java.time.Instant;
import java.util.*;
import java.util.function.Consumer;
import tenon.*;

/**
 * The books of a small bank. Any number of processes can keep the same books, also in Swift and Python.
 *
 * <pre>
 * export TENON_URLS=http://127.0.0.1:7601
 * token=$(tenon access token create shop)
 * TENON_TOKEN=$token java -cp "$(Clients/java/build)" Examples/Ledger/java/Ledger.java open a1 alice DE01 5000
 * </pre>
 */
public final class Ledger {
  /** {@code overdraft} is the amount in cents by which the balance may fall below zero. */
  record Account(String id, String customer, String iban, long overdraft) {}

  /** {@code id} is the caller's name for the transfer. A repetition has the same name. */
  record Transfer(String id, String payer, String payee, long cents) {}

  /** Money that has left the payer's balance, and waits for its capture. */
  record Hold(Transfer transfer, Instant expiresAt) {}

  /** A line of a statement. The cents are negative for the payer. */
  record Entry(String transfer, String counterparty, long cents) {}

  /** An answer of the bank that a repetition does not change. */
  static final class Refusal extends RuntimeException {
    private static final long serialVersionUID = 1;

    Refusal(String reason) { super(reason); }

    Refusal(String reason, String id) { super(reason + "(\"" + id + "\")"); }
  }

  static final Table<Account> ACCOUNTS = Table.of("account", Account.class, "id").unique("iban").index("customer");
  /** The transfers of which other systems must hear. */
  static final MessageQueue<Transfer> OUTBOX = MessageQueue.of("outbox", Transfer.class);
  /** The transfers whose money is set aside. */
  static final Table<Hold> HOLDS = Table.of("hold", Hold.class, "transfer.id").index("expiresAt");
  /** The IDs of holds. Each is due when its hold expires. */
  static final MessageQueue<String> EXPIRIES = MessageQueue.of("expiry", String.class);

  private final Keyspace keys;

  Ledger(Keyspace keys) { this.keys = keys; }

  /** Balances have keys of their own, so that transfers adjust them without reading them. */
  static Bytes balanceKey(String account) { return Tuple.pack("balance", account); }

  static Bytes heldKey(String account) { return Tuple.pack("balance", account, "held"); }

  /** Opens an account. Fails as NOT_UNIQUE if its ID or its IBAN is in use. */
  void open(Account account) {
    once(keys, Tuple.pack("opening", account.id()), account, tx -> tx.insert(ACCOUNTS, account));
  }

  /** Moves money exactly once. After an error that is no {@link Refusal}, call again. */
  void transfer(Transfer transfer) {
    debit(transfer, Tuple.pack("transfer", transfer.id()), tx -> credit(transfer, tx));
  }

  /** Sets the money of a transfer aside, for {@code seconds} or until its capture. */
  void hold(Transfer transfer, long seconds) {
    var hold = new Hold(transfer, Instant.now().plusSeconds(seconds));
    debit(transfer, Tuple.pack("holding", transfer.id()), tx -> {
      adjust(tx, heldKey(transfer.payer()), transfer.cents());
      tx.insert(HOLDS, hold);
      tx.enqueue(EXPIRIES, transfer.id(), hold.expiresAt());
    });
  }

  /** Pays the money of a hold to its payee. */
  void capture(String id) {
    once(keys, Tuple.pack("capture", id), id,
        tx -> credit(endHold(id, tx).orElseThrow(() -> new Refusal("unknownHold", id)), tx));
  }

  /** Returns the money of expired holds exactly once, until the consumer is closed. */
  QueueConsumer expireHolds() {
    return keys.consume(EXPIRIES, 4, Duration.ofSeconds(30), job -> keys.transaction(tx -> {
      tx.finish(job);
      endHold(job.message(), tx).ifPresent(transfer -> adjust(tx, balanceKey(transfer.payer()), transfer.cents()));
      return null;
    }));
  }

  /** Returns the holds that expire within {@code seconds}, the earliest first. */
  List<Hold> holdsExpiringWithin(long seconds) {
    return keys.find(HOLDS.where("expiresAt").to(Instant.now().plusSeconds(seconds))).records();
  }

  /** Returns a page of an account's statement, the newest entry first. The cursor is null for the first page. */
  Page statement(String account, String cursor) { return keys.page(Range.tuple("entry", account), 20, cursor, true); }

  /** Returns the balance of each account of a customer, all at one instant. */
  SortedMap<String, Long> balances(String customer) {
    return keys.transaction(tx -> {
      List<String> ids = tx.find(ACCOUNTS.where("customer").is(customer)).records().stream().map(Account::id).toList();
      Iterator<Optional<Item>> values = tx.getMany(ids.stream().map(Ledger::balanceKey).toList()).iterator();
      SortedMap<String, Long> balances = new TreeMap<>();
      for (String id : ids) balances.put(id, values.next().map(item -> item.decoded(Long.class)).orElse(0L));
      return balances;
    });
  }

  /** Returns the sum of all balances, which must be zero. */
  long audit() {
    Range balances = Range.tuple("balance");
    return keys.snapshot(balances).scan(balances).stream().mapToLong(item -> item.decoded(Long.class)).sum();
  }

  /** Reports each transfer at least once, until the consumer is closed. */
  QueueConsumer publish(Consumer<Transfer> send) { return keys.consume(OUTBOX, job -> send.accept(job.message())); }

  /**
   * Takes the money from the payer, and runs {@code rest} in the same transaction. A transfer that was declined stays
   * declined, even if the payer gets money later.
   */
  private void debit(Transfer transfer, Bytes key, Consumer<Transaction> rest) {
    if (transfer.cents() <= 0 || transfer.payer().equals(transfer.payee())) throw new Refusal("invalidTransfer");
    Bytes balance = balanceKey(transfer.payer());
    try {
      once(keys.keepingDeclines(), key, transfer, tx -> {
        tx.getMany(List.of(ACCOUNTS.key(transfer.payer()), ACCOUNTS.key(transfer.payee()))); // One request reads both.
        Account payer = account(transfer.payer(), tx);
        account(transfer.payee(), tx);
        tx.adjust(balance, -transfer.cents(), -payer.overdraft(), Long.MAX_VALUE);
        rest.accept(tx);
      });
    } catch (TenonException error) {
      boolean isBound = error.kind() == TenonException.Kind.CONDITION_FAILED;
      throw isBound && error.failedKey().equals(Optional.of(balance)) ? new Refusal("notEnoughMoney") : error;
    }
  }

  /** Gives the money to the payee, and records the transfer. */
  private static void credit(Transfer transfer, Transaction tx) {
    adjust(tx, balanceKey(transfer.payee()), transfer.cents());
    tx.append(Tuple.pack("entry", transfer.payer()), new Entry(transfer.id(), transfer.payee(), -transfer.cents()));
    tx.append(Tuple.pack("entry", transfer.payee()), new Entry(transfer.id(), transfer.payer(), transfer.cents()));
    tx.enqueue(OUTBOX, transfer);
  }

  /** Removes a hold, and returns its transfer; empty if the hold was never made, is captured, or has expired. */
  private static Optional<Transfer> endHold(String id, Transaction tx) {
    Optional<Transfer> held = tx.get(HOLDS, id).map(Hold::transfer);
    held.ifPresent(transfer -> {
      tx.delete(HOLDS, id);
      adjust(tx, heldKey(transfer.payer()), -transfer.cents());
    });
    return held;
  }

  private static Account account(String id, Transaction tx) {
    return tx.get(ACCOUNTS, id).orElseThrow(() -> new Refusal("unknownAccount", id));
  }

  private static void adjust(Transaction tx, Bytes key, long cents) {
    tx.adjust(key, cents, Long.MIN_VALUE, Long.MAX_VALUE);
  }

  private static void once(Keyspace keys, Bytes key, Object request, Consumer<Transaction> work) {
    keys.once(key, request, null, tx -> {
      work.accept(tx);
      return Map.of();
    });
  }

  public static void main(String[] words) throws InterruptedException { System.exit(LedgerCommands.run(words)); }
}

/** The ledger on the command line. */
final class LedgerCommands {
  private static final String USAGE = """
      usage: Ledger open ACCOUNT CUSTOMER IBAN [OVERDRAFT]
             Ledger transfer ID PAYER PAYEE CENTS
             Ledger hold ID PAYER PAYEE CENTS SECONDS
             Ledger capture ID
             Ledger holds SECONDS
             Ledger expire
             Ledger statement ACCOUNT [CURSOR]
             Ledger balances CUSTOMER
             Ledger audit
             Ledger publish""";

  private static final class WrongArguments extends RuntimeException {
    private static final long serialVersionUID = 1;
  }

  private LedgerCommands() {}

  /** Runs a command, and returns the exit status. */
  static int run(String[] words) throws InterruptedException {
    List<String> urls = List.of(System.getenv().getOrDefault("TENON_URLS", "http://127.0.0.1:7601").split(","));
    try (var tenon = new Tenon(urls, System.getenv().getOrDefault("TENON_TOKEN", ""))) {
      // After a signal, a consumer gives its jobs back.
      Runtime.getRuntime().addShutdownHook(new Thread(tenon::close));
      run(words, new Ledger(tenon.keyspace("default")));
      return 0;
    } catch (WrongArguments wrong) {
      System.err.println(USAGE);
      return 2;
    } catch (Ledger.Refusal | TenonException error) {
      System.err.println(error.getMessage());
      return 1;
    }
  }

  private static void run(String[] words, Ledger ledger) throws InterruptedException {
    switch (words.length == 0 ? "" : words[0] + "/" + (words.length - 1)) {
      case "open/3" -> ledger.open(new Ledger.Account(words[1], words[2], words[3], 0));
      case "open/4" -> ledger.open(new Ledger.Account(words[1], words[2], words[3], number(words[4])));
      case "transfer/4" -> ledger.transfer(transfer(words));
      case "hold/5" -> ledger.hold(transfer(words), number(words[5]));
      case "capture/1" -> ledger.capture(words[1]);
      case "holds/1" -> ledger.holdsExpiringWithin(number(words[1])).forEach(hold -> print(hold.transfer()));
      case "expire/0" -> ledger.expireHolds().await();
      case "statement/1" -> print(ledger.statement(words[1], null));
      case "statement/2" -> print(ledger.statement(words[1], cursor(words[2])));
      case "balances/1" -> ledger.balances(words[1]).forEach((id, cents) -> System.out.println(id + " " + cents));
      case "audit/0" -> System.out.println(ledger.audit());
      case "publish/0" -> ledger.publish(LedgerCommands::announce).await();
      default -> throw new WrongArguments();
    }
  }

  private static void print(Ledger.Transfer held) {
    System.out.println(held.id() + " " + held.payer() + " " + held.cents());
  }

  private static void print(Page statement) {
    for (Item item : statement.items()) {
      Ledger.Entry entry = item.decoded(Ledger.Entry.class);
      System.out.println(entry.transfer() + " " + entry.counterparty() + " " + entry.cents());
    }
    if (statement.next() != null) System.out.println("more: " + statement.next());
  }

  private static void announce(Ledger.Transfer paid) {
    System.out.println(paid.id() + ": " + paid.cents() + " from " + paid.payer() + " to " + paid.payee());
    if (System.out.checkError()) throw new IllegalStateException("the output is closed");
  }

  private static Ledger.Transfer transfer(String[] words) {
    return new Ledger.Transfer(words[1], words[2], words[3], number(words[4]));
  }

  private static String cursor(String word) {
    if (!word.matches("[\\w-]+")) throw new WrongArguments();
    return word;
  }

  private static long number(String word) {
    try {
      long number = Long.parseLong(word);
      if (number < 0) throw new WrongArguments();
      return number;
    } catch (NumberFormatException malformed) {
      throw new WrongArguments();
    }
  }
}
