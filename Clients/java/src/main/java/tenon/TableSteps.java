package tenon;

import java.util.*;
import java.util.function.BiConsumer;

/**
 * Lets the node continue a transaction with the rules of a table. The transaction holds its mutex during each method,
 * so no other thread can read or write between a request and its answer.
 */
final class TableSteps {
  private final Calls calls;
  private final TransactionView view;
  private final BiConsumer<Bytes, Json> write;

  /** {@code write} adds a step to the transaction. */
  TableSteps(Calls calls, TransactionView view, BiConsumer<Bytes, Json> write) {
    this.calls = calls;
    this.view = view;
    this.write = write;
  }

  <T> Found<T> find(Search<T> search) {
    return search.collect(request -> {
      Json answer = ask(search.table, request.with("at", calls.at()));
      accept(answer);
      return answer;
    });
  }

  void insert(Table<?> table, List<Bytes> values) {
    accept(change(table, values.stream().map(value -> change("insert", value)).toList()));
  }

  void delete(Table<?> table, List<?> ids) {
    List<Json> changes = ids.stream().map(id -> new Json().with("op", "delete").with("id", table.idJson(id))).toList();
    accept(change(table, changes));
  }

  /**
   * Stores records, and keeps their unknown fields. The answer shows the stored records, so a further request is needed
   * only if one of them has such fields and was not read before.
   */
  void put(Table<?> table, List<Bytes> values) {
    List<Bytes> keys = values.stream().map(table::keyOfRecord).toList();
    List<Json> changes = puts(table, keys, values);
    while (true) {
      Json answer = change(table, changes);
      List<Json> informed = puts(table, keys, values);
      if (informed.equals(changes)) {
        accept(answer);
        return;
      }
      changes = informed;
    }
  }

  private List<Json> puts(Table<?> table, List<Bytes> keys, List<Bytes> values) {
    List<Json> changes = new ArrayList<>();
    Map<Bytes, Bytes> earlier = new HashMap<>();
    for (int place = 0; place < keys.size(); place++) {
      Json change = change("put", values.get(place));
      Bytes replaced = earlier.put(keys.get(place), values.get(place));
      if (replaced == null) addKnown(change, table, keys.get(place));
      else if (table.hasClass()) change.with("known", replaced.toString());
      changes.add(change);
    }
    return changes;
  }

  /** Adds the stored record as this program would write it, if that differs from the stored bytes. */
  private void addKnown(Json change, Table<?> table, Bytes key) {
    if (!table.hasClass() || !view.knowsOrHasReplaced(key)) return;
    view.item(key).map(Item::value).ifPresent(stored -> {
      Bytes known = table.rewritten(stored);
      if (!stored.equals(known)) change.fields().put("known", known == null ? null : known.toString());
    });
  }

  private static Json change(String op, Bytes value) {
    return new Json().with("op", op).with("value", value.toString());
  }

  private Json change(Table<?> table, List<Json> changes) {
    return changes.isEmpty() ? new Json() : ask(table, table.request("changeRecords").with("changes", changes));
  }

  /** Sends a request. Its reads count even if it is refused, because they are the reason. */
  private Json ask(Table<?> table, Json request) {
    Json answer = calls.run(request.with("within", view.within(table.keys())), table.keys().from(), false);
    view.takeReads(answer);
    return answer;
  }

  private void accept(Json answer) {
    if (answer.has("refusal")) throw TenonException.ofRefusal(answer.object("refusal"));
    for (Json step : answer.list("then")) write.accept(step.bytes("key"), step);
  }
}
