package tenon;

import java.util.*;
import java.util.function.UnaryOperator;

/**
 * A search in an index, from {@link Table#where}. Its records are sorted by the indexed value, and then by their IDs.
 * Each method returns a new search.
 *
 * <pre>{@code
 * tx.find(accounts.where("customer").is("alice"));
 * keys.find(holds.where("expiresAt").to(noon).limit(20).after(page.next()));
 * }</pre>
 */
public final class Search<T> {
  final Table<T> table;
  private final List<TableField> fields;
  private final Json request;
  private final int limit;

  Search(Table<T> table, String index, List<TableField> fields) {
    this(table, fields, table.request("find").with("index", index), Integer.MAX_VALUE);
  }

  private Search(Table<T> table, List<TableField> fields, Json request, int limit) {
    this.table = table;
    this.fields = fields;
    this.request = request;
    this.limit = limit;
  }

  /** Finds the records with these values, one for each field of the index. */
  public Search<T> is(Object... values) {
    if (values != null && values.length < fields.size()) throw wrongCount(values);
    return withValues("is", values);
  }

  /** Begins the range at these values of the index's first fields. */
  public Search<T> from(Object... values) { return withValues("from", values); }

  /** Ends the range before these values of the index's first fields. */
  public Search<T> to(Object... values) { return withValues("to", values); }

  /** Begins with the last record. */
  public Search<T> reversed() { return with("reverse", true); }

  /** Finds at most this number of records. Without a limit, all records must fit into memory. */
  public Search<T> limit(int count) {
    if (count < 1) throw new IllegalArgumentException("the limit is " + count + ", and must be at least 1");
    return new Search<>(table, fields, request, count);
  }

  /** Continues at {@link Found#next} of the same search; null begins at the start. */
  public Search<T> after(String cursor) { return with("after", cursor); }

  /** Reads one page. {@code ask} returns the answer to a request. */
  Found<T> firstPage(UnaryOperator<Json> ask) {
    Json answer = ask.apply(request.copy().with("limit", Math.min(limit, Calls.PAGE_ITEMS)));
    return new Found<>(Calls.items(answer).stream().map(table::decoded).toList(), answer.text("next"));
  }

  boolean isCompleteWith(Found<T> page) { return page.next() == null || page.records().size() >= limit; }

  /** Reads all pages up to the limit. */
  Found<T> collect(UnaryOperator<Json> ask) {
    List<T> records = new ArrayList<>();
    for (Search<T> rest = this; ; ) {
      Found<T> page = rest.firstPage(ask);
      records.addAll(page.records());
      if (rest.isCompleteWith(page)) return new Found<>(Collections.unmodifiableList(records), page.next());
      rest = after(page.next()).limit(limit - records.size());
    }
  }

  private Search<T> withValues(String name, Object[] given) {
    Object[] values = given == null ? new Object[] {null} : given;
    if (values.length == 0 || values.length > fields.size()) throw wrongCount(values);
    for (int place = 0; place < values.length; place++) fields.get(place).requireFit(values[place]);
    Object json = JsonParser.parse(Bytes.json(fields.size() == 1 ? values[0] : values).toString());
    if (json == null) throw new IllegalArgumentException("an index of one field has no record with null");
    return with(name, json);
  }

  private Search<T> with(String name, Object value) {
    Json changed = request.copy();
    changed.fields().remove(name);
    return new Search<>(table, fields, changed.with(name, value), limit);
  }

  private IllegalArgumentException wrongCount(Object[] values) {
    return new IllegalArgumentException("the index " + request.text("index") + " has " + fields.size()
        + " fields, but got " + values.length + " values");
  }
}
