package tenon;

import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import tenon.ClusterClock.Times;

/**
 * Finds the newest epoch among the nodes (Rule C14). Nodes that a recovery has given up can still serve together,
 * and their writes are lost. The upper half of an epoch is the term of a pair, so a standby has an older epoch than
 * its primary (Rule B8). Times are milliseconds.
 */
final class Epochs {
  /** A call starts a new roll call after the interval. It waits for the answers after twice the interval. */
  private static final long INTERVAL = 2_500, INTERVAL_MIN = 500;
  private static final Pattern NUMBER = Pattern.compile("\\d{1,18}");

  private final Nodes nodes;
  private final ClusterClock clock;
  private final Lifetime lifetime;
  private final Predicate<Node> ask;
  private final AtomicLong newest = new AtomicLong();
  private final Mutex mutex = new Mutex();
  private volatile long askedAt;
  private volatile boolean isInDoubt = true;
  private volatile RollCall awaited;

  /** {@code ask} sends a request to a node, and returns whether the node has answered. */
  Epochs(Nodes nodes, ClusterClock clock, Lifetime lifetime, Predicate<Node> ask) {
    this.nodes = nodes;
    this.clock = clock;
    this.lifetime = lifetime;
    this.ask = ask;
  }

  /** Returns the newest epoch that any answer has named; 0 for none. */
  long newest() { return newest.get(); }

  /** Returns a number that rises with each promotion. The start of a pair turns term 0 into 1, and is no promotion. */
  static long termOf(long epoch) { return Math.max(epoch >> 32, 1); }

  /** Returns the term of the newest epoch. */
  long term() { return termOf(newest()); }

  /** Returns a number that changes with each promotion and each recovery. */
  long history() {
    long epoch = newest();
    return termOf(epoch) << 32 | epoch & 0xFFFF_FFFFL;
  }

  /** Takes the header Tenon-Epoch of an answer. Returns the epoch, or 0 for none. */
  long note(Node node, String header, Times times) {
    return note(node, NUMBER.matcher(header).matches() ? Long.parseLong(header) : 0, times);
  }

  /** Takes the epoch of a frame, and returns it. */
  long note(Node node, long epoch, Times times) {
    if (epoch == 0 || epoch == node.epoch) return epoch;
    // A new client also sees the term rise, if the standby answers first.
    if (termOf(epoch) > term() && (node.epoch != 0 || clock.hasMadeKey())) clock.beginTerm(times.agreed());
    newest.accumulateAndGet(epoch, Math::max);
    node.epoch = epoch;
    return epoch;
  }

  /** Whether a recovery or a promotion has ended the epoch of an answer. */
  boolean hasEnded(long epoch) { return epoch > 0 && epoch < newest(); }

  /** Lets the next attempt wait for a new roll call, because nodes may have restarted. */
  void doubt() { mutex.run(() -> isInDoubt |= Transport.now() - askedAt > INTERVAL_MIN); }

  /** Lets the next attempt start a roll call without a wait, because no call would find a promoted standby. */
  void hurry() {
    if (nodes.all().stream().noneMatch(node -> node.isBehind(newest()))) return;
    mutex.run(() -> {
      long now = Transport.now();
      if (now - askedAt > INTERVAL_MIN) askedAt = Math.min(askedAt, now - INTERVAL - 1);
    });
  }

  /** Asks the nodes if that is due. A silent node costs a call at most half of its time. */
  void refresh(long deadline) {
    if (isSettled()) return;
    long now = Transport.now();
    awaited.await(now + (deadline - now) / 2);
  }

  /** Asks the nodes if that is due, and returns whether an attempt may start without a wait. */
  boolean isSettled() {
    if (nodes.all().size() == 1 && nodes.names.isEmpty()) return true;
    boolean isDue = isInDoubt || Transport.now() - askedAt > INTERVAL;
    return (isDue ? mutex.get(this::askIfDue) : awaited).isOver();
  }

  private RollCall askIfDue() {
    long age = Transport.now() - askedAt;
    if (!isInDoubt && age <= INTERVAL) return awaited;
    var rollCall = new RollCall(nodes, lifetime, ask);
    if (isInDoubt || age > 2 * INTERVAL) awaited = rollCall;
    askedAt += age;
    isInDoubt = false;
    return awaited;
  }
}
