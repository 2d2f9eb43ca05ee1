package tenon;

import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;

/** The reads that an {@link AsyncKeyspace} and an {@link AsyncSnapshot} share. */
public abstract sealed class AsyncReads permits AsyncKeyspace, AsyncSnapshot {
  private final PagedReads blocking;

  AsyncReads(PagedReads blocking) { this.blocking = blocking; }

  /** See {@link Reads#get(Bytes)}. */
  public CompletableFuture<Optional<Item>> get(Bytes key) { return send(() -> blocking.getCall(key)); }

  /** See {@link Reads#get(String)}. */
  public CompletableFuture<Optional<Item>> get(String key) { return get(Bytes.of(key)); }

  /** See {@link Reads#get(Bytes, Class)}. */
  public <T> CompletableFuture<Optional<T>> get(Bytes key, Class<T> type) {
    return send(() -> blocking.getCall(key).map(found -> found.map(item -> item.present(type))));
  }

  /** See {@link Reads#get(String, Class)}. */
  public <T> CompletableFuture<Optional<T>> get(String key, Class<T> type) { return get(Bytes.of(key), type); }

  /** See {@link Reads#get(Table, Object)}. */
  public <T> CompletableFuture<Optional<T>> get(Table<T> table, Object id) {
    return send(() -> blocking.getCall(table.key(id)).map(found -> found.map(table::decoded)));
  }

  /** See {@link PagedReads#find}. */
  public <T> CompletableFuture<Found<T>> find(Search<T> search) {
    PagedReads reads = blocking.startingNow();
    return start(() -> reads.find(search));
  }

  /** See {@link Reads#getMany}. */
  public CompletableFuture<List<Optional<Item>>> getMany(List<Bytes> keys) {
    return keys.isEmpty() ? CompletableFuture.completedFuture(List.of()) : send(() -> blocking.getManyCall(keys));
  }

  /** See {@link PagedReads#page}. */
  public CompletableFuture<Page> page(Range keys, int limit, String after, boolean reverse) {
    return send(() -> blocking.pageCall(keys, limit, after, reverse));
  }

  /** See {@link Reads#scan(Range)}. Each page has the whole timeout. */
  public CompletableFuture<List<Item>> scan(Range keys) { return start(() -> blocking.scan(keys)); }

  /** See {@link Reads#scan(Range, int, boolean)}. Each page has the whole timeout. */
  public CompletableFuture<List<Item>> scan(Range keys, int limit, boolean reverse) {
    return start(() -> blocking.scan(keys, limit, reverse));
  }

  /** Starts a single operation. If its arguments are refused, the future has the error. */
  <T> CompletableFuture<T> send(Supplier<Call<T>> call) {
    try {
      return blocking.calls.start(call.get());
    } catch (RuntimeException refusal) {
      return CompletableFuture.failedFuture(refusal);
    }
  }

  /** Starts a call that needs a thread. */
  <T> CompletableFuture<T> start(Callable<T> call) { return workers().call(timeout(), call, unwanted -> {}); }

  Workers workers() { return blocking.calls.transport().workers; }

  long timeout() { return blocking.calls.timeout(); }
}
