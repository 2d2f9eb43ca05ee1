package tenon;

/** The reads of a {@link Snapshot} as futures, with the rules of {@link AsyncKeyspace}. */
public final class AsyncSnapshot extends AsyncReads {
  private final long version;

  AsyncSnapshot(Snapshot blocking) {
    super(blocking);
    version = blocking.version();
  }

  /** Returns the version of all reads. */
  public long version() { return version; }
}
