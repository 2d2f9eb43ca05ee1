package tenon.junit;

import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.junit.jupiter.api.extension.*;
import org.junit.jupiter.api.extension.ExtensionContext.Namespace;
import org.junit.jupiter.api.extension.ExtensionContext.Store.CloseableResource;
import tenon.Keyspace;
import tenon.Tenon;

/**
 * Gives tests a real cluster, through parameters of the types {@link Keyspace}, {@link Tenon} and {@link LocalCluster}.
 *
 * <p>A test class has one cluster, which starts at its first use and ends with the class. Each test has its own client
 * and its own empty keyspace. The parameters of a constructor or of {@code @BeforeAll} serve the whole class.
 *
 * <p>The program is that of JUnit's configuration parameter {@code tenon.binary}, or of the environment variable
 * TENON_BINARY, or else {@code tenon} in PATH.
 */
public final class TenonExtension implements ParameterResolver {
  /** JUnit closes the values of a store when their test or class ends, in the reverse order of their creation. */
  private record Owned<T>(T value, Consumer<T> end) implements CloseableResource, AutoCloseable {
    @Override public void close() { end.accept(value); }
  }

  private static final int NODES_MAX = 9;
  private static final Set<Class<?>> TYPES = Set.of(Keyspace.class, Tenon.class, LocalCluster.class);

  private final int nodes;

  /** Creates the extension for a cluster of one node, as {@code @ExtendWith} does. */
  public TenonExtension() { this(1); }

  /** Creates the extension for 1 to 9 nodes. Put it into a static field with {@code @RegisterExtension}. */
  public TenonExtension(int nodes) {
    if (nodes < 1 || nodes > NODES_MAX) {
      throw new IllegalArgumentException("a test cluster has 1 to " + NODES_MAX + " nodes, not " + nodes);
    }
    this.nodes = nodes;
  }

  @Override public boolean supportsParameter(ParameterContext parameter, ExtensionContext context) {
    return TYPES.contains(parameter.getParameter().getType());
  }

  @Override public Object resolveParameter(ParameterContext parameter, ExtensionContext context) {
    Class<?> type = parameter.getParameter().getType();
    LocalCluster cluster = cluster(context);
    if (type == LocalCluster.class) return cluster;
    Tenon client = owned(context, Tenon.class, cluster::newClient, Tenon::close);
    if (type == Tenon.class) return client;
    return owned(context, Keyspace.class, () -> client.keyspace(cluster.newKeyspace()), keyspace -> {});
  }

  /** Returns the cluster of the outermost class, which nested classes share. */
  private LocalCluster cluster(ExtensionContext context) {
    ExtensionContext outermost = context;
    while (outermost.getParent().flatMap(ExtensionContext::getTestClass).isPresent()) {
      outermost = outermost.getParent().orElseThrow();
    }
    String installed = System.getenv().getOrDefault("TENON_BINARY", "tenon");
    String binary = context.getConfigurationParameter("tenon.binary").orElse(installed);
    return owned(outermost, LocalCluster.class, () -> LocalCluster.start(binary, nodes), LocalCluster::stop);
  }

  /** Returns the context's own value of a type. Without the ID in the namespace, a store also asks its parents. */
  private <T> T owned(ExtensionContext context, Class<T> type, Supplier<T> start, Consumer<T> end) {
    var store = context.getStore(Namespace.create(TenonExtension.class, nodes, context.getUniqueId()));
    return type.cast(store.getOrComputeIfAbsent(type, absent -> new Owned<>(start.get(), end), Owned.class).value());
  }
}
