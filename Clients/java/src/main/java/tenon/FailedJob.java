package tenon;

/**
 * A message whose attempts are used up.
 *
 * @param json the message, which may not fit the queue's type
 * @param reason the beginning of the last error's description
 * @param key the key of the message; delete it to discard the message
 */
public record FailedJob(String id, Bytes json, String reason, Bytes key) {}
