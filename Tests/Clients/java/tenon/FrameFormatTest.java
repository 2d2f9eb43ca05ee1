package tenon;

import static org.junit.jupiter.api.Assertions.*;

import java.io.IOException;
import java.util.*;
import org.junit.jupiter.api.Test;
import tenon.Frames.Hint;

/** The bytes of frames, and the table of their hints. */
final class FrameFormatTest {
  private static final HexFormat HEX = HexFormat.of();
  /** The rows a=1 and bc=, with the versions 5 and 6, and with the hint that the node 2 leads from a up to z. */
  private static final byte[] ROWS = HEX.parseHex("00000009" + "00c8" + "02" + "0000000000000003" + "0000000000000004"
      + "0000000e" + "0000000000000002" + "00000001" + "617a" + "00000002" + "7b7d" + "00000002"
      + "0000000000000005" + "0000000000000006" + "0000000100000001" + "0000000200000000" + "61316263");

  @Test void aPutHasTheDocumentedBytes() {
    byte[] frame = Frames.request(Operation.put("k", Bytes.of("ab"), Bytes.of("1")), 1_000, 3, new UUID(4, 5));
    Frames.setId(frame, 9);
    assertEquals("0000002a" + "00000009" + "03" + "000003e8" + "0000000000000003" + "0000000000000004"
        + "0000000000000005" + "01" + "00000002" + "6b616231", HEX.formatHex(frame));
  }

  @Test void rowsAndHintsAreRead() throws IOException {
    var items = List.of(new Item(Bytes.of("a"), Bytes.of("1"), 5), new Item(Bytes.of("bc"), Bytes.of(""), 6));
    assertEquals(new Frames.Answer(200, 3, 4, hint(2, "a", "z"), new Json(), items), Frames.answer(ROWS, null));
  }

  @Test void eachTruncationIsRefused() {
    for (int length = Frames.ANSWER_HEAD_BYTES; length < ROWS.length; length++) {
      byte[] shorter = Arrays.copyOf(ROWS, length);
      assertThrows(IOException.class, () -> Frames.answer(shorter, null));
    }
  }

  @Test void aFlippedBitCausesAtMostAFailedAttempt() {
    int refusals = 0;
    for (int bit = 0; bit < 8 * ROWS.length; bit++) {
      byte[] flipped = ROWS.clone();
      flipped[bit / 8] ^= (byte) (1 << bit % 8);
      try {
        Frames.answer(flipped, null);
      } catch (IOException refusal) {
        refusals++;
      }
    }
    assertTrue(refusals > 0);
  }

  @Test void hintsFollowMergesAndAreBounded() {
    var leaders = new Leaders();
    leaders.note("k", hint(1, "b", "c"));
    leaders.note("k", hint(2, "a", "d"));
    assertEquals(2, leaders.find("k", Bytes.of("b")).leader());
    assertNull(leaders.find("k", Bytes.of("d")));
    for (int count = 0; count < Leaders.HINTS_MAX; count++) leaders.note("other" + count, hint(1, "a", "b"));
    assertNull(leaders.find("k", Bytes.of("b")));
  }

  private static Hint hint(long leader, String from, String to) {
    return new Hint(leader, new Range(Bytes.of(from), Bytes.of(to)));
  }
}
