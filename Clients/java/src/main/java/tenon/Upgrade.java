package tenon;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.net.SocketTimeoutException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReentrantLock;
import javax.net.ssl.SSLSocketFactory;

/** The link to one node, and the pause after a failed upgrade, during which calls use HTTP. Times are milliseconds. */
final class Upgrade {
  /** Each failure in a row doubles the pause. */
  private static final long PAUSE_MIN = 1_000, PAUSE_MAX = 60_000;

  private final ReentrantLock turn = new ReentrantLock();
  private volatile FrameLink link;
  private volatile long pausedUntil = Long.MIN_VALUE;
  private long pause = PAUSE_MIN;

  /** Returns the link if it takes calls with these certificates; otherwise null. */
  FrameLink usableLink(SSLSocketFactory tls) {
    FrameLink known = link;
    return known != null && known.isUsable(tls) ? known : null;
  }

  boolean isPaused() { return Transport.now() < pausedUntil; }

  /** Waits until no other thread asks for the upgrade. Call {@link #endTurn} afterwards. */
  void awaitTurn(long patience) throws IOException {
    try {
      if (turn.tryLock(patience, TimeUnit.MILLISECONDS)) return;
      throw new SocketTimeoutException("the node has not answered the upgrade");
    } catch (InterruptedException interrupt) {
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("the call was cancelled");
    }
  }

  void endTurn() { turn.unlock(); }

  void succeed(FrameLink opened) {
    link = opened;
    pause = PAUSE_MIN;
  }

  void fail() {
    pausedUntil = Transport.now() + pause;
    pause = Math.min(2 * pause, PAUSE_MAX);
  }

  /** Lets the open calls of the link end, and gives further calls a new link. */
  void retireLink() {
    FrameLink known = link;
    if (known != null) known.retire();
  }
}
