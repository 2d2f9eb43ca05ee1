package tenon;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;

/** A key with its value. A value that the running transaction has written has the version 0. */
public record Item(Bytes key, Bytes value, long version) {
  /** Returns the value, decoded from UTF-8. Other bytes are a MALFORMED_VALUE. */
  public String text() {
    try {
      return UTF_8.newDecoder().decode(ByteBuffer.wrap(value.array)).toString();
    } catch (CharacterCodingException cause) {
      throw new TenonException(TenonException.Kind.MALFORMED_VALUE, "the value is not UTF-8: use value()", cause);
    }
  }
}
