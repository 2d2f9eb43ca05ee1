package tenon;

import java.util.*;

/** The reads that a {@link Keyspace} and a {@link Snapshot} share. */
public abstract sealed class PagedReads implements Reads permits Keyspace, Snapshot {
  final Calls calls;
  final List<Range> ranges;

  PagedReads(Calls calls, List<Range> ranges) {
    this.calls = calls;
    this.ranges = ranges;
  }

  @Override public Optional<Item> get(Bytes key) { return calls.run(getCall(key)); }

  @Override public List<Optional<Item>> getMany(List<Bytes> keys) {
    return keys.isEmpty() ? List.of() : calls.run(getManyCall(keys));
  }

  /** Reads up to {@code limit} items, at most 10,000. {@code after} is null, or the cursor of the previous page. */
  public Page page(Range keys, int limit, String after, boolean reverse) {
    return calls.run(pageCall(keys, limit, after, reverse));
  }

  /** Searches an index, at one instant. A snapshot must include {@link Table#keys}. */
  public <T> Found<T> find(Search<T> search) {
    require(search.table.keys());
    return calls.find(search);
  }

  @Override public List<Item> scan(Range keys, int limit, boolean reverse) {
    require(keys);
    return calls.scan(keys, limit, reverse);
  }

  /** Returns a copy for one call that starts later, but whose timeout counts from now. */
  abstract PagedReads startingNow();

  Call<Optional<Item>> getCall(Bytes key) {
    require(key);
    return calls.get(key);
  }

  Call<List<Optional<Item>>> getManyCall(List<Bytes> keys) {
    keys.forEach(this::require);
    return calls.getMany(List.copyOf(keys));
  }

  Call<Page> pageCall(Range keys, int limit, String after, boolean reverse) {
    require(keys);
    return calls.page(keys, limit, after, reverse);
  }

  private void require(Bytes key) { if (this instanceof Snapshot) require(Range.only(key)); }

  private void require(Range keys) {
    if (ranges.stream().anyMatch(each -> each.covers(keys))) return;
    throw TenonException.Kind.INVALID.error("the snapshot does not include these keys: add their range to it");
  }
}
