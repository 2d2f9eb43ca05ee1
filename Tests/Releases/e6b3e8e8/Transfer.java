import java.util.List;
import tenon.*;

public class Transfer {
  public static void main(String[] arguments) {
    var nodes = List.of("http://127.0.0.1:7601", "http://127.0.0.1:7602", "http://127.0.0.1:7603");
    try (var tenon = new Tenon(nodes, System.getenv("TENON_TOKEN"))) {
      Keyspace accounts = tenon.keyspace("default");
      accounts.put("alice", "100");
      accounts.put("bob", "20");
      boolean isDone = accounts.transaction(tx -> move(tx, 30));
      System.out.println(isDone ? "transferred" : "not enough money");
      for (Item account : accounts.scan(new Range(Bytes.of("alice"), Bytes.of("c")))) {
        System.out.println(account.key() + " " + account.text());
      }
    }
  }

  static boolean move(Transaction tx, long amount) {
    long balance = Long.parseLong(tx.get("alice").map(Item::text).orElse("0"));
    if (balance < amount) return false;
    tx.put("alice", Long.toString(balance - amount));
    tx.add(Bytes.of("bob"), amount);
    return true;
  }
}
