package tenon;

import static org.junit.jupiter.api.Assertions.*;

import java.math.BigDecimal;
import java.time.Instant;
import java.util.*;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import tenon.TenonException.Kind;

/** Tables, their indexes, and their place in transactions. */
final class TablesTest extends SharedNode {
  private record Account(long id, String customer, String iban) {}

  private record OldAccount(long id, String customer) {}

  private enum State { OPEN, PAID }

  private record Terms(Instant due, double rate) {}

  private record Invoice(UUID id, State state, Optional<Terms> terms, BigDecimal amount) {}

  private static final Account ALICE = new Account(1, "alice", "DE01"), BOB = new Account(2, "bob", "DE02");
  private static final Instant NOON = Instant.parse("2030-01-01T12:00:00Z");

  private final String name = key.toString();
  private final Table<Account> accounts = Table.of(name, Account.class, "id").unique("iban").index("customer");

  @Test void aRunSeesItsOwnChangesInIndexes() {
    var moved = new Account(2, "alice", "DE01");
    commit(tx -> tx.insertAll(accounts, List.of(ALICE, BOB)));
    commit(tx -> {
      tx.delete(accounts, 1);
      tx.put(accounts, moved);
      assertEquals(Optional.empty(), tx.get(accounts, 1));
      assertEquals(List.of(moved), tx.find(accounts.where("customer").is("alice")).records());
    });
    assertEquals(List.of(moved), keys.async().find(accounts.where("iban").is("DE01")).join().records());
    assertEquals(List.of(), keys.find(accounts.where("customer").is("bob")).records());
    assertEquals(Optional.of(moved), keys.async().get(accounts, 2).join());
    assertEquals(1, keys.scan(accounts.records()).size());
  }

  @Test void aDuplicateIsRefusedAndTheRunCanContinue() {
    commit(tx -> tx.insert(accounts, ALICE));
    var error = assertFails(Kind.NOT_UNIQUE, () -> commit(tx -> tx.insert(accounts, new Account(1, "bob", null))));
    assertEquals(Optional.of(accounts.key(1)), error.failedKey());
    commit(tx -> {
      assertFails(Kind.NOT_UNIQUE, () -> tx.putAll(accounts, List.of(BOB, new Account(3, "carol", "DE01"))));
      tx.insert(accounts, new Account(4, "dave", null));
    });
    assertEquals(List.of(1L, 4L), ids(keys.find(accounts.where("customer"))));
  }

  @Test void aRefusalFromOutdatedReadsLetsTheFunctionRunAgain() {
    commit(tx -> tx.insert(accounts, ALICE));
    var runs = new AtomicInteger();
    commit(tx -> {
      tx.get(accounts, 1);
      if (runs.incrementAndGet() == 1) commit(other -> other.delete(accounts, 1));
      tx.insert(accounts, new Account(1, "carol", "DE03"));
    });
    assertEquals("carol", keys.get(accounts, 1).get().customer());
  }

  @Test void threadsOfOneRunKeepAValueUnique() {
    commit(tx -> assertEquals(1, LongStream.range(0, 8).parallel().filter(id -> {
      try {
        tx.insert(accounts, new Account(id, "alice", "DE01"));
        return true;
      } catch (TenonException duplicate) {
        return false;
      }
    }).count()));
  }

  @Test void searchesHaveRangesPagesAndSnapshots() {
    List<Account> many = LongStream.range(0, 1_100).mapToObj(id -> new Account(id, "c" + id % 3, null)).toList();
    commit(tx -> tx.insertAll(accounts, many.subList(0, 600)));
    commit(tx -> tx.insertAll(accounts, many.subList(600, 1_100)));
    Snapshot before = keys.snapshot(accounts.keys());
    commit(tx -> tx.deleteAll(accounts, List.of(1, 4)));
    Search<Account> middle = accounts.where("customer").from("c1").to("c2").limit(2);
    assertEquals(List.of(7L, 10L), ids(keys.find(middle)));
    assertEquals(List.of(13L, 16L), ids(keys.find(middle.after(keys.find(middle).next()))));
    assertEquals(List.of(1_099L, 1_096L), ids(keys.transaction(tx -> tx.find(middle.reversed()))));
    assertEquals(List.of(1L, 4L), ids(before.find(middle)));
    assertEquals(1_098, keys.find(accounts.where("customer")).records().size());
    assertEquals(1_050, before.find(accounts.where("customer").limit(1_050)).records().size());
    assertFails(Kind.INVALID, () -> keys.snapshot(accounts.records()).find(middle));
  }

