package tenon;

/**
 * Stops a call that runs on another thread. An interrupt does not end a platform thread's wait for a socket. So the
 * call also lends its connection to this object during each attempt.
 */
final class Cancellation {
  private static final ThreadLocal<Cancellation> CURRENT = new ThreadLocal<>();

  private final Mutex mutex = new Mutex();
  private final boolean breaksAttempts;
  private volatile boolean isRequested;
  private Thread thread;
  private Connection connection;

  /** Without {@code breaksAttempts}, a running attempt still gets its answer, and no further one starts. */
  Cancellation(boolean breaksAttempts) { this.breaksAttempts = breaksAttempts; }

  /** Whether the call of this thread must end. The function of a transaction can swallow an interrupt. */
  static boolean isDue() {
    Cancellation own = CURRENT.get();
    return Thread.currentThread().isInterrupted() || own != null && own.isRequested;
  }

  /** Runs a clean-up that an earlier interrupt or cancellation must not prevent. Both apply again afterwards. */
  static void shield(Runnable cleanUp) {
    Cancellation own = CURRENT.get();
    CURRENT.remove();
    boolean wasInterrupted = Thread.interrupted();
    try {
      cleanUp.run();
    } finally {
      if (own != null) CURRENT.set(own);
      if (wasInterrupted) Thread.currentThread().interrupt();
    }
  }

  /** Lets a cancellation of this thread's call close the connection, until {@link #takeBack}. */
  static void lend(Connection connection) {
    Cancellation own = CURRENT.get();
    if (own != null && own.breaksAttempts) own.mutex.run(() -> own.hold(connection));
  }

  /** Ends the loan. Returns false if the connection may have been closed. */
  static boolean takeBack() {
    Cancellation own = CURRENT.get();
    if (own == null || !own.breaksAttempts) return true;
    own.mutex.run(() -> own.hold(null));
    return !own.isRequested;
  }

  /** Runs a call on this thread. No interrupt remains for the thread's next work. */
  void run(Runnable call) {
    mutex.run(() -> {
      thread = Thread.currentThread();
      if (isRequested) thread.interrupt();
    });
    CURRENT.set(this);
    try {
      call.run();
    } finally {
      CURRENT.remove();
      mutex.run(() -> {
        thread = null;
        connection = null;
      });
      Thread.interrupted();
    }
  }

  void request() {
    mutex.run(() -> {
      isRequested = true;
      if (thread != null) thread.interrupt();
      if (connection != null) connection.close();
    });
  }

  private void hold(Connection lent) {
    connection = lent;
    if (isRequested && lent != null) lent.close();
  }
}
