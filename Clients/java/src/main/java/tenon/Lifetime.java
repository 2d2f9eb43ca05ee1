package tenon;

import java.util.*;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;

/** Ends the connections, threads and pauses of a client. */
final class Lifetime {
  /** Nothing can interrupt a thread that looks up a name. */
  private static final long JOIN_MILLIS_MAX = 2_000;

  private final CountDownLatch end = new CountDownLatch(1);
  /** The garbage collector still closes the connection of a watch that the program has dropped. */
  private final Set<Connection> connections = weakSet();
  private final Set<Thread> threads = weakSet();

  boolean isOver() { return end.getCount() == 0; }

  static TenonException closedError() { return TenonException.Kind.INVALID.error("the client is closed"); }

  /** Closes a connection when the lifetime is over, which may be at once. */
  void adopt(Connection connection) {
    connections.add(connection);
    if (isOver()) connection.close();
  }

  /** Runs {@code work} on a new thread. It may wait only for adopted connections, and in {@link #pause}. */
  Thread start(String name, Runnable work) {
    Thread thread = thread(name, work);
    thread.start();
    return thread;
  }

  /** Returns a thread that has not started, and that {@link #awaitThreads} waits for. */
  Thread thread(String name, Runnable work) {
    var thread = new Thread(work, name);
    thread.setDaemon(true);
    threads.add(thread);
    return thread;
  }

  /** Sleeps, at most until the end of the lifetime. After an interrupt, the next attempt fails. */
  void pause(long millis) {
    try {
      end.await(millis, TimeUnit.MILLISECONDS);
    } catch (InterruptedException interrupt) {
      Thread.currentThread().interrupt();
    }
  }

  /** Closes all connections, and ends all pauses. */
  void end() {
    end.countDown();
    for (Connection connection : connections.toArray(new Connection[0])) connection.close();
  }

  /** Waits for the other threads. A stage of a future can close the client from one of them. */
  void awaitThreads() {
    long deadline = Transport.now() + JOIN_MILLIS_MAX;
    try {
      for (Thread thread : threads.toArray(new Thread[0])) {
        if (thread != Thread.currentThread()) TimeUnit.MILLISECONDS.timedJoin(thread, deadline - Transport.now());
      }
    } catch (InterruptedException interrupt) {
      Thread.currentThread().interrupt();
    }
  }

  private static <T> Set<T> weakSet() {
    return Collections.synchronizedSet(Collections.newSetFromMap(new WeakHashMap<>()));
  }
}
