package tenon;

import java.util.List;

/** Reads that all see one instant. Without a hold, they work for the retention of the keyspace. */
public final class Snapshot extends PagedReads {
  Snapshot(Calls calls, List<Range> ranges) { super(calls, ranges); }

  /** Returns the version of all reads. */
  public long version() { return calls.at(); }

  /** Returns the same reads as futures. */
  public AsyncSnapshot async() { return new AsyncSnapshot(this); }

  @Override Snapshot startingNow() { return new Snapshot(calls.startingNow(), ranges); }
}
