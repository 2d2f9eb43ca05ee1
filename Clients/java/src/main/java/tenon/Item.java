package tenon;

/** A key with its value. A value that the running transaction has written has the version 0. */
public record Item(Bytes key, Bytes value, long version) {
  /** Returns the value, decoded from UTF-8. */
  public String text() { return value.toString(); }
}
