package tenon;

import java.io.IOException;
import java.util.UUID;
import java.util.function.Supplier;
import javax.net.ssl.SSLSocketFactory;
import tenon.Attempts.Failure;
import tenon.Attempts.Reply;
import tenon.Attempts.Request;
import tenon.ClusterClock.Times;

/** Sends requests over the pooled connections of HTTP. A silent node gets {@code patience} milliseconds. */
final class Http {
  private final String token;
  private final Supplier<SSLSocketFactory> tls;
  private final ClusterClock clock;
  private final Epochs epochs;
  private final Lifetime lifetime;

  Http(String token, Supplier<SSLSocketFactory> tls, ClusterClock clock, Epochs epochs, Lifetime lifetime) {
    this.token = token;
    this.tls = tls;
    this.clock = clock;
    this.epochs = epochs;
    this.lifetime = lifetime;
  }

  /** Returns any answer, and notes its epoch and its time. */
  Reply exchange(Node node, Request request, UUID key, long patience) throws Failure {
    long limit = request.nodeLimit(patience);
    Operation operation = request.operation();
    Json content = operation == null ? request.body() : operation.httpBody().with("timeoutMs", limit);
    byte[] body = content == null ? new byte[0] : Json.encoded(content).array;
    Request.requireSize(body.length);
    String head = head(node, request, operation == null ? "timeoutMs=" + limit : "", key)
        + "Content-Type: application/json\r\nContent-Length: " + body.length + "\r\n\r\n";
    Connection connection = connection(node, patience);
    try {
      long sentAt = Transport.now(), askedAt = clock.now();
      int status = connection.exchange(head, body, (int) request.silence(patience, body.length));
      var times = new Times(connection.header("tenon-time"), connection.header("date"));
      long epoch = epochs.note(node, connection.header("tenon-epoch"), times);
      if (!epochs.hasEnded(epoch)) clock.note(status, times, askedAt);
      if (connection.header("content-type").startsWith("text/event-stream")) {
        return new Reply(node, sentAt, status, epoch, times, new Json(), connection, null, null);
      }
      Json json = Json.parse(connection.bodyUpTo(Connection.END));
      release(node, connection);
      return new Reply(node, sentAt, status, epoch, times, json.ifTenons(), null, null, null);
    } catch (IOException cause) {
      throw broken(node, connection, cause, true);
    }
  }

  /** Returns the head of a request, without the headers of its body and without its end. */
  String head(Node node, Request request, String query, UUID key) {
    return request.method() + " " + node.endpoint.url.getRawPath() + request.target() + query
        + " HTTP/1.1\r\nHost: " + node.endpoint.url.getRawAuthority()
        + "\r\nAuthorization: Bearer " + token + "\r\n" + request.headers()
        + (key == null ? "" : "Idempotency-Key: " + key + "\r\n")
        + (epochs.newest() == 0 ? "" : "Tenon-Epoch: " + epochs.newest() + "\r\n");
  }

  static void release(Node node, Connection connection) {
    if (Cancellation.takeBack()) node.giveBack(connection);
    else connection.close();
  }

  /** Also gives up the other connections, because the node may have restarted. */
  static Failure broken(Node node, Connection connection, IOException cause, boolean wasSent) {
    connection.close();
    if (!Cancellation.isDue()) {
      node.closeIdle();
      node.upgrade.retireLink();
    }
    return Failure.of(node + " has not answered", cause, wasSent);
  }

  SSLSocketFactory sockets(Node node) { return node.endpoint.hasTls ? tls.get() : null; }

  Connection connection(Node node, long patience) throws Failure {
    // No timeout can end a lookup. So only the threads of a roll call look names up.
    if (node.address == null) throw Failure.of("cannot connect to " + node, node.endpoint.lookupFailure(), false);
    SSLSocketFactory sockets = sockets(node);
    Connection connection = node.takeIdle(sockets);
    boolean isOpen = connection != null;
    if (!isOpen) connection = new Connection(sockets);
    Cancellation.lend(connection);
    if (isOpen) return connection;
    lifetime.adopt(connection);
    try {
      connection.open(node.endpoint, node.address, (int) patience);
      return connection;
    } catch (IOException cause) {
      connection.close();
      if (!Cancellation.isDue()) node.upgrade.retireLink();
      throw Failure.of("cannot connect to " + node, cause, false);
    }
  }
}
