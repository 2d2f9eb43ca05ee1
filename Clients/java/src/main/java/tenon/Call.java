package tenon;

import java.util.function.Function;
import tenon.Attempts.Reply;
import tenon.Attempts.Request;

/** A single operation, which a thread can wait for or a future can deliver, and the reading of its answer. */
record Call<T>(Request request, Function<Reply, T> result) {
  <U> Call<U> map(Function<T, U> conversion) { return new Call<>(request, result.andThen(conversion)); }
}
