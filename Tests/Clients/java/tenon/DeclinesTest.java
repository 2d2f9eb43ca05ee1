package tenon;

import static org.junit.jupiter.api.Assertions.*;

import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import tenon.TenonException.Kind;

/** Failed additions, and the business keys that remember them. */
final class DeclinesTest extends SharedNode {
  private final Bytes balance = Tuple.pack("balance", key.toString(), -1);
  private final Keyspace keeping = keys.keepingDeclines();

  @Test void aKeptDeclineStaysForEachCallerAfterTheMoneyHasArrived() {
    var first = failure(Kind.CONDITION_FAILED, keys.async().keepingDeclines().once(key, 10, null, this::pay));
    keys.add(balance, 10);
    var again = assertFails(Kind.CONDITION_FAILED, () -> keys.once(key, 10, null, this::pay));
    assertEquals(Optional.of(balance), first.failedKey());
    assertEquals(Optional.of(balance), again.failedKey());
    var reuse = assertFails(Kind.KEY_REUSED, () -> keeping.once(key, 11, null, this::pay));
    assertEquals(Optional.of(key), reuse.failedKey());
    assertEquals("10", keys.get(balance).get().text());
  }

  @Test void theFirstOfTwoFailedBoundsIsNamed() {
    Bytes limit = balance.followedBy(0);
    var error = assertFails(Kind.CONDITION_FAILED, () -> keys.transaction(tx -> {
      tx.adjust(balance, 1, 0, Long.MAX_VALUE);
      tx.adjust(limit, -10, 0, Long.MAX_VALUE);
      return pay(tx);
    }));
    assertEquals(Optional.of(limit), error.failedKey());
  }

  @Test void anErrorOfTheFunctionIsNoDecline() {
    assertFails(Kind.CONDITION_FAILED, () -> keeping.once(key, 10, null, tx -> keys.transaction(this::pay)));
    assertEquals(Optional.empty(), keys.get(key));
  }

  @Test void aFractionIsMalformedBeforeAFailedBoundAndIsNotRemembered() {
    Bytes fraction = balance.followedBy(0);
    keys.put(fraction, Bytes.of("100.50"));
    var inTransaction = assertFails(Kind.MALFORMED_VALUE, () -> keeping.once(key, 10, null, tx -> {
      tx.adjust(fraction, 10, 0, Long.MAX_VALUE);
      return pay(tx);
    }));
    for (var error : List.of(inTransaction, assertFails(Kind.MALFORMED_VALUE, () -> keys.add(fraction, 1)))) {
      assertEquals(Optional.empty(), error.failedKey());
      assertTrue(error.getMessage().matches(".*\\[balance, .*whole minor units.*"), error.getMessage());
    }
    assertEquals(Optional.empty(), keys.get(key));
  }

  private String pay(Transaction tx) {
    tx.adjust(balance, -10, 0, Long.MAX_VALUE);
    return "paid";
  }
}
