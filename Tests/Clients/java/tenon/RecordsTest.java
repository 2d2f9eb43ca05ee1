package tenon;

import static org.junit.jupiter.api.Assertions.*;

import java.math.BigDecimal;
import java.util.*;
import org.junit.jupiter.api.Test;
import tenon.TenonException.Kind;

/** Records as values, and as the requests and results of business keys. */
final class RecordsTest extends SharedNode {
  private enum Side {
    DEBIT;

    @Override public String toString() { return "debit"; }
  }

  private record Money(BigDecimal amount, String note) {
    Money(String amount) { this(new BigDecimal(amount), null); }
  }

  private record Paid(long id, String state) {}

  @Test void recordsAreWrittenAndReadAlsoInTransactions() {
    keys.put(key, new Money("0.10"));
    Bytes entries = Tuple.pack(key.toString());
    keys.transaction(tx -> {
      BigDecimal sum = tx.get(key, Money.class).orElseThrow().amount().add(new BigDecimal("0.20"));
      tx.put(key.toString(), new Money(sum, null));
      tx.append(entries, new Money("0.20"));
      return null;
    });
    assertEquals(Optional.of(new Money("0.30")), keys.get(key.toString(), Money.class));
    assertEquals(new Money("0.20"), keys.scan(Range.prefix(entries)).get(0).decoded(Money.class));
  }

  @Test void anEqualRequestGetsTheFirstResult() {
    var first = new Money("1.10");
    assertEquals(first, keys.once(key, new Money("30.50"), null, Money.class, tx -> first));
    assertEquals(first, keys.once(key, new Money("30.5"), null, Money.class, tx -> fail()));
    var asMap = Map.of("amount", new BigDecimal("30.500"));
    assertEquals(Map.of("amount", first.amount()), keys.once(key, asMap, null, tx -> fail()));
    assertFails(Kind.KEY_REUSED, () -> keys.once(key, new Money("30.51"), null, Money.class, tx -> fail()));
  }

  @Test void aResultThatCannotBeReadIsNotCommitted() {
    record Unreadable(Number amount) {}
    assertFails(Kind.MALFORMED_VALUE, () -> keys.once(key, 1, null, Unreadable.class, tx -> new Unreadable(1)));
    assertEquals(Optional.empty(), keys.get(key));
  }

  @Test void aStoredNullIsNoAbsentValue() {
    keys.put(key, Bytes.of("null"));
    assertFails(Kind.MALFORMED_VALUE, () -> keys.get(key, Money.class));
    failure(Kind.MALFORMED_VALUE, keys.async().get(key, Money.class));
    assertNull(keys.get(key).get().decoded(Money.class));
  }

  /** Swift stores an empty object for a closure without a result. */
  @Test void aCallWithoutAResultRepeatsThatOfSwift() {
    keys.once(key, 1, null, tx -> Map.of());
    assertNull(keys.once(key, 1, null, Void.class, tx -> fail()));
  }

  /** The library of the release e6b3e8e8 has written this receipt. */
  @Test void aReceiptOfTheFirstReleaseMatches() {
    String digest = "EvgGOxYgAlU3G6XuqbODHdVTXe3uf2iAy9ZJ1+mIDU8=";
    keys.put(key, Bytes.of("{\"request\":\"" + digest + "\",\"result\":{\"id\":7,\"state\":\"paid\\/1\"}}"));
    var ids = Map.of(UUID.fromString("e621e1f8-c36c-495a-93fc-0c247a3e6e5f"), 1);
    Object request = Arrays.asList("é/\"\n\u001f", -1, 1L << 62, true, null, Map.of(9, 1, 10, 2),
        Collections.singletonMap("none", null), ids, Map.of(Side.DEBIT, 1));
    assertEquals(Map.of("id", 7L, "state", "paid/1"), keys.once(key, request, null, tx -> fail()));
    assertEquals(new Paid(7, "paid/1"), keys.once(key, request, null, Paid.class, tx -> fail()));
  }
}
