package tenon;

import static org.junit.jupiter.api.Assertions.*;
import static tenon.SharedNode.assertFails;

import java.math.BigDecimal;
import java.math.BigInteger;
import java.time.Instant;
import java.util.*;
import org.junit.jupiter.api.Test;
import tenon.TenonException.Kind;

/** Records and the other Java types as JSON. The texts have ' in the place of ". */
final class JsonTest {
  private enum Side {
    DEBIT;

    @Override public String toString() { return "debit"; }
  }

  private record Leg(Side side, BigDecimal amount) {}

  private record Payment(
      UUID id, Instant at, List<Leg> legs, Map<Integer, Leg> fees, Optional<String> note, String memo, int tries) {}

  private record Box<T>(T content, List<? extends T> more) {}

  private record Maps(Map<UUID, Long> ids, Map<Side, Box<Leg>> sides) {}

  private sealed interface Move {}

  private record Deposit(long amount) implements Move {}

  private record Moves(Move first, Map<String, List<? extends Move[]>> others) {}

  private record Keys(Map<BigInteger, Long> numbers, Map<Bytes, Long> bytes) {}

  private record Positive(long amount) {
    Positive {
      if (amount <= 0) throw new IllegalArgumentException("not positive");
    }
  }

  private static final UUID ID = UUID.fromString("e621e1f8-c36c-495a-93fc-0c247a3e6e5f");
  private static final Leg LEG = new Leg(Side.DEBIT, new BigDecimal("0.10"));

  @Test void aRecordIsTheSortedObjectOfItsFieldsWithAValue() {
    var fees = Map.of(9, LEG, 10, new Leg(null, null));
    var payment = new Payment(ID, Instant.EPOCH, List.of(LEG), fees, Optional.empty(), null, 2);
    assertRoundTrip(payment, "{'at':'1970-01-01T00:00:00.000Z','fees':{'10':{},'9':{'amount':0.10,'side':'DEBIT'}},"
        + "'id':'E621E1F8-C36C-495A-93FC-0C247A3E6E5F','legs':[{'amount':0.10,'side':'DEBIT'}],'tries':2}");
  }

  @Test void keysOfMapsAndTypeArgumentsComeBack() {
    String leg = "{'amount':0.10,'side':'DEBIT'}";
    assertRoundTrip(new Maps(Map.of(ID, 1L), Map.of(Side.DEBIT, new Box<>(LEG, List.of(LEG)))),
        "{'ids':{'" + ID + "':1},'sides':{'debit':{'content':" + leg + ",'more':[" + leg + "]}}}");
  }

  @Test void keysThatWouldComeBackAsOtherKeysAreRefused() {
    var keys = new Keys(Map.of(BigInteger.TEN.pow(19), 1L), Map.of(Bytes.of("é"), 2L));
    assertRoundTrip(keys, "{'bytes':{'é':2},'numbers':{'10000000000000000000':1}}");
    assertUnwritable(Map.of(Tuple.pack(200), 1), "Box.content has a key whose bytes are not UTF-8");
    assertUnwritable(Map.of(new byte[1], 1), "Box.content has an array as a key");
    assertUnwritable(Map.of(1, 1, "1", 2), "Box.content[1] appears twice");
    assertFails(Kind.MALFORMED_VALUE, () -> json("{'numbers':{'1':1,'01':2}}").decoded(Keys.class));
    assertFails(Kind.MALFORMED_VALUE, () -> json("{'bytes':{'\\ud800':1}}").decoded(Keys.class));
    // The release e6b3e8e8 has stored the digests of such requests.
    assertEquals(json("{'1':1,'1':1}"), JsonWriter.request(Map.of(1, 1, "1", 1)));
  }

  @Test void aFieldWhoseClassWouldBeLostIsRefused() {
    var single = new Moves(new Deposit(5), null);
    assertUnwritable(single, "Box.content.first has the interface Move in its type");
    assertUnwritable(new Moves(null, Map.of()), "Box.content.others has the interface Move in its type");
    assertThrows(IllegalArgumentException.class, () -> JsonWriter.request(single));
    assertRoundTrip(new Deposit(5), "{'amount':5}");
  }

  @Test void numbersAndBytesStayExact() {
    assertRoundTrip(new BigDecimal("-12345678901234567890.1234567890"), "-12345678901234567890.1234567890");
    assertRoundTrip(new BigDecimal("1E-8"), "0.00000001");
    assertRoundTrip(BigInteger.TWO.pow(63), "9223372036854775808");
    assertRoundTrip(0.1, "0.1");
    assertRoundTrip(Bytes.of(new byte[] {-1}), "'\\/w=='");
    assertArrayEquals(new long[] {1, 2}, Bytes.json(new long[] {1, 2}).decoded(long[].class));
  }

