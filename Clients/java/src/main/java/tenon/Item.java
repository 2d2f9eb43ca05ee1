package tenon;

/** A key with its value. A value that the running transaction has written has the version 0. */
public record Item(Bytes key, Bytes value, long version) {
  /** Returns the value, decoded from UTF-8. Other bytes are a MALFORMED_VALUE. */
  public String text() { return value.text(); }

  /** Returns the value, read from JSON as by {@link Bytes#decoded}. */
  public <T> T decoded(Class<T> type) { return value.decoded(type); }
}
