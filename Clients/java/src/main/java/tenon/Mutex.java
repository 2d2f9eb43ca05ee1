package tenon;

import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Supplier;

/**
 * The library's replacement for {@code synchronized}. Up to Java 23, a virtual thread that waits within a monitor
 * keeps its carrier thread, so a few waiting calls would stop all virtual threads. Source: JEP 491.
 */
final class Mutex {
  private final ReentrantLock lock = new ReentrantLock();

  <T> T get(Supplier<T> work) {
    lock.lock();
    try {
      return work.get();
    } finally {
      lock.unlock();
    }
  }

  void run(Runnable work) {
    get(() -> {
      work.run();
      return null;
    });
  }
}
