package tenon;

import java.net.InetAddress;
import java.util.concurrent.BlockingDeque;
import java.util.concurrent.LinkedBlockingDeque;
import java.util.concurrent.atomic.AtomicLong;
import javax.net.ssl.SSLSocketFactory;

/** One address of an endpoint, with its link for frames and its idle connections for HTTP. Times are milliseconds. */
final class Node {
  /** A node closes a connection after 120 idle seconds. A write on it would have an unknown outcome. */
  static final int IDLE_MAX = 100_000;
  private static final int IDLE_CONNECTIONS_MAX = 256;

  final Endpoint endpoint;
  /** Null while no lookup of the name has succeeded. */
  final InetAddress address;
  final BlockingDeque<Connection> idle = new LinkedBlockingDeque<>(IDLE_CONNECTIONS_MAX);
  /** The times at which a watch has last asked whether the node lives, and has got no answer. */
  final AtomicLong checkedAt = new AtomicLong(Long.MIN_VALUE), silentAt = new AtomicLong(Long.MIN_VALUE);
  final Upgrade upgrade = new Upgrade();
  /** Until this time, no hint leads to the node. */
  volatile long avoidedUntil = Long.MIN_VALUE;
  /** The epoch that the node has last named, or 0. */
  volatile long epoch;
  private volatile boolean isRetired;

  Node(Endpoint endpoint, InetAddress address) {
    this.endpoint = endpoint;
    this.address = address;
  }

  /** Whether the node is known to have an older epoch, as the nodes of a standby have. */
  boolean isBehind(long newest) { return epoch > 0 && epoch < newest; }

  /** Whether an idle connection is still young, and has the present certificates. */
  boolean hasIdle(SSLSocketFactory tls) { return isUsable(idle.peek(), tls); }

  /** Removes and returns the youngest such connection; null for none. */
  Connection takeIdle(SSLSocketFactory tls) {
    Connection each;
    while ((each = idle.poll()) != null && !isUsable(each, tls)) each.close();
    return each;
  }

  /** Keeps a connection for a later request, or closes it. */
  void giveBack(Connection connection) {
    connection.idleSince = Transport.now();
    if (connection.header("connection").equalsIgnoreCase("close") || !idle.offerFirst(connection)) connection.close();
    if (isRetired) closeIdle();
  }

  /** Keeps a link for all later operations. */
  void keep(FrameLink link) {
    upgrade.succeed(link);
    if (isRetired) link.retire();
  }

  void closeIdle() { for (Connection each = idle.poll(); each != null; each = idle.poll()) each.close(); }

  /** Closes the idle connections, and keeps no further ones. */
  void retire() {
    isRetired = true;
    closeIdle();
    upgrade.retireLink();
  }

  @Override public String toString() {
    return endpoint.url + (address != null && endpoint.isName ? " at " + address.getHostAddress() : "");
  }

  private static boolean isUsable(Connection connection, SSLSocketFactory tls) {
    return connection != null && connection.tls == tls && Transport.now() - connection.idleSince < IDLE_MAX;
  }
}
