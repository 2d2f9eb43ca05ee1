package tenon;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.math.BigDecimal;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.Collections;
import java.util.HexFormat;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * Runs the commands of conductor.py with the Java library. scenarios.txt describes them.
 *
 * <p>The driver is in the library's package to borrow its JSON, and to age its connections.
 */
final class Driver {
  /** The error of an application. */
  private static final class Thrown extends Exception {
    private static final long serialVersionUID = 1;
  }

  private interface Scope {
    Object run(Json command) throws Exception;
  }

  private static final BufferedReader INPUT = new BufferedReader(new InputStreamReader(System.in, UTF_8));
  private static Tenon client;
  /** The job of the last command {@code job}. */
  private static Job<String> job;

  public static void main(String[] arguments) throws Exception {
    for (Json connect = Json.parse(INPUT.readLine()); connect != null; ) {
      List<String> files = strings(connect, "certificate");
      Path certificate = files.isEmpty() ? null : Path.of(files.get(0));
      Path key = files.isEmpty() ? null : Path.of(files.get(1));
      var tls = connect.has("ca") ? Tenon.tls(Path.of(connect.text("ca")), certificate, key) : null;
      try (var tenon = new Tenon(strings(connect, "endpoints"), connect.text("token"), tls)) {
        client = tenon;
        String name = connect.has("keyspace") ? connect.text("keyspace") : "default";
        Keyspace keys = tenon.keyspace(name).withTimeout(duration(connect, "timeoutMs"));
        connect = serve("open", command -> run(keys, command));
      }
    }
  }

  /** Sends {@code first}, and answers commands. Returns the command that ends the scope. */
  private static Json serve(Object first, Scope scope) throws Exception {
    for (Object answer = first; ; ) {
      System.out.write(Json.encoded(answer).followedBy('\n').toArray());
      System.out.flush();
      String line = INPUT.readLine();
      Json command = line == null ? null : Json.parse(line);
      if (command == null || List.of("connect", "commit", "throw", "end").contains(command.text("op"))) return command;
      if (command.has("closeClientAfterMs")) {
        CompletableFuture.delayedExecutor(command.number("closeClientAfterMs"), TimeUnit.MILLISECONDS).execute(client::close);
      }
      try {
        answer = scope.run(command);
      } catch (Thrown thrown) {
        answer = "thrown";
      } catch (InterruptedException interrupt) {
        answer = "interrupted";
      } catch (TenonException error) {
        answer = new Json().with("error", camel(error.kind())).with("outcome", camel(error.outcome()))
            .with("failedKey", shown(error.failedKey())).with("current", shown(error.current()))
            .with("message", error.getMessage());
      }
    }
  }

  private static Object run(Keyspace given, Json command) throws Exception {
    Keyspace keys = command.has("timeoutMs") ? given.withTimeout(duration(command, "timeoutMs")) : given;
    Bytes key = data(command, "key");
    Duration lifetime = duration(command, "expiresInMs");
    return switch (command.text("op")) {
      case "version" -> keys.get(key).map(item -> "" + item.version()).orElse(null);
      case "put" -> "" + keys.put(key, data(command, "value"), condition(command), lifetime);
      case "delete" -> keys.delete(key, condition(command));
      case "add" -> keys.add(key, command.number("amount"), min(command), max(command), lifetime, !command.has("keep"));
      case "deleteRange" -> keys.deleteRange(range(command));
      case "deleteAll" -> keys.deleteRange(Range.ALL, true);
      case "page" -> {
        Page page = keys.page(range(command), limit(command), command.text("after"), command.is("reverse"));
        yield new Json().with("values", shown(page.items())).with("next", page.next());
      }
      case "pack" -> HexFormat.of().formatHex(key.toArray());
      case "unpack" ->
          Tuple.unpack(Bytes.of(Base64.getDecoder().decode(command.text("base64")))).equals(part(command.fields().get("key")));
      case "transaction" -> keys.transaction(Driver::work);
      case "once" ->
          (command.has("keepsDecline") ? keys.keepingDeclines() : keys).once(key, Bills.request(command), null, Driver::work);
      case "record" -> keys.get(Bills.TABLE, command.number("id"));
      case "find" -> Bills.find(keys::find, command);
      case "buildIndexes" -> {
        keys.buildIndexes(Bills.TABLE);
        yield null;
      }
      case "dropIndex" -> {
        keys.dropIndex(Bills.TABLE, command.text("index"));
        yield null;
      }
      case "consume" -> consume(keys, command);
      case "failedJobs", "retry" -> Bills.failedJobs(keys, command);
      case "slowScan" -> scanSlowly(keys, command);
      case "snapshot", "watch", "lock" -> open(keys, command);
      case "threads" ->
          Thread.getAllStackTraces().keySet().stream().map(Thread::getName).filter(name -> name.startsWith("tenon-")).toList();
      case "idle" -> idle(keys.calls.transport(), command.number("ms"));
      case "transfers" -> transfers(keys, command);
      default -> read(keys, command);
    };
  }

