package load;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import tenon.Bytes;
import tenon.Item;
import tenon.Keyspace;
import tenon.Range;
import tenon.Tenon;
import tenon.Tuple;

/** The workloads with Tenon's library. */
final class TenonCalls implements Calls {
  /** The request of a business key, and the value of both entries, as in {@code tenon bench}. */
  record Entry(String id, String payer, String payee, long cents, String text) {}

  private static final HexFormat HEX = HexFormat.of();

  private final Keyspace keys;

  private TenonCalls(Keyspace keys) { this.keys = keys; }

  /** Returns a source of calls, which share one client for a list of URLs. TENON_TOKEN has the token. */
  static Callable<Calls> driver(String address) {
    var client = new Tenon(List.of(address.split(",")), System.getenv("TENON_TOKEN"));
    return () -> new TenonCalls(client.keyspace("default"));
  }

  @Override
  public String get(String key) { return keys.get(key).map(Item::text).orElse(null); }

  @Override
  public void put(Share.Row row) { keys.put(row.key(), row.value()); }

  @Override
  public List<Share.Row> scan(String first) {
    var found = new ArrayList<Share.Row>(SCAN_LIMIT);
    for (Item item : keys.scan(new Range(Bytes.of(first), null), SCAN_LIMIT, false)) {
      found.add(new Share.Row(new String(item.key().toArray(), StandardCharsets.UTF_8), item.text()));
    }
    return found;
  }

  @Override
  public void move(Share.Accounts accounts) {
    Bytes payer = balance(HEX.toHexDigits(accounts.payer()));
    Bytes payee = balance(HEX.toHexDigits(accounts.payee()));
    keys.transaction(tx -> {
      List<Optional<Item>> items = tx.getMany(List.of(payer, payee));
      tx.put(payer, plus(items.get(0), -1));
      tx.put(payee, plus(items.get(1), 1));
      return null;
    });
  }

  @Override
  public void pay(Share.Payment payment) {
    String id = HEX.toHexDigits(payment.id().getMostSignificantBits())
        + HEX.toHexDigits(payment.id().getLeastSignificantBits());
    String payer = HEX.toHexDigits(payment.accounts().payer());
    String payee = HEX.toHexDigits(payment.accounts().payee());
    var entry = new Entry(id, payer, payee, payment.cents(), payment.text());
    keys.once(Tuple.pack("transfer", id), entry, null, tx -> {
      Bytes value = Bytes.json(entry);
      tx.adjust(balance(payer), -entry.cents(), 0, Long.MAX_VALUE);
      tx.adjust(balance(payee), entry.cents(), Long.MIN_VALUE, Long.MAX_VALUE);
      tx.append(Tuple.pack("entry", payer), value);
      tx.append(Tuple.pack("entry", payee), value);
      return null;
    });
  }

  private static Bytes balance(String account) { return Tuple.pack("balance", account); }

  private static Bytes plus(Optional<Item> balance, long cents) {
    return Bytes.of(Long.toString(Long.parseLong(balance.orElseThrow().text()) + cents));
  }
}
