package tenon.junit;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.*;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.ReadWriteLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;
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
  /** Commands share this lock. The stop waits for them, because an exit can come while one of them starts nodes. */
  private final ReadWriteLock commands = new ReentrantReadWriteLock();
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
    try {
      Runtime.getRuntime().addShutdownHook(cluster.stopAtExit);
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
  public String run(String... words) {
    commands.readLock().lock();
    try {
      return program.run(List.of(words));
    } finally {
      commands.readLock().unlock();
    }
  }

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
    // A temporary folder can be in memory, which a node refuses by default. Tests need only a small log.
    run("cluster", "start", "--nodes", Integer.toString(nodes), "--base-port", "0",
        "--serve-option=allow-volatile", "--serve-option=segment-bytes=9MiB");
    run("access", "grant", PRINCIPAL, "all-data", "--timeout", "60s");
    token = run("access", "token", "create", PRINCIPAL, "--timeout", "60s");
    Status status = Bytes.of(run("status", "--json", "--timeout", "60s")).decoded(Status.class);
    endpoints = status.nodes.stream().map(Node::http).filter(Objects::nonNull).toList();
  }

  private void stopNodes() {
    commands.writeLock().lock();
    try {
      if (Files.exists(folder.resolve(DATA))) run("cluster", "stop");
      if (Files.exists(folder)) deleteFolder();
    } finally {
      commands.writeLock().unlock();
    }
  }

  private void deleteFolder() {
    try (Stream<Path> files = Files.walk(folder)) {
      for (Path file : files.sorted(Comparator.reverseOrder()).toList()) Files.delete(file);
    } catch (IOException error) {
      throw new UncheckedIOException(error);
    }
  }
}
