package tenon;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.time.Duration;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.function.Executable;
import tenon.TenonException.Kind;

/** Gives each test a client of the node that test_java.py names, and an unused key. */
abstract class SharedNode {
  /** The longest wait. It guards only against hangs. */
  static final Duration PATIENCE = Duration.ofSeconds(120);

  final Tenon client = new Tenon(List.of(System.getenv("NODE_URL")), System.getenv("NODE_TOKEN"));
  final Keyspace keys = client.keyspace("default").withTimeout(PATIENCE);
  final Bytes key = Bytes.of("java/" + UUID.randomUUID());

  @AfterEach void closeClient() { client.close(); }

  static TenonException assertFails(Kind kind, Executable call) {
    TenonException error = assertThrows(TenonException.class, call);
    assertEquals(kind, error.kind(), error.getMessage());
    return error;
  }
}
