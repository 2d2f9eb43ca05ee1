package tenon;

import java.io.IOException;
import java.util.concurrent.Executor;
import tenon.Attempts.Failure;
import tenon.Attempts.Request;
import tenon.ClusterClock.Times;

/** Upgrades connections of HTTP to links for frames. A silent node gets {@code patience} milliseconds. */
final class Links {
  private static final Request UPGRADE =
      new Request("GET", "/v1/frames", "Connection: Upgrade\r\nUpgrade: tenon-frames\r\n", null, false, 0);

  private final Http http;
  private final ClusterClock clock;
  private final Epochs epochs;
  private final Executor background;

  Links(Http http, ClusterClock clock, Epochs epochs, Executor background) {
    this.http = http;
    this.clock = clock;
    this.epochs = epochs;
    this.background = background;
  }

  /** Returns the open link of a node; null for none. */
  FrameLink usable(Node node) { return node.upgrade.usableLink(http.sockets(node)); }

  /** Returns the link of a node, and opens it if necessary. Returns null if the node takes only HTTP for now. */
  FrameLink open(Node node, long patience) throws Failure {
    FrameLink link = usable(node);
    if (link != null || node.upgrade.isPaused()) return link;
    long end = Transport.now() + patience;
    try {
      node.upgrade.awaitTurn(patience);
    } catch (IOException cause) {
      throw Failure.of("cannot connect to " + node, cause, false);
    }
    try {
      link = usable(node);
      return link != null || node.upgrade.isPaused() ? link : upgrade(node, Math.max(end - Transport.now(), 1));
    } finally {
      node.upgrade.endTurn();
    }
  }

  private FrameLink upgrade(Node node, long patience) throws Failure {
    node.upgrade.retireLink();
    Connection connection = http.connection(node, patience);
    try {
      long askedAt = clock.now();
      int status = connection.exchange(http.head(node, UPGRADE, "", null) + "\r\n", new byte[0], (int) patience);
      if (status == Connection.UPGRADED) return adoptLink(node, connection, askedAt);
      connection.bodyUpTo(Connection.END);
      Http.release(node, connection);
      node.upgrade.fail();
      return null;
    } catch (IOException cause) {
      // A proxy can also refuse the upgrade with silence, or with the end of the connection.
      if (!Cancellation.isDue() && !Handshake.isRefusal(cause)) node.upgrade.fail();
      throw Http.broken(node, connection, cause, false);
    }
  }

  private FrameLink adoptLink(Node node, Connection connection, long askedAt) throws IOException {
    if (!Cancellation.takeBack()) throw new IOException("the call was cancelled");
    var times = new Times(connection.header("tenon-time"), "");
    boolean hasEnded = epochs.hasEnded(epochs.note(node, connection.header("tenon-epoch"), times));
    if (!hasEnded && times.agreed() != 0) clock.note(Connection.UPGRADED, times, askedAt);
    String number = connection.header("tenon-node");
    connection.limitReads(FrameLink.CHECK_INTERVAL);
    var link = new FrameLink(connection, number.matches("\\d{1,18}") ? Long.parseLong(number) : -1, background);
    node.keep(link);
    return link;
  }
}
