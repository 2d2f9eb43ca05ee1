package tenon;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.function.Executable;
import tenon.TenonException.Kind;

/** Gives each test a client of the node that test_java.py names, and an unused key. */
abstract class SharedNode {
  /** The longest wait. It guards only against hangs. */
  static final Duration PATIENCE = Duration.ofSeconds(120);

  final Tenon client = newClient("");
  final Keyspace keys = client.keyspace("default").withTimeout(PATIENCE);
  final Bytes key = Bytes.of("java/" + UUID.randomUUID());

  @AfterEach void closeClient() { client.close(); }

  /** Returns a client of the node. With a prefix, its token is wrong. */
  static Tenon newClient(String tokenPrefix) {
    return new Tenon(List.of(System.getenv("NODE_URL")), tokenPrefix + System.getenv("NODE_TOKEN"));
  }

  static TenonException failure(Kind kind, CompletableFuture<?> future) {
    return assertFails(kind, () -> {
      throw assertThrows(CompletionException.class, future::join).getCause();
    });
  }

  static List<Thread> threads(String prefix) {
    return Thread.getAllStackTraces().keySet().stream().filter(each -> each.getName().startsWith(prefix)).toList();
  }

  static void await(BooleanSupplier condition) {
    while (!condition.getAsBoolean()) assertDoesNotThrow(() -> Thread.sleep(5));
  }

  static TenonException assertFails(Kind kind, Executable call) {
    TenonException error = assertThrows(TenonException.class, call);
    assertEquals(kind, error.kind(), error.getMessage());
    return error;
  }
}
