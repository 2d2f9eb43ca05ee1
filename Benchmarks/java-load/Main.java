package load;

import com.sun.management.OperatingSystemMXBean;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.lang.management.ManagementFactory;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.Collectors;

/**
 * Keeps calls of Tenon's library or of JDBC in flight, each on a thread.
 * Benchmarks/comparison/libraries.py describes the arguments, the input and the output.
 */
public final class Main {
  private final Plan plan;
  private final Callable<Calls> driver;
  /** The calls of each thread. Connections and prepared statements stay between the turns. */
  private final List<Calls> connected = new ArrayList<>();
  private final ExecutorService threads = Executors.newCachedThreadPool();
  private final OperatingSystemMXBean system = ManagementFactory.getPlatformMXBean(OperatingSystemMXBean.class);

  private Main(Plan plan, Callable<Calls> driver) {
    this.plan = plan;
    this.driver = driver;
  }

  /** Takes a turn for each line of the input. */
  public static void main(String[] arguments) throws Exception {
    String address = arguments[1];
    var plan = Plan.of(arguments[2], Integer.parseInt(arguments[3]), Integer.parseInt(arguments[4]));
    var load = new Main(plan, arguments[0].equals("tenon") ? TenonCalls.driver(address) : JdbcCalls.driver(address));
    try (var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8))) {
      for (String line = input.readLine(); line != null; line = input.readLine()) {
        String[] words = line.split(" ");
        System.out.println(load.takeTurn(Integer.parseInt(words[0]), Double.parseDouble(words[1])));
      }
    } finally {
      load.threads.shutdownNow();
    }
  }

  private String takeTurn(int count, double seconds) throws Exception {
    while (connected.size() < count) connected.add(driver.call());
    long began = System.nanoTime();
    long used = system.getProcessCpuTime();
    long end = began + (long) (seconds * 1e9);
    var workers = new ArrayList<Worker>();
    for (int number = 0; number < count; number++) {
      workers.add(new Worker(connected.get(number), plan.workload(), new Share(plan, number, count), end));
    }
    for (Future<Void> run : threads.invokeAll(workers)) run.get();
    return figures(workers, (System.nanoTime() - began) / 1e9, (system.getProcessCpuTime() - used) / 1e9);
  }

  /** Returns the results of a turn, with the members of {@code tenon bench --json}. */
  private static String figures(List<Worker> workers, double seconds, double processorSeconds) {
    long[] latencies = workers.stream().flatMapToLong(Worker::latencyNanos).sorted().toArray();
    Share.require(latencies.length > 0, "no call has succeeded");
    String written = workers.stream()
        .flatMap(worker -> worker.lastPut().stream())
        .map(put -> "\"%s\":\"%s\"".formatted(put.key(), put.value()))
        .collect(Collectors.joining(","));
    return String.format(Locale.ROOT,
        "{\"opsPerSecond\":%f,\"seconds\":%f,\"errors\":%d,\"clientCpuSeconds\":%f,"
            + "\"latencyMicros\":{\"p50\":%d,\"p99\":%d,\"p999\":%d,\"max\":%d},\"operations\":%d,\"written\":{%s}}",
        latencies.length / seconds, seconds, workers.stream().mapToInt(Worker::errors).sum(), processorSeconds,
        micros(latencies, 0.5), micros(latencies, 0.99), micros(latencies, 0.999), micros(latencies, 1),
        latencies.length, written);
  }

  private static long micros(long[] sortedNanos, double rank) {
    return sortedNanos[(int) (rank * (sortedNanos.length - 1))] / 1_000;
  }
}
