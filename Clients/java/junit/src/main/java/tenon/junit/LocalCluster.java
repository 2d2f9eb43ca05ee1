package tenon.junit;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.*;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import tenon.Bytes;
import tenon.Tenon;

/** Real nodes on free ports of loopback, with their data in a temporary folder. {@link TenonExtension} starts them. */
public final class LocalCluster {
  private record Status(List<Node> nodes) {}

  private record Node(String http) {}

  private static final String PRINCIPAL = "junit";
  /** Each command finds the cluster in this folder below its working directory. */
  private static final String DATA = ".tenon";

  private final Path folder;
  private final Program program;
  private final Thread stopAtExit = new Thread(this::stopNodes, "tenon-junit-exit");
  private final AtomicBoolean isStopped = new AtomicBoolean();
  private final AtomicInteger keyspaces = new AtomicInteger();
  private List<String> endpoints;
  private String token;

  private LocalCluster(String binary) {
    try {
      folder = Files.createTempDirectory("tenon-junit-");
    } catch (IOException error) {
      throw new UncheckedIOException(error);
    }
    program = new Program(binary, folder);
  }

  /** Returns a cluster that serves. A failed start leaves no process and no file. */
  static LocalCluster start(String binary, int nodes) {
    var cluster = new LocalCluster(binary);
    Runtime.getRuntime().addShutdownHook(cluster.stopAtExit);
    try {
      cluster.startNodes(nodes);
      return cluster;
    } catch (RuntimeException failure) {
      try {
        cluster.stop();
      } catch (RuntimeException further) {
        failure.addSuppressed(further);
      }
      throw failure;
    }
  }

  /** Returns the URLs of the nodes. */
  public List<String> endpoints() { return endpoints; }

  /** Returns a token with the role {@code all-data}. */
  public String token() { return token; }

  /**
   * Runs a command as the cluster's admin, such as {@code run("cluster", "kill", "leader")}, and returns its output.
   *
   * @throws IllegalStateException if the command fails, or takes more than two minutes
   */
  public String run(String... words) { return program.run(List.of(words)); }

  Tenon newClient() { return new Tenon(endpoints, token); }

  /** Creates an empty keyspace, and returns its name. */
  String newKeyspace() {
    String name = "test-" + keyspaces.incrementAndGet();
    run("keyspace", "create", name, "--timeout", "60s");
    return name;
  }

  /** Ends the nodes, and deletes their data. */
  void stop() {
    stopNodes();
    Runtime.getRuntime().removeShutdownHook(stopAtExit);
  }

  private void startNodes(int nodes) {
    // A temporary folder can be in memory, which a node refuses by default.
    run("cluster", "start", "--nodes", Integer.toString(nodes), "--base-port", "0", "--serve-option", "allow-volatile");
    run("access", "grant", PRINCIPAL, "all-data", "--timeout", "60s");
    token = run("access", "token", "create", PRINCIPAL, "--timeout", "60s");
    Status status = Bytes.of(run("status", "--json", "--timeout", "60s")).decoded(Status.class);
    endpoints = status.nodes.stream().map(Node::http).filter(Objects::nonNull).toList();
  }

  private void stopNodes() {
    if (isStopped.getAndSet(true)) return;
    if (Files.exists(folder.resolve(DATA))) run("cluster", "stop");
    try (Stream<Path> files = Files.walk(folder)) {
      for (Path file : files.sorted(Comparator.reverseOrder()).toList()) Files.delete(file);
    } catch (IOException error) {
      throw new UncheckedIOException(error);
    }
  }
}
