import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.regex.Pattern;
import tenon.Bytes;
import tenon.Page;
import tenon.Tenon;
import tenon.TenonException;

/** Runs the commands of test_ledgers.py with the class of Examples/Ledger/java. */
final class LedgerDriver {
  record Connect(List<String> endpoints, String token, long timeoutMs) {}

  record Command(String call, String name, Long seconds, String after, Ledger.Account account, Ledger.Transfer transfer) {}

  record Statement(List<Ledger.Entry> entries, String next) {}

  private static final List<Ledger.Transfer> PUBLISHED = new CopyOnWriteArrayList<>();

  private LedgerDriver() {}

  public static void main(String[] arguments) throws IOException {
    var input = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    Connect connect = Bytes.of(input.readLine()).decoded(Connect.class);
    try (var tenon = new Tenon(connect.endpoints(), connect.token())) {
      var ledger = new Ledger(tenon.keyspace("default").withTimeout(Duration.ofMillis(connect.timeoutMs())));
      System.out.println(Bytes.json("open"));
      input.lines().forEach(line -> System.out.println(Bytes.json(answer(ledger, Bytes.of(line).decoded(Command.class)))));
    }
  }

  private static Object answer(Ledger ledger, Command command) {
    try {
      return read(ledger, command);
    } catch (Ledger.Refusal refusal) {
      return Map.of("refusal", refusal.getMessage());
    } catch (TenonException error) {
      String kind = Pattern.compile("_(.)").matcher(error.kind().name().toLowerCase(Locale.ROOT))
          .replaceAll(letter -> letter.group(1).toUpperCase(Locale.ROOT));
      return Map.of("error", kind, "message", error.getMessage());
    }
  }

  private static Object read(Ledger ledger, Command command) {
    return switch (command.call()) {
      case "holds" -> ledger.holdsExpiringWithin(command.seconds()).stream().map(Ledger.Hold::transfer).toList();
      case "balances" -> ledger.balances(command.name());
      case "audit" -> ledger.audit();
      case "statement" -> {
        Page page = ledger.statement(command.name(), command.after());
        yield new Statement(page.items().stream().map(item -> item.decoded(Ledger.Entry.class)).toList(), page.next());
      }
      case "published" -> List.copyOf(PUBLISHED);
      default -> write(ledger, command);
    };
  }

  private static String write(Ledger ledger, Command command) {
    switch (command.call()) {
      case "open" -> ledger.open(command.account());
      case "transfer" -> ledger.transfer(command.transfer());
      case "hold" -> ledger.hold(command.transfer(), command.seconds());
      case "capture" -> ledger.capture(command.name());
      case "work" -> {
        ledger.expireHolds();
        ledger.publish(PUBLISHED::add);
      }
      default -> throw new IllegalArgumentException(command.toString());
    }
    return "done";
  }
}