  @Test void theTypesOfFieldsFollowFromTheRecord() {
    var invoices = Table.of(name, Invoice.class, "id").index("due", "state", "terms.due").index("terms.rate");
    var early = new Invoice(UUID.randomUUID(), State.OPEN, Optional.of(new Terms(NOON.minusMillis(1), 10)), null);
    var late = new Invoice(UUID.randomUUID(), State.OPEN, Optional.of(new Terms(NOON, 9.5)), null);
    commit(tx -> tx.putAll(invoices, List.of(early, late)));
    assertEquals(Optional.of(late), keys.get(invoices, late.id()));
    assertEquals(List.of(early), keys.find(invoices.where("due").from(State.OPEN).to(State.OPEN, NOON)).records());
    assertEquals(List.of(late, early), keys.find(invoices.where("terms.rate").from(9.25)).records());
    assertThrows(IllegalArgumentException.class, () -> invoices.index("amount"));
    assertThrows(IllegalArgumentException.class, () -> invoices.index("terms.absent"));
    assertThrows(IllegalArgumentException.class, () -> invoices.where("due").is(State.OPEN));
  }

  @Test void mapsCanDeclareTheirTypes() {
    var events = Table.ofMaps(name, "at").withType("at", Instant.class);
    commit(tx -> tx.put(events, Map.of("at", NOON, "count", 1)));
    assertEquals(1L, keys.get(events, NOON).get().get("count"));
    assertEquals(Tuple.pack(name, 0, NOON.toEpochMilli()), keys.scan(events.records()).get(0).key());
  }

  @Test void anOlderProgramKeepsTheFieldsThatItLacks() {
    var older = Table.of(name, OldAccount.class, "id");
    commit(tx -> tx.insertAll(accounts, List.of(ALICE, BOB)));
    commit(tx -> {
      tx.get(older, 1);
      tx.put(older, new OldAccount(1, "read"));
      tx.putAll(older, List.of(new OldAccount(2, "first"), new OldAccount(2, "unread")));
    });
    var expected = List.of(new Account(1, "read", "DE01"), new Account(2, "unread", "DE02"));
    assertEquals(expected, keys.find(accounts.where("customer")).records());
    commit(tx -> tx.put(accounts, new Account(1, "read", null)));
    assertNull(keys.get(accounts, 1).get().iban());
  }

  @Test void anIndexIsBuiltAndDropped() {
    var plain = Table.of(name, Account.class, "id");
    var indexed = plain.index("customer");
    List<Account> many = LongStream.range(0, 1_200).mapToObj(id -> new Account(id, "c" + id, null)).toList();
    commit(tx -> tx.insertAll(plain, many));
    assertFails(Kind.INVALID, () -> keys.find(indexed.where("customer").is("c1199")));
    keys.async().buildIndexes(indexed).join();
    assertEquals(List.of(1_199L), ids(keys.find(indexed.where("customer").is("c1199"))));
    keys.dropIndex(indexed, "customer");
    assertEquals(List.of(), keys.scan(Range.tuple(name, 1)));
  }

  @Test void onlyAnAdditionToAKeyOfTheTableIsRefused() {
    commit(tx -> {
      tx.add(Tuple.pack(name + "s"), 1);
      tx.insert(accounts, ALICE);
    });
    var error = assertFails(Kind.INVALID, () -> commit(tx -> {
      tx.add(Tuple.pack(name, "count"), 1);
      tx.insert(accounts, BOB);
    }));
    assertEquals(Optional.of(Tuple.pack(name, "count")), error.failedKey());
  }

  private void commit(Consumer<Transaction> work) {
    keys.transaction(tx -> {
      work.accept(tx);
      return null;
    });
  }

  private static List<Long> ids(Found<Account> found) { return found.records().stream().map(Account::id).toList(); }
}
