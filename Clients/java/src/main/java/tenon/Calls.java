package tenon;

import java.time.Duration;
import java.util.*;
import java.util.stream.IntStream;

/**
 * Sends the operations of a keyspace. Without a deadline, each has the whole timeout. Without {@code at}, reads see
 * the newest values.
 */
record Calls(Transport transport, String keyspace, long timeout, Long deadline, Long at) {
  static final int PAGE_ITEMS = 1_000;

  /** Returns the deadline of a call that starts now. */
  long end() { return deadline != null ? deadline : Transport.now() + timeout; }

  Calls reading(Long version, Long until) { return new Calls(transport, keyspace, timeout, until, version); }

  /** Returns the same calls with one deadline, which counts from now. */
  Calls startingNow() { return reading(at, end()); }

  String path(String route) { return "/v1/" + route + "/" + escaped(Bytes.of(keyspace)); }

  /** Returns bytes as a part of a URL. */
  static String escaped(Bytes bytes) { return HexFormat.of().withPrefix("%").formatHex(bytes.array); }

  /** Returns an operation on one key, as a request or as a step. The lifetime may be null. */
  static Json operation(String op, Bytes key, Duration lifetime) {
    return new Json().with("op", op).with("key64", key.base64())
        .with("expiresInMs", lifetime == null ? null : lifetime.toMillis());
  }

  static Json addition(String op, Bytes key, long amount, long min, long max, Duration lifetime, boolean keeps) {
    return operation(op, key, lifetime).with("amount", amount).with("min", min).with("max", max)
        .with("keepLifetime", lifetime == null && keeps ? null : keeps);
  }

  Json run(Json body, boolean isWrite) {
    var request = new Attempts.Request("POST", "/v1/op", "", body.with("keyspace", keyspace), isWrite, 0);
    return transport.send(request, end()).json();
  }

  List<Optional<Item>> getMany(List<Bytes> keys) {
    if (keys.isEmpty()) return List.of();
    Json request = new Json().with("op", "getMany").with("keys64", keys.stream().map(Bytes::base64).toList());
    List<Json> items = run(request.with("at", at), false).list("items");
    return IntStream.range(0, keys.size()).mapToObj(place -> items.get(place).item(keys.get(place))).toList();
  }

  Page page(Range keys, int limit, String after, boolean reverse) {
    Json request = keys.json().with("op", "page").with("limit", limit).with("after", after).with("reverse", reverse);
    Json answer = run(request.with("at", at), false);
    return new Page(items(answer), answer.text("next"));
  }

  /** Reads a range. The token of each page carries the instant of the first page. */
  List<Item> scan(Range keys, int limit, boolean reverse) {
    if (limit > 0 && limit <= PAGE_ITEMS) {
      // A page needs only the tablets that it reaches, but large values can end it early.
      Page first = page(keys, limit, null, reverse);
      if (first.next() == null || first.items().size() == limit) return first.items();
    }
    List<Item> items = new ArrayList<>();
    for (String token = null; items.size() != limit && !keys.from().equals(keys.to()); ) {
      Json request = keys.json().with("op", "scan").with("limit", Math.min(limit - items.size(), PAGE_ITEMS));
      Json answer = run(request.with("page", token).with("reverse", reverse).with("at", at), false);
      items.addAll(items(answer));
      if ((token = answer.text("page")) == null) break;
    }
    return items;
  }

  private static List<Item> items(Json answer) {
    return answer.list("items").stream()
        .map(item -> new Item(item.bytes("key"), item.bytes("value"), item.number("version"))).toList();
  }
}