  private static String open(Keyspace keys, Json command) throws Exception {
    if (command.text("op").equals("snapshot")) {
      Snapshot snapshot = command.is("hold") ? keys.heldSnapshot(range(command)) : keys.snapshot(range(command));
      serve("open", inner -> read(snapshot, inner));
    } else if (command.text("op").equals("watch")) {
      try (Watch watch = keys.watch(range(command), command.text("after"), true, command.is("withProgress"))) {
        serve("open", inner -> inner.text("op").equals("next") ? next(watch, inner) : run(keys, inner));
      }
    } else {
      try (Lock lock = keys.lock(data(command, "key"), duration(command, "leaseMs"), duration(command, "waitMs"))) {
        serve("" + lock.token(), inner -> switch (inner.text("op")) {
          case "guarded" -> guarded(keys, lock, inner);
          case "transaction" -> keys.transaction(tx -> {
            if (inner.is("guarded")) tx.require(lock);
            return work(tx);
          });
          case "isHeld" -> lock.isHeld();
          default -> run(keys, inner);
        });
      }
    }
    return "closed";
  }

  /**
   * Begins to scan a snapshot, waits for {@code end}, and returns the count of each value. A scan returns a list, so the
   * driver cannot pause it. It stops one scan at its second page instead, and makes another one after the wait.
   */
  private static Map<String, Long> scanSlowly(Keyspace keys, Json command) throws Exception {
    Snapshot snapshot = keys.snapshot(range(command));
    snapshot.scan(range(command), Calls.PAGE_ITEMS + 1, false);
    serve("open", inner -> run(keys, inner));
    return snapshot.scan(range(command)).stream().collect(Collectors.groupingBy(Item::text, Collectors.counting()));
  }

  /** Runs a consumer with one worker until {@code end}. Its handler waits for the conductor's verdict. */
  private static String consume(Keyspace keys, Json command) throws Exception {
    var jobs = new LinkedBlockingQueue<Job<String>>();
    var verdicts = new LinkedBlockingQueue<Boolean>();
    Duration lease = command.has("leaseMs") ? duration(command, "leaseMs") : Duration.ofMinutes(10);
    QueueConsumer consumer = keys.consume(Bills.OUTBOX, 1, lease, next -> {
      jobs.add(next);
      if (!verdicts.take()) throw new Thrown();
    });
    try (consumer) {
      serve("open", inner -> {
        if (!inner.text("op").equals("job")) return run(keys, inner);
        job = jobs.take();
        Json end = serve(Map.of("message", job.message(), "id", job.id(), "attempt", job.attempt()), each -> run(keys, each));
        if (end == null || end.text("op").equals("end")) return "closed";
        verdicts.add(end.text("op").equals("commit"));
        return end.text("op").equals("commit") ? "done" : "thrown";
      });
    }
    return "closed";
  }

