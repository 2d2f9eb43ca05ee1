package tenon;

import java.util.Optional;

/** A key with its value. A value that the running transaction has written has the version 0. */
public record Item(Bytes key, Bytes value, long version) {
  /** Returns the value, decoded from UTF-8. Other bytes are a MALFORMED_VALUE. */
  public String text() { return value.text(); }

  /** Returns the value, read from JSON as by {@link Bytes#decoded}. */
  public <T> T decoded(Class<T> type) { return value.decoded(type); }

  /** Decodes the value for an Optional, in which the JSON null would look like an absent key. */
  <T> T present(Class<T> type) {
    T decoded = decoded(type);
    if (decoded != null) return decoded;
    String message = key.shown() + " holds the JSON null: to accept it, read the Item and call decoded";
    throw TenonException.Kind.MALFORMED_VALUE.error(message).naming(key, Optional.of(this));
  }
}
