package load;

import java.sql.SQLException;
import java.util.List;

/** One call of each workload, for one thread. */
interface Calls {
  int SCAN_LIMIT = 100;

  /** Returns the value of a key, or null. */
  String get(String key) throws SQLException;

  void put(Share.Row row) throws SQLException;

  /** Returns up to {@link #SCAN_LIMIT} rows in order. */
  List<Share.Row> scan(String first) throws SQLException;

  /** Reads both accounts in a transaction, and writes them with one cent moved. */
  void move(Share.Accounts accounts) throws SQLException;

  /** Books a business key, a debit with a bound, a credit, and two statement entries. */
  void pay(Share.Payment payment) throws SQLException;
}