  /** Ages the idle connections, because a JVM cannot sleep on a faked monotonic clock. */
  private static String idle(Transport transport, long millis) {
    for (var node : transport.nodes.all()) {
      node.idle.forEach(connection -> connection.idleSince -= millis);
      var link = transport.links.usable(node);
      if (link != null) link.usedAt -= millis;
    }
    return "closed";
  }

  private static Object next(Watch watch, Json command) {
    if (command.has("closeAfterMs")) {
      CompletableFuture.delayedExecutor(command.number("closeAfterMs"), TimeUnit.MILLISECONDS).execute(watch::close);
    }
    return shown(watch.next());
  }

  private static boolean guarded(Keyspace keys, Lock lock, Json command) {
    try {
      return keys.transaction(tx -> {
        tx.require(lock);
        tx.put(data(command, "key"), data(command, "value"));
        return true;
      });
    } catch (TenonException error) {
      if (error.kind() != TenonException.Kind.LOCK_LOST) throw error;
      return false;
    }
  }

  private static Object read(Reads scope, Json command) {
    return shown(switch (command.text("op")) {
      case "get" -> scope.get(data(command, "key"));
      case "getMany" -> scope.getMany(((List<?>) command.fields().get("keys")).stream().map(Driver::data).toList());
      case "scan" -> scope.scan(range(command), limit(command), command.is("reverse"));
      default -> throw new IllegalArgumentException(command.toString());
    });
  }

  private static String work(Transaction tx) throws Exception {
    Json end = serve("run", command -> {
      Bytes key = data(command, "key");
      switch (command.text("op")) {
        case "put" -> tx.put(key, data(command, "value"), duration(command, "expiresInMs"));
        case "delete" -> tx.delete(key);
        case "add" -> tx.add(key, command.number("amount"), min(command), max(command), null);
        case "adjust" -> tx.adjust(key, command.number("amount"), min(command), max(command));
        case "append" -> tx.append(key, data(command, "value"));
        case "insert", "store" -> Bills.store(tx, command);
        case "remove" -> tx.delete(Bills.TABLE, command.number("id"));
        case "enqueue" -> Bills.enqueue(tx, command);
        case "finish" -> tx.finish(job);
        case "record" -> {
          return tx.get(Bills.TABLE, command.number("id"));
        }
        case "find" -> {
          return Bills.find(tx::find, command);
        }
        default -> {
          return read(tx, command);
        }
      }
      return null;
    });
    if (end != null && end.is("interrupt")) throw new InterruptedException();
    if (end == null || !end.text("op").equals("commit")) throw new Thrown();
    return end.has("result") ? end.text("result") : "done";
  }

  /** Returns the number of transfers that have moved money. */
  private static int transfers(Keyspace keys, Json command) throws Exception {
    List<Callable<Integer>> workers = new ArrayList<>();
    while (workers.size() < command.number("workers")) {
      boolean reads = workers.size() < command.number("readers");
      workers.add(() -> {
        int moved = 0;
        for (long left = command.number("each"); left > 0; left--) moved += transfer(keys, command, reads) ? 1 : 0;
        return moved;
      });
    }
    var pool = Executors.newCachedThreadPool();
    try {
      int moved = 0;
      for (Future<Integer> worker : pool.invokeAll(workers)) moved += worker.get();
      return moved;
    } finally {
      pool.shutdown();
    }
  }

  private static boolean transfer(Keyspace keys, Json command, boolean reads) {
    var random = ThreadLocalRandom.current();
    long accounts = command.number("accounts"), first = random.nextLong(accounts), amount = random.nextLong(1, 51);
    Bytes from = Bytes.of("bank/" + first), to = Bytes.of("bank/" + (first + random.nextLong(1, accounts)) % accounts);
    try {
      return keys.transaction(tx -> {
        if (command.has("counter")) tx.adjust(data(command, "counter"), 1, Long.MIN_VALUE, Long.MAX_VALUE);
        if (!reads) {
          tx.adjust(from, -amount, min(command), Long.MAX_VALUE);
          tx.adjust(to, amount, Long.MIN_VALUE, Long.MAX_VALUE);
          return true;
        }
        var before = tx.getMany(List.of(from, to)).stream().map(item -> Long.parseLong(item.map(Item::text).orElse("0"))).toList();
        if (before.get(0) - amount < min(command)) throw new Thrown();
        tx.put(from, Bytes.of("" + (before.get(0) - amount)));
        tx.put(to, Bytes.of("" + (before.get(1) + amount)));
        return true;
      });
    } catch (Thrown thrown) {
      return false;
    } catch (TenonException error) {
      if (error.kind() != TenonException.Kind.CONDITION_FAILED) throw error;
      return false;
    }
  }

