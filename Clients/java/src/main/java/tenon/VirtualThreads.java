package tenon;

import java.lang.reflect.Method;

/** Recognises virtual threads. They must not use a shared socket, because their interrupt closes it. */
final class VirtualThreads {
  /** Null on a JVM without virtual threads. */
  private static final Method IS_VIRTUAL = find();

  private VirtualThreads() {}

  static boolean isCurrent() {
    try {
      return IS_VIRTUAL != null && (Boolean) IS_VIRTUAL.invoke(Thread.currentThread());
    } catch (ReflectiveOperationException error) {
      throw new AssertionError("Thread.isVirtual is public, and throws nothing", error);
    }
  }

  private static Method find() {
    try {
      return Thread.class.getMethod("isVirtual");
    } catch (NoSuchMethodException absent) {
      return null;
    }
  }
}
