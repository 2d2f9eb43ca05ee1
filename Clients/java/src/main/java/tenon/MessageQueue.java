package tenon;

import java.time.Duration;
import java.util.Objects;

/**
 * A queue of messages, for example an outbox. It needs no set-up.
 *
 * @param name the first part of all keys of the queue
 * @param type the type of the messages, as for {@link Bytes#json}
 * @param attemptsMax the number of attempts after which a message counts as failed
 * @param retryPause the pause before the second attempt; each further pause is twice as long, up to an hour
 */
public record MessageQueue<M>(String name, Class<M> type, int attemptsMax, Duration retryPause) {
  /** Checks the description. */
  public MessageQueue {
    Objects.requireNonNull(name, "the name is null");
    Objects.requireNonNull(type, "the type is null");
    if (attemptsMax < 1 || retryPause.isNegative()) {
      throw new IllegalArgumentException("a queue needs at least one attempt, and a pause that is not negative");
    }
  }

  /** Describes a queue with ten attempts, and with a first pause of a second. */
  public static <M> MessageQueue<M> of(String name, Class<M> type) {
    return new MessageQueue<>(name, type, 10, Duration.ofSeconds(1));
  }

  /** Returns the same queue with another number of attempts. */
  public MessageQueue<M> withAttemptsMax(int count) { return new MessageQueue<>(name, type, count, retryPause); }

  /** Returns the same queue with another first pause. */
  public MessageQueue<M> withRetryPause(Duration pause) { return new MessageQueue<>(name, type, attemptsMax, pause); }

  Json request(String op) { return new Json().with("op", op).with("queue", name); }

  /** Returns the prefix of the messages that wait for their first attempt. */
  Bytes waiting() { return Tuple.pack(name, "waiting"); }
}