  private static Bytes data(Json command, String name) { return command.has(name) ? data(command.fields().get(name)) : null; }

  private static Bytes data(Object json) { return part(json) instanceof List<?> parts ? Tuple.pack(parts.toArray()) : Bytes.of((String) json); }

  /** Returns a part of a key from the notation of Tests/Vectors/tuples.json. */
  private static Object part(Object json) {
    if (json instanceof List<?> parts) return parts.stream().map(Driver::part).toList();
    if (json instanceof BigDecimal number) return number.toBigIntegerExact();
    if (!(json instanceof Map<?, ?> map)) return json;
    String text = (String) map.values().iterator().next();
    return switch ((String) map.keySet().iterator().next()) {
      case "bytes" -> Bytes.of(Base64.getDecoder().decode(text));
      case "double" -> Double.valueOf(text.replace("inf", "Infinity"));
      case "uuid" -> new UUID(HexFormat.fromHexDigitsToLong(text, 0, 16), HexFormat.fromHexDigitsToLong(text, 16, 32));
      default -> new Tuple.Stamp(Long.parseLong(text.split(" ")[0]), Integer.parseInt(text.split(" ")[1]));
    };
  }

  private static Object shown(Object value) {
    if (value instanceof Optional<?> optional) return shown(optional.orElse(null));
    if (value instanceof List<?> list) return list.stream().map(Driver::shown).toList();
    if (value instanceof Item item) return shown(item.value());
    if (value instanceof Watch.Event event) return Map.of("changes", shown(event.changes()), "position", event.position());
    if (value instanceof Watch.Put put) return shown(List.of("put", put.key(), put.value()));
    if (value instanceof Watch.Delete delete) return shown(List.of("delete", delete.key()));
    if (value instanceof Watch.DeleteRange range) return shown(Arrays.asList("deleteRange", range.keys().from(), range.keys().to()));
    if (!(value instanceof Bytes bytes)) return value;
    return Bytes.of(bytes.toString()).equals(bytes) ? bytes.toString() : HexFormat.of().formatHex(bytes.toArray());
  }

  private static Range range(Json command) {
    return part(command.fields().get("prefix")) instanceof List<?> parts ? Range.tuple(parts.toArray()) : Range.prefix(command.text("prefix"));
  }

  private static Condition condition(Json command) {
    if (command.has("ifVersion")) return Condition.version(command.number("ifVersion"));
    if (command.has("ifValue")) return Condition.value(data(command, "ifValue"));
    return command.has("ifAbsent") ? Condition.ABSENT : Condition.NONE;
  }

  private static List<String> strings(Json command, String name) {
    return ((List<?>) command.fields().getOrDefault(name, Collections.emptyList())).stream().map(String.class::cast).toList();
  }

  private static Duration duration(Json command, String name) { return command.has(name) ? Duration.ofMillis(command.number(name)) : null; }

  private static long min(Json command) { return command.has("min") ? command.number("min") : Long.MIN_VALUE; }

  private static long max(Json command) { return command.has("max") ? command.number("max") : Long.MAX_VALUE; }

  private static int limit(Json command) { return command.has("limit") ? (int) command.number("limit") : Integer.MAX_VALUE; }

  private static String camel(Enum<?> name) {
    return Pattern.compile("_(.)").matcher(name.name().toLowerCase(Locale.ROOT)).replaceAll(letter -> letter.group(1).toUpperCase(Locale.ROOT));
  }
}
