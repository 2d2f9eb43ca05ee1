package tenon;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import tenon.TenonException.Kind;

/** One call under a business key. The node stores the receipt, and compares the requests. */
final class Receipts<T, E extends Exception> {
  private final Bytes key;
  private final String request;
  private final Duration lifetime;
  private final Class<T> type;
  private final Transaction.Work<?, E> work;
  private Transaction lastRun;

  Receipts(Bytes key, Object request, Duration lifetime, Class<T> type, Transaction.Work<?, E> work) {
    this.key = key;
    this.request = JsonWriter.request(request).toString();
    this.lifetime = lifetime;
    this.type = type;
    this.work = work;
  }

  /** Returns the stored outcome, or else runs the work. The calls must have one deadline. */
  T run(Calls calls, boolean keepsDecline) throws E {
    while (true) {
      try {
        return Transaction.run(calls, tx -> runUnlessStored(calls, tx));
      } catch (TenonException error) {
        // If another call has stored a receipt meanwhile, the next run finds it.
        if (!keepsDecline || !lastRun.wasDeclinedWith(error) || storeDecline(calls, error)) throw error;
      }
    }
  }

  private T runUnlessStored(Calls calls, Transaction tx) throws E {
    lastRun = tx;
    // A repetition must not run the function. Most keys are unused, and a get is the cheapest way to learn this.
    if (calls.run(calls.get(key)).isPresent()) {
      Json stored = calls.run(receipt(null), key, false);
      if (stored.is("found")) return outcome(stored);
    }
    tx.requireAbsent(key);
    Bytes result = Json.encoded(tx.perform(work));
    tx.addReceipt(receipt(lifetime).with("result", result.toString()));
    // The first call also reads its result from JSON. So a result that a repetition could not read is never committed.
    return result.decoded(type);
  }

  private T outcome(Json stored) {
    Bytes declined = stored.bytes("declined");
    if (declined != null) {
      String message = key.shown() + " remembers that the sum of " + declined.shown() + " would have left its bounds";
      throw Kind.CONDITION_FAILED.error(message).naming(declined, Optional.empty());
    }
    Bytes result = stored.bytes("result");
    return result == null ? JsonReader.read(null, type) : result.decoded(type);
  }

  private boolean storeDecline(Calls calls, TenonException decline) {
    Json step = receipt(lifetime).with("declined64", decline.failedKey().orElseThrow());
    return calls.run(new Json().with("op", "txn").with("then", List.of(step)), key, true).is("succeeded");
  }

  private Json receipt(Duration expiry) { return Calls.operation("receipt", key, expiry).with("request", request); }
}
