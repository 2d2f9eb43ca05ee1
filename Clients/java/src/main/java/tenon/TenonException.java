package tenon;

import java.util.Arrays;
import java.util.Optional;

/** A failed call. {@link #kind} names the cause, and {@link #outcome} the effect on the data. */
public final class TenonException extends RuntimeException {
  private static final long serialVersionUID = 1;

  /** The cause of a failure. */
  public enum Kind {
    /** A condition did not hold, or an addition would leave its bounds. */ CONDITION_FAILED,
    /** No answer came before the timeout, for example because a majority is missing. */ UNAVAILABLE,
    /** A node or a quota has refused the request until the timeout: try again later. */ OVERLOADED,
    /** Other clients locked or changed the keys until the timeout: try again. */ CONFLICT,
    /** The lock or the job has expired or was deleted. Another process may have it now. */ LOCK_LOST,
    /** The request is wrong. A repetition fails as well. */ INVALID,
    /** A key, a value, a transaction or an answer is too large. */ TOO_LARGE,
    /** The disk of the node is full. Reads and deletes still work. */ DISK_FULL,
    /** The keyspace is full. Reads and deletes still work. */ QUOTA_EXCEEDED,
    /** The tablet no longer knows whether the write happened: read the key. */ SESSION_EXPIRED,
    /** The version or the position is older than the keyspace's retention. */ HISTORY_GONE,
    /** The bytes are not the text, tuple, JSON, whole number or receipt that the call expects. */ MALFORMED_VALUE,
    /** Another request has already run under the key of {@link Keyspace#once}. */ KEY_REUSED,
    /** The token or a certificate is not valid, or lacks the right for this request. */ DENIED,
    /** The thread was interrupted. Its interrupt status stays set. */ CANCELLED,
    /** A cause that this release of the library does not know. */ OTHER,
    /** Another record has the same ID, or the same value in a unique index. */ NOT_UNIQUE;

    TenonException error(String message) { return new TenonException(this, message, null); }
  }

  /** Whether a failed write may have taken effect. */
  public enum Outcome {
    /** The write did not happen, and will not happen later. Failed reads have this outcome, too. */ NOT_APPLIED,
    /** The write may have happened, or may happen later. */ UNKNOWN
  }

  private final Kind kind;
  private Outcome outcome = Outcome.NOT_APPLIED;
  private transient Bytes failedKey;
  private transient Item current;
  private boolean isRefusal;

  TenonException(Kind kind, String message, Throwable cause) {
    super(message, cause);
    this.kind = kind;
  }

  /** Returns the cause. */
  public Kind kind() { return kind; }

  /** Returns whether the failed write may have taken effect. */
  public Outcome outcome() { return outcome; }

  /** Returns the key whose condition, bound, lock, receipt or unique value has stopped the write. */
  public Optional<Bytes> failedKey() { return Optional.ofNullable(failedKey); }

  /** Returns the content of {@link #failedKey} at that time; empty if the key had no value. */
  public Optional<Item> current() { return Optional.ofNullable(current); }

  @Override public String getMessage() {
    return kind + ": " + super.getMessage() + (outcome == Outcome.UNKNOWN ? " (the write may have taken effect)" : "");
  }

  /** Returns the message without the kind and the outcome. */
  String reason() { return super.getMessage(); }

  TenonException inDoubt(boolean isUnknown) {
    outcome = isUnknown ? Outcome.UNKNOWN : Outcome.NOT_APPLIED;
    return this;
  }

  TenonException naming(Bytes key, Optional<Item> item) {
    failedKey = key;
    current = item.orElse(null);
    return this;
  }

  /** Whether another attempt, or another node, can succeed. */
  boolean isPassing() { return kind == Kind.UNAVAILABLE || kind == Kind.OVERLOADED || kind == Kind.CONFLICT; }

  /** Whether reads that contradict each other can be the cause. */
  boolean canFollowFromReads() { return isRefusal || kind == Kind.KEY_REUSED || kind == Kind.MALFORMED_VALUE; }

  /** Returns the error of a failed request. Its body may be null. */
  static TenonException of(Json answer, Json body) {
    Kind kind = kindOf(answer);
    boolean isUnknown = !"notApplied".equals(answer.text("outcome"));
    if (kind == Kind.MALFORMED_VALUE && body != null && body.has("amount")) {
      return Additions.malformed(body.bytes("key")).inDoubt(isUnknown);
    }
    var error = kind.error(answer.text("message")).inDoubt(isUnknown);
    boolean isAboutRequest = body != null && (kind == Kind.CONDITION_FAILED || kind == Kind.KEY_REUSED);
    Bytes key = (isAboutRequest ? body : answer).bytes("key");
    return key == null ? error : error.naming(key, answer.item(key));
  }

  /** Returns the error of a table's rule that has refused a request within a transaction. */
  static TenonException ofRefusal(Json refusal) {
    TenonException error = of(refusal, null).inDoubt(false);
    error.isRefusal = true;
    return error;
  }

  private static Kind kindOf(Json answer) {
    return Arrays.stream(Kind.values())
        .filter(each -> each.name().replace("_", "").equalsIgnoreCase(answer.text("error")))
        .findAny().orElse(Kind.OTHER);
  }
}
