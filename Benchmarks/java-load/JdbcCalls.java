package load;

import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.Callable;

/** The workloads with JDBC, and the statements of Benchmarks/pipeline-load/postgres.c. */
final class JdbcCalls implements Calls {
  private final Connection connection;
  private final PreparedStatement get;
  private final PreparedStatement put;
  private final PreparedStatement scan;
  private final PreparedStatement read;
  private final PreparedStatement write;
  private final PreparedStatement pay;

  private JdbcCalls(Connection connection) throws SQLException {
    this.connection = connection;
    get = connection.prepareStatement("select value from items where key = ?");
    put = connection.prepareStatement(
        "insert into items values (?, ?) on conflict (key) do update set value = excluded.value");
    scan = connection.prepareStatement("select key, value from items where key >= ? order by key limit " + SCAN_LIMIT);
    read = connection.prepareStatement(
        "select account, cents from balances where account in (?, ?) order by account for update");
    // The driver sends BEGIN with the read, and this commit with the write, so a closure has two round trips.
    write = connection.prepareStatement(
        "update balances set cents = case account when ? then ? else ? end where account in (?, ?); commit");
    pay = connection.prepareStatement("select pay(?, ?, ?, ?, ?)");
  }

  /** Returns a source of calls, each with its own connection to a URL. PGPASSWORD has the password. */
  static Callable<Calls> driver(String address) {
    var settings = new Properties();
    settings.setProperty("password", System.getenv("PGPASSWORD"));
    settings.setProperty("prepareThreshold", "1");
    return () -> new JdbcCalls(DriverManager.getConnection("jdbc:" + address, settings));
  }

  @Override
  public String get(String key) throws SQLException {
    get.setString(1, key);
    try (ResultSet rows = get.executeQuery()) {
      return rows.next() ? rows.getString(1) : null;
    }
  }

  @Override
  public void put(Share.Row row) throws SQLException {
    put.setString(1, row.key());
    put.setString(2, row.value());
    put.executeUpdate();
  }

  @Override
  public List<Share.Row> scan(String first) throws SQLException {
    scan.setString(1, first);
    var found = new ArrayList<Share.Row>(SCAN_LIMIT);
    try (ResultSet rows = scan.executeQuery()) {
      while (rows.next()) found.add(new Share.Row(rows.getString(1), rows.getString(2)));
    }
    return found;
  }

  @Override
  public void move(Share.Accounts accounts) throws SQLException {
    connection.setAutoCommit(false);
    read.setLong(1, accounts.payer());
    read.setLong(2, accounts.payee());
    try (ResultSet rows = read.executeQuery()) {
      Share.require(rows.next(), "an account is missing");
      write.setLong(1, rows.getLong(1));
      write.setLong(2, rows.getLong(2) - 1);
      Share.require(rows.next(), "an account is missing");
      write.setLong(3, rows.getLong(2) + 1);
      write.setLong(4, accounts.payer());
      write.setLong(5, accounts.payee());
      write.execute();
    } catch (SQLException error) {
      connection.rollback();
      throw error;
    }
  }

  @Override
  public void pay(Share.Payment payment) throws SQLException {
    pay.setObject(1, payment.id());
    pay.setLong(2, payment.accounts().payer());
    pay.setLong(3, payment.accounts().payee());
    pay.setLong(4, payment.cents());
    pay.setString(5, payment.text());
    try (ResultSet rows = pay.executeQuery()) {
      Share.require(rows.next() && rows.getInt(1) == 1, "a payment is not booked");
    }
  }
}
