package tenon;

import static org.junit.jupiter.api.Assertions.*;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.logging.Logger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import tenon.TenonException.Kind;

/** The usual mistakes of a new user write nothing, and their errors name the remedy. */
final class MistakesTest extends SharedNode {
  private enum Tier { GOLD }

  private record Wallet(long id, int level, String owner, Tier tier) {}

  private record NewerWallet(long id, int level, long limit) {}

  private static final Wallet WALLET = new Wallet(7, 1, "alice", Tier.GOLD);

  private final Table<Wallet> wallets =
      Table.of(key.toString(), Wallet.class, "id").index("level").index("all", "owner", "tier");

  @Test void anIdOrASearchValueOfAnotherType() {
    insertWallet();
    assertRefused("id has the type Long", () -> keys.get(wallets, "7"));
    assertRefused("id has the type Long", () -> keys.transaction(tx -> {
      tx.delete(wallets, "7");
      return null;
    }));
    assertRefused("level has the type Integer", () -> wallets.where("level").is("1"));
    assertRefused("level has the type Integer", () -> wallets.where("level").from(true));
    assertRefused("owner has the type String", () -> wallets.where("all").is(7, Tier.GOLD));
    assertRefused("tier has the type Tier", () -> wallets.where("all").is("alice", "gold"));
    assertEquals(List.of(WALLET), keys.find(wallets.where("level").is(1L)).records());
    assertEquals(List.of(WALLET), keys.find(wallets.where("all").is("alice", "GOLD")).records());
    assertEquals(List.of(), keys.find(wallets.where("all").is(null, Tier.GOLD)).records());
    assertEquals(Optional.empty(), keys.get(Table.ofMaps(wallets.name(), "id"), "7"));
  }

  @Test void aMisspeltIndex() { assertRefused("its indexes: level, all", () -> wallets.where("levle")); }

  @Test void aNewFieldThatCannotBeNull() {
    insertWallet();
    var newer = Table.of(wallets.name(), NewerWallet.class, "id").index("level");
    for (Executable read : List.<Executable>of(() -> keys.get(newer, 7), () -> keys.find(newer.where("level")))) {
      String message = assertFails(Kind.MALFORMED_VALUE, read).getMessage();
      assertTrue(message.matches(".*record 7 of the table java/.*limit.*accept null.*"), message);
    }
  }

  @Test void aFunctionThatReturnsAFuture() {
    assertRefused("join the future", () -> keys.transaction(tx -> {
      tx.put(key, Bytes.of("1"));
      return keys.async().get(key).thenRun(() -> tx.insert(wallets, WALLET));
    }));
    assertEquals(Optional.empty(), keys.get(key));
  }

  @Test void aCallAfterEachEndOfTheFunction() {
    List<Transaction> kept = new ArrayList<>();
    keys.transaction(kept::add);
    keys.once(key, 1, null, kept::add);
    for (Throwable end : List.of(new Exception(), new InterruptedException(), new Error(), Kind.DENIED.error(""))) {
      assertSame(end, assertThrows(Throwable.class, () -> keys.transaction(tx -> {
        kept.add(tx);
        if (end instanceof Error error) throw error;
        throw (Exception) end;
      })));
    }
    List<String> logged = new ArrayList<>();
    Logger log = Logger.getLogger("tenon");
    log.setFilter(record -> !logged.add(record.getMessage()));
    for (Transaction tx : kept) {
      for (Executable call : List.<Executable>of(() -> tx.put("a", "1"), () -> tx.get("a"), () -> tx.append(key, key),
          () -> tx.insert(wallets, WALLET), () -> tx.enqueue(MessageQueue.of("late", Long.class), 1L, Duration.ZERO))) {
        assertTrue(assertFails(Kind.INVALID, call).getMessage().contains("transaction is over"));
      }
    }
    log.setFilter(null);
    // A failed function has committed nothing, so its late calls lose nothing.
    assertEquals(2 * 5, logged.size());
  }

  @Test void aFunctionThatReturnsWhileAnotherThreadReads() throws Exception {
    try (var node = new FakeNode(1); var faked = new Tenon(List.of(node.url()), "token")) {
      node.hold();
      Thread caller = Thread.currentThread();
      List<CompletableFuture<?>> forgotten = new ArrayList<>();
      assertRefused("join the future or thread", () -> faked.keyspace("default").transaction(tx -> {
        tx.put("payer", "0");
        forgotten.add(CompletableFuture.runAsync(() -> tx.put("payee", tx.get("payee").orElseThrow().text() + "1")));
        FakeNode.Asked read = node.held.take();
        node.behaviour = further -> {
          if (further.kind() == read.kind()) further.answer("0");
          else further.refuse(403, "denied"); // A commit ends with another error than the expected one.
        };
        return CompletableFuture.runAsync(() -> {
          await(() -> caller.getState() == Thread.State.WAITING);
          read.answer("0");
        }).isDone();
      }));
      failure(Kind.INVALID, forgotten.get(0));
    }
  }

  @Test void joinedFuturesAreComplete() {
    keys.transaction(tx -> CompletableFuture.runAsync(() -> tx.insert(wallets, WALLET)).join());
    assertEquals(Optional.of(WALLET), keys.get(wallets, 7));
  }

  @Test void noToken() { assertRefused("token create", () -> new Tenon(List.of(System.getenv("NODE_URL")), null)); }

  @Test void thePortOfTheNodesOwnProtocol() {
    try (var misled = new Tenon(List.of(System.getenv("NODE_OWN_URL")), "token")) {
      Keyspace unreachable = misled.keyspace("default").withTimeout(Duration.ofSeconds(3));
      String message = assertFails(Kind.UNAVAILABLE, () -> unreachable.get(key)).getMessage();
      assertTrue(message.contains("HTTP port"), message);
    }
  }

  private void insertWallet() {
    keys.transaction(tx -> {
      tx.insert(wallets, WALLET);
      return null;
    });
  }

  private static void assertRefused(String advice, Executable call) {
    String message = assertThrows(IllegalArgumentException.class, call).getMessage();
    assertTrue(message.contains(advice), message);
  }
}
