package tenon;

import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.time.Duration;
import java.util.Optional;
import tenon.TenonException.Kind;

/** The values of business keys. A receipt has the digest of a request, and the result of its work. */
final class Receipts {
  /** The longest TTL. A receipt without a TTL would get the keyspace's default, and its work could run again. */
  private static final Duration LIFETIME = Duration.ofDays(36_525);

  private Receipts() {}

  /**
   * Returns a function that runs {@code work} and stores a receipt, unless the key has a receipt. The first call reads
   * its result from the receipt, too. So a result that a repetition could not read is never committed.
   */
  static <T, E extends Exception> Transaction.Work<T, E> guard(
      Bytes key, Object request, Duration lifetime, Class<T> type, Transaction.Work<?, E> work) {
    String digest = sha256(JsonWriter.request(request)).base64();
    return tx -> {
      Bytes stored = tx.get(key).map(Item::value).orElse(null);
      if (stored == null) {
        Json fresh = new Json().with("request", digest);
        fresh.fields().put("result", work.run(tx));
        stored = Json.encoded(fresh);
        tx.put(key, stored, lifetime == null ? LIFETIME : lifetime);
      }
      Json receipt = Json.parse(stored.toString());
      if (!receipt.has("request")) throw Kind.MALFORMED_VALUE.error("the value of " + key + " is no receipt");
      if (digest.equals(receipt.text("request"))) return JsonReader.read(receipt.fields().get("result"), type);
      throw Kind.KEY_REUSED.error("another request has run under the key " + key).naming(key, Optional.empty());
    };
  }

  private static Bytes sha256(Bytes bytes) {
    try {
      return new Bytes(MessageDigest.getInstance("SHA-256").digest(bytes.array));
    } catch (NoSuchAlgorithmException error) {
      throw new AssertionError("each JDK has SHA-256", error);
    }
  }
}
