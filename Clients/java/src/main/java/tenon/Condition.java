package tenon;

/** The state that a key must have for a write. */
public final class Condition {
  /** Any state. */
  public static final Condition NONE = new Condition(null);
  /** The key has no value. */
  public static final Condition ABSENT = new Condition(new Json().with("absent", true));

  final Json json;

  private Condition(Json json) { this.json = json; }

  /** Returns the condition that the value has this version. */
  public static Condition version(long version) { return new Condition(new Json().with("version", version)); }

  /** Returns the condition that the key has this value. */
  public static Condition value(Bytes value) { return new Condition(new Json().with("value64", value.base64())); }
}
