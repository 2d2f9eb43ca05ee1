package tenon;

import java.time.Duration;
import java.util.*;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import tenon.Attempts.Reply;
import tenon.Attempts.Request;
import tenon.TenonException.Kind;

/**
 * Sends the operations of a keyspace. Without a deadline, each has the whole timeout. Without {@code at}, reads see
 * the newest values. {@code history} has issued {@code at}: an abandoned primary can issue the same versions as its
 * successor.
 */
record Calls(Transport transport, String keyspace, long timeout, Long deadline, Long at, long history) {
  static final int PAGE_ITEMS = 1_000;

  Calls(Transport transport, String keyspace, long timeout) { this(transport, keyspace, timeout, null, null, 0); }

  /** Returns the deadline of a call that starts now. */
  long end() { return deadline != null ? deadline : Transport.now() + timeout; }

  /** Returns calls that read at a version that has just arrived, or for null the newest values. */
  Calls reading(Long version, Long until) {
    return new Calls(transport, keyspace, timeout, until, version, transport.epochs.history());
  }

  /** Returns the same calls with one deadline, which counts from now. */
  Calls startingNow() { return new Calls(transport, keyspace, timeout, end(), at, history); }

  String path(String route) { return "/v1/" + route + "/" + escaped(Bytes.of(keyspace)); }

  /** Returns bytes as a part of a URL. */
  static String escaped(Bytes bytes) { return HexFormat.of().withPrefix("%").formatHex(bytes.array); }

  /** Returns an operation on one key, as a request or as a step. The lifetime may be null. */
  static Json operation(String op, Bytes key, Duration lifetime) {
    return new Json().with("op", op).with("key64", key.base64())
        .with("expiresInMs", lifetime == null ? null : lifetime.toMillis());
  }

  static Json addition(String op, Bytes key, long amount, long min, long max, Duration lifetime, boolean keeps) {
    return operation(op, key, lifetime).with("amount", amount)
        .with("min", min == Long.MIN_VALUE ? null : min).with("max", max == Long.MAX_VALUE ? null : max)
        .with("keepLifetime", lifetime == null && keeps ? null : keeps);
  }

  <T> T run(Call<T> call) { return call.result().apply(transport.send(call.request(), end())); }

  <T> CompletableFuture<T> start(Call<T> call) { return FutureCall.start(transport, call, end()); }

  /** Runs an operation in JSON, if possible at the leader of {@code key}, which may be null. */
  Json run(Json body, Bytes key, boolean isWrite) { return run(call(body, key, isWrite)); }

  Call<Json> call(Json body, Bytes key, boolean isWrite) {
    return new Call<>(request(body, key, isWrite), reply -> checked(reply).json());
  }

  Call<Optional<Item>> get(Bytes key) {
    if (at != null) return many(List.of(key)).map(items -> items.get(0));
    return new Call<>(new Request(Operation.get(keyspace, key), false, 0), reply -> {
      if (reply.items() == null) return reply.json().list("items").get(0).item(key);
      return reply.items().isEmpty() ? Optional.empty() : Optional.of(reply.items().get(0));
    });
  }

  /** Reads at least one key. */
  Call<List<Optional<Item>>> getMany(List<Bytes> keys) {
    return keys.size() == 1 ? get(keys.get(0)).map(List::of) : many(keys);
  }

  Call<Long> put(Bytes key, Bytes value, Condition condition, Duration lifetime) {
    if (condition.json != null || lifetime != null) {
      Json request = operation("put", key, lifetime).with("value64", value.base64()).with("if", condition.json);
      return call(request, key, true).map(answer -> answer.number("version"));
    }
    return new Call<>(new Request(Operation.put(keyspace, key, value), true, 0),
        reply -> reply.items() == null ? reply.json().number("version") : reply.items().get(0).version());
  }

  Call<Boolean> delete(Bytes key, Condition condition) {
    return call(operation("delete", key, null).with("if", condition.json), key, true).map(answer -> answer.is("found"));
  }

  Call<Long> add(Bytes key, long amount, long min, long max, Duration lifetime, boolean keepsExpiry) {
    Json request = addition("add", key, amount, min, max, lifetime, keepsExpiry);
    return call(request, key, true).map(answer -> answer.number("value"));
  }

  Call<Page> page(Range keys, int limit, String after, boolean reverse) {
    Json request = keys.json().with("op", "page").with("limit", limit).with("after", after).with("reverse", reverse);
    return new Call<>(request(request.with("at", at), keys.from(), false),
        reply -> new Page(items(checked(reply)), reply.json().text("next")));
  }

  /** Returns the version of a snapshot. */
  Call<Long> snapshot(List<Range> ranges, boolean holds) {
    Json request = new Json().with("op", "snapshot").with("of", ranges.stream().map(Range::json).toList());
    request.with("hold", holds ? true : null);
    return call(request, ranges.get(0).from(), false).map(answer -> answer.number("version"));
  }

  /** Reads a range. The token of each page carries the instant of the first page. */
  List<Item> scan(Range keys, int limit, boolean reverse) {
    if (limit > 0 && limit <= PAGE_ITEMS) {
      // A page needs only the tablets that it reaches, but large values can end it early.
      Page first = run(page(keys, limit, null, reverse));
      if (first.next() == null || first.items().size() == limit) return first.items();
    }
    List<Item> items = new ArrayList<>();
    for (String token = null; items.size() != limit && !keys.from().equals(keys.to()); ) {
      Json request = keys.json().with("op", "scan").with("limit", Math.min(limit - items.size(), PAGE_ITEMS));
      request.with("page", token).with("reverse", reverse).with("at", at);
      Bytes near = items.isEmpty() ? keys.from() : items.get(items.size() - 1).key();
      Reply reply = checked(transport.send(request(request, near, false), end()));
      items.addAll(items(reply));
      if ((token = reply.json().text("page")) == null) break;
    }
    return items;
  }

  /** Searches an index. If one answer is not enough, all pages are read again at one version. */
  <T> Found<T> find(Search<T> search) {
    Range keys = search.table.keys();
    if (at != null) return search.collect(request -> run(request.with("at", at), keys.from(), false));
    Found<T> first = search.firstPage(request -> run(request, keys.from(), false));
    if (search.isCompleteWith(first)) return first;
    return reading(run(snapshot(List.of(keys), false)), deadline).find(search);
  }

  private Call<List<Optional<Item>>> many(List<Bytes> keys) {
    Json request = new Json().with("op", "getMany").with("keys64", keys).with("at", at);
    return call(request, keys.get(0), false).map(answer -> {
      List<Json> items = answer.list("items");
      return IntStream.range(0, keys.size()).mapToObj(place -> items.get(place).item(keys.get(place))).toList();
    });
  }

  private Request request(Json body, Bytes key, boolean isWrite) {
    return new Request(Operation.of(keyspace, key, body), isWrite, 0);
  }

  private Reply checked(Reply reply) {
    if (at == null || history == transport.epochs.history()) return reply;
    throw Kind.HISTORY_GONE.error("a promotion or a recovery has ended the snapshot: read the keys again");
  }

  private static List<Item> items(Reply reply) { return reply.items() != null ? reply.items() : items(reply.json()); }

  static List<Item> items(Json answer) {
    return answer.list("items").stream()
        .map(item -> new Item(item.bytes("key"), item.bytes("value"), item.number("version"))).toList();
  }
}