  @Test void aRequestHasNoTrailingZerosAndNoFloatingPoint() {
    var numbers = List.of(new BigDecimal("30.50"), new BigDecimal("100.00"), new BigDecimal("-0.0"));
    assertEquals(json("[30.5,100,0]"), JsonWriter.request(numbers));
    var error = assertThrows(IllegalArgumentException.class, () -> JsonWriter.request(new Box<>(0.5, null)));
    assertBegins("Box.content is a floating-point number", error);
  }

  @Test void anInstantIsWrittenAsItsNearestMillisecond() {
    assertEquals(json("'2027-01-01T00:00:00.000Z'"), Bytes.json(Instant.parse("2026-12-31T23:59:59.9995Z")));
    assertEquals(json("'2026-12-31T23:59:59.999Z'"), Bytes.json(Instant.parse("2026-12-31T23:59:59.9994Z")));
    assertEquals(json("'1969-12-31T23:59:59.999Z'"), Bytes.json(Instant.parse("1969-12-31T23:59:59.9995Z")));
  }

  @Test void theFormsOfOtherWritersAreRead() {
    Instant at = Instant.parse("2001-01-01T00:01:00.25Z");
    var expected = new Payment(ID, at, null, null, Optional.of("é"), null, 100);
    for (String time : List.of("60.2500000119", "'2001-01-01T08:01:00.25+08:00'")) {
      String text = " {'id': '" + ID + "', 'at': " + time + ", 'note': '\\u00e9', 'tries': 1.0e2, 'new': [true]}\n";
      assertEquals(expected, json(text).decoded(Payment.class));
    }
  }

  @Test void anErrorOfReadingNamesItsField() {
    assertUnreadable("{'legs':[{},{'amount':'1'}]}", "Payment.legs[1].amount is a text, which cannot become");
    assertUnreadable("{'fees':{'7':{'side':'debit'}}}", "Payment.fees[7].side is no constant of Side");
    assertUnreadable("{'fees':{'x':{}}}", "Payment.fees[x] is a text");
    assertUnreadable("{'id':'1-2-3-4-5'}", "Payment.id is a text that does not fit the type UUID");
    assertUnreadable("{'at':'noon'}", "Payment.at is a text that does not fit");
    assertUnreadable("{'at':1e30}", "Payment.at is a number that does not fit");
    assertUnreadable("{'at':1799433600000}", "Payment.at is a number that does not fit");
    assertUnreadable("{'tries':1.5}", "Payment.tries is a number that does not fit the type int");
    assertUnreadable("{'tries':2147483648}", "Payment.tries is a number that does not fit");
    assertUnreadable("{}", "Payment.tries is missing");
    assertUnreadable("[]", "Payment is an array");
    var error = assertFails(Kind.MALFORMED_VALUE, () -> json("[{'amount':0}]").decoded(Positive[].class));
    assertBegins("MALFORMED_VALUE: the value[0] cannot be constructed", error);
    assertEquals("not positive", error.getCause().getMessage());
  }

  @Test void anErrorOfWritingNamesItsField() {
    List<Object> circle = new ArrayList<>();
    circle.add(circle);
    assertUnwritable(List.of(1, Set.of()), "Box.content[1] is a java.util.");
    assertUnwritable(Map.of("rate", Double.NaN), "Box.content[rate] is NaN");
    assertUnwritable(Collections.singletonMap(null, 1), "Box.content has null as a key");
    assertUnwritable(new BigDecimal("1e10000"), "Box.content has more than 10000 digits");
    assertUnwritable(Instant.MAX, "Box.content is not within the years");
    assertUnwritable(circle, "Box.content[0][0]");
  }

  @Test void brokenAndBoundlessJsonIsRefused() {
    String whole = "{'a':[1,-2.5e3,'\\u00e9\\n',true,null]}";
    List<String> texts = new ArrayList<>(List.of("1 2", "[1,]", "+1", "01", "'\\x'", "'\\u00g0'", "1e999999999"));
    texts.add("[".repeat(100_000));
    texts.add("1".repeat(4 << 20));
    for (int length = 0; length < whole.length(); length++) texts.add(whole.substring(0, length));
    for (String text : texts) assertUnreadable(text, "the value is not JSON");
  }

  private static Bytes json(String text) { return Bytes.of(text.replace('\'', '"')); }

  private static void assertRoundTrip(Object value, String text) {
    assertEquals(json(text), Bytes.json(value));
    assertEquals(value, json(text).decoded(value.getClass()));
  }

  private static void assertUnreadable(String text, String start) {
    var error = assertFails(Kind.MALFORMED_VALUE, () -> json(text).decoded(Payment.class));
    assertBegins("MALFORMED_VALUE: " + start, error);
  }

  private static void assertUnwritable(Object content, String start) {
    assertBegins(start, assertThrows(IllegalArgumentException.class, () -> Bytes.json(new Box<>(content, null))));
  }

  private static void assertBegins(String start, Exception error) {
    assertTrue(error.getMessage().startsWith(start), error.getMessage());
  }
}
