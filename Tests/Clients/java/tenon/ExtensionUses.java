package tenon;

import static org.junit.jupiter.api.Assertions.*;

import java.util.*;
import org.junit.jupiter.api.*;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.extension.RegisterExtension;
import tenon.TenonException.Kind;
import tenon.junit.LocalCluster;
import tenon.junit.TenonExtension;

/** Tests that use the extension as an application does. test_java.py checks that they leave nothing behind. */
final class ExtensionUses {
  @ExtendWith(TenonExtension.class)
  static final class OneNode {
    private static final List<Keyspace> USED = new ArrayList<>();
    private static final Set<LocalCluster> CLUSTERS = new HashSet<>();

    @BeforeAll static void fillTheKeyspaceOfTheClass(Keyspace keys) { keys.put("class", "1"); }

    @BeforeEach void fillTheKeyspaceOfTheTest(Keyspace keys, LocalCluster cluster) {
      keys.add(Bytes.of("test"), 1);
      CLUSTERS.add(cluster);
    }

    @RepeatedTest(2) void aTestHasItsOwnKeyspace(Keyspace keys) {
      assertEquals(List.of("1"), keys.scan(Range.ALL).stream().map(Item::text).toList());
      USED.add(keys);
    }

    @Nested final class Inner {
      @Test void aFailedCommandShowsItsError(LocalCluster cluster) {
        var error = assertThrows(IllegalStateException.class, () -> cluster.run("cluster", "kill", "n7"));
        assertTrue(error.getMessage().matches("(?s)tenon cluster kill n7 has exited with .*n7.*"), error.getMessage());
      }
    }

    @AfterAll static void theTestsHaveSharedTheClusterAndTheirClientsAreClosed(Keyspace keys) {
      assertEquals(1, CLUSTERS.size());
      assertTrue(keys.get("class").isPresent());
      for (Keyspace used : USED) SharedNode.assertFails(Kind.INVALID, () -> used.get("test"));
    }
  }

  static final class ThreeNodes {
    @RegisterExtension static final TenonExtension TENON = new TenonExtension(3);

    @Test void aValueOutlastsItsLeader(Tenon client, LocalCluster cluster) {
      Keyspace keys = client.keyspace("default").withTimeout(SharedNode.PATIENCE);
      keys.put("alice", "100");
      cluster.run("cluster", "kill", "leader");
      assertEquals("100", keys.get("alice").orElseThrow().text());
    }
  }

  @ExtendWith(TenonExtension.class)
  static final class Exit {
    @Test void theProcessEndsWithinATest(LocalCluster cluster) { System.exit(7); }
  }
}
