package tenon;

import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;

/** The reads that an {@link AsyncKeyspace} and an {@link AsyncSnapshot} share. */
public abstract sealed class AsyncReads permits AsyncKeyspace, AsyncSnapshot {
  private final PagedReads blocking;

  AsyncReads(PagedReads blocking) { this.blocking = blocking; }

  /** See {@link Reads#get(Bytes)}. */
  public CompletableFuture<Optional<Item>> get(Bytes key) {
    PagedReads reads = blocking.startingNow();
    return start(() -> reads.get(key));
  }

  /** See {@link Reads#get(String)}. */
  public CompletableFuture<Optional<Item>> get(String key) { return get(Bytes.of(key)); }

  /** See {@link Reads#get(Bytes, Class)}. */
  public <T> CompletableFuture<Optional<T>> get(Bytes key, Class<T> type) {
    PagedReads reads = blocking.startingNow();
    return start(() -> reads.get(key, type));
  }

  /** See {@link Reads#get(String, Class)}. */
  public <T> CompletableFuture<Optional<T>> get(String key, Class<T> type) { return get(Bytes.of(key), type); }

  /** See {@link Reads#getMany}. */
  public CompletableFuture<List<Optional<Item>>> getMany(List<Bytes> keys) {
    PagedReads reads = blocking.startingNow();
    List<Bytes> copy = List.copyOf(keys);
    return start(() -> reads.getMany(copy));
  }

  /** See {@link PagedReads#page}. */
  public CompletableFuture<Page> page(Range keys, int limit, String after, boolean reverse) {
    PagedReads reads = blocking.startingNow();
    return start(() -> reads.page(keys, limit, after, reverse));
  }

  /** See {@link Reads#scan(Range)}. Each page has the whole timeout. */
  public CompletableFuture<List<Item>> scan(Range keys) { return start(() -> blocking.scan(keys)); }

  /** See {@link Reads#scan(Range, int, boolean)}. Each page has the whole timeout. */
  public CompletableFuture<List<Item>> scan(Range keys, int limit, boolean reverse) {
    return start(() -> blocking.scan(keys, limit, reverse));
  }

  <T> CompletableFuture<T> start(Callable<T> call) { return workers().call(timeout(), call, unwanted -> {}); }

  Workers workers() { return blocking.calls.transport().workers; }

  long timeout() { return blocking.calls.timeout(); }
}
