package tenon;

import java.time.Duration;
import tenon.Attempts.Reply;
import tenon.Attempts.Request;
import tenon.TenonException.Kind;

/**
 * A lock that this process holds until {@link #close}. A stalled holder cannot know that it has lost the lock. So only
 * {@link Transaction#require} and {@link #token} make its writes safe.
 */
public final class Lock implements AutoCloseable {
  /** A silent node is noticed only after the wait of its request. */
  private static final long WAIT_MILLIS_MAX = 1_000;

  private final Calls calls;
  private final Bytes key;
  private final long lease;
  private final Json grant;
  private final Thread renewal;
  private final Mutex mutex = new Mutex();
  private volatile long renewedAt;
  private volatile TenonException loss;
  private volatile boolean isRenewalStopped;
  private boolean isClosed;

  private Lock(Calls calls, Bytes key, long lease, Reply reply) {
    this.calls = calls;
    this.key = key;
    this.lease = lease;
    grant = reply.json();
    renewedAt = reply.sentAt() + grant.number("waitedMs");
    renewal = calls.transport().lifetime.start("tenon-lock", this::renew);
  }

  static Lock acquire(Calls calls, Bytes key, long lease, Duration wait) {
    long start = Transport.now();
    for (Duration left = wait; ; ) {
      long slice = left.getSeconds() > 0 ? WAIT_MILLIS_MAX : Math.max(left.toMillis(), 0);
      var request = new Request("POST", target(calls, key, "leaseMs=" + lease + "&waitMs=" + slice), true, slice);
      long term = calls.transport().epochs.term();
      try {
        return new Lock(calls, key, lease, calls.transport().send(request, calls.end() + slice));
      } catch (TenonException error) {
        left = wait.minusMillis(Transport.now() - start);
        boolean isOver = left.isNegative() || left.isZero();
        // A promotion ends a request that is in doubt, and the wait continues at the new primary.
        if (error.kind() == Kind.UNAVAILABLE && calls.transport().epochs.term() != term && !isOver) continue;
        // A lock that a lost request takes has no holder who works, and expires.
        if (error.kind() != Kind.CONFLICT && error.kind() != Kind.LOCK_LOST) throw error;
        if (isOver) throw Kind.CONFLICT.error("another process holds the lock");
      }
    }
  }

  /** Returns the key of the lock. */
  public Bytes key() { return key; }

  /** Returns the value of the key, which is new for each holder. */
  public String holder() { return grant.text("holder"); }

  /** Returns the fencing token, which rises from holder to holder. */
  public long token() { return grant.number("token"); }

  /** Whether the lease still runs and is renewed, as far as this process knows. */
  public boolean isHeld() { return isRenewed() && hasLease(); }

  /** Releases the lock. Fails as LOCK_LOST if it was not renewed in time, and as DENIED if it may stay. */
  @Override public void close() { mutex.run(this::release); }

  /** Lets the lease run out, without a request. */
  void stopRenewal() {
    isRenewalStopped = true;
    renewal.interrupt();
  }

  /** Releases a lock that has no holder who could handle an error. */
  void abandon() {
    try {
      close();
    } catch (TenonException error) {
      loss = error;
    }
  }

  private void release() {
    if (isClosed) return;
    var lost = hasLease() ? null : new TenonException(Kind.LOCK_LOST, "the lock was not renewed in time", loss);
    isClosed = true;
    stopRenewal();
    var request = new Request("DELETE", target(calls, key, "holder=" + holder()), true, 0);
    try {
      Cancellation.shield(() -> calls.transport().send(request, calls.end()));
    } catch (TenonException error) {
      // The lock expires by itself, except under a legal hold.
      if (error.kind() == Kind.DENIED) throw error;
    }
    if (lost != null) throw lost.inDoubt(true);
  }

  private static String target(Calls calls, Bytes key, String query) {
    return calls.path("lock") + "/" + Calls.escaped(key) + "?" + query + "&";
  }

  private boolean isRenewed() { return !isRenewalStopped && !calls.transport().lifetime.isOver(); }

  private boolean hasLease() { return loss == null && Transport.now() < leaseEnd(); }

  /** The holder stops a tenth of the lease early, because clocks differ. */
  private long leaseEnd() { return renewedAt + lease / 10 * 9; }

  private void renew() {
    var request = new Request("PUT", target(calls, key, "holder=" + holder() + "&leaseMs=" + lease), false, 0);
    try {
      while (isRenewed()) {
        calls.transport().lifetime.pause(renewedAt + lease / 3 - Transport.now());
        // A silent node must leave time to ask the other nodes.
        renewedAt = calls.transport().send(request, leaseEnd(), lease / 5, this::isRenewed).sentAt();
      }
    } catch (TenonException error) {
      if (isRenewed()) loss = error;
    }
  }
}
