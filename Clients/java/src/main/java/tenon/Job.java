package tenon;

/**
 * A message that a worker holds.
 *
 * @param id a text that is the same in each attempt, with which a receiver can drop a repeated message
 * @param attempt the number of this attempt, from 1
 * @param key the key of the message during this attempt
 */
public record Job<M>(M message, String id, int attempt, Bytes key) {
  /** The work for one message. */
  @FunctionalInterface
  public interface Handler<M> {
    /** Returns to finish the job, or throws to give it a further attempt. */
    void handle(Job<M> job) throws Exception;
  }
}
