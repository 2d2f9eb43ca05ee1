package tenon;

import java.io.IOException;
import java.util.List;
import java.util.Optional;
import tenon.Attempts.Reply;
import tenon.Attempts.Request;

/** The changes of a range. A watch reports each change once, also if nodes fail. */
public final class Watch implements AutoCloseable {
  /** One change of keys. */
  public sealed interface Change {}

  /** The key has got this value. */
  public record Put(Bytes key, Bytes value) implements Change {}

  /** The key was deleted, or its value has expired. */
  public record Delete(Bytes key) implements Change {}

  /** All keys of the range were deleted. */
  public record DeleteRange(Range keys) implements Change {}

  /**
   * The changes of one version. A new watch after the position continues behind them. A report of progress has no
   * changes, and the version 0.
   */
  public record Event(long version, List<Change> changes, String position) {}

  /** A node reports its progress several times within the longest silence. */
  private static final int SILENCE_MILLIS_MAX = 10_000, PAUSE_MILLIS = 20;
  /** After each such silence, the watch checks whether its node has stalled. */
  private static final int CHECK_INTERVAL_MILLIS = 500;
  /** Proxies usually refuse headers from 8 KiB on. */
  private static final int HEADER_BYTES_MAX = 4 << 10;

  private final Calls calls;
  private final String target;
  private final boolean withProgress;
  private final Mutex mutex = new Mutex();
  private volatile Reply reply;
  private volatile String position;
  private volatile boolean isClosed;

  Watch(Calls calls, Range keys, String after, boolean inOrder, boolean withProgress) {
    if (after != null && !after.matches("[!-~]+")) throw new IllegalArgumentException(after + " is no position");
    this.calls = calls;
    this.withProgress = withProgress;
    target = calls.path("watch") + "?inOrder=" + inOrder + "&from=" + Calls.escaped(keys.from())
        + (keys.to() == null ? "&" : "&to=" + Calls.escaped(keys.to()) + "&");
    position = after;
    receive(); // A change after the constructor must be reported, so the watch needs its start now.
  }

  /** Waits for the next event; empty after {@link #close}. After a failure as UNAVAILABLE, you can call it again. */
  public Optional<Event> next() {
    try {
      return mutex.get(this::nextEvent);
    } catch (TenonException error) {
      if (isClosed || calls.transport().lifetime.isOver()) return Optional.empty();
      throw error;
    }
  }

  /** Returns the position behind all events so far. It also advances while no key changes. */
  public String position() { return position; }

  /** Ends the watch, also while another thread waits for an event. */
  @Override public void close() {
    isClosed = true;
    Reply open = reply;
    if (open != null && open.stream() != null) open.stream().close();
  }

  private Optional<Event> nextEvent() {
    if (calls.transport().lifetime.isOver()) close();
    for (Json message = receive(); message != null; message = receive()) {
      String kind = message.text("event");
      if (withProgress && "progress".equals(kind)) return Optional.of(new Event(0, List.of(), position));
      if (!"change".equals(kind)) continue;
      List<Change> changes = message.list("changes").stream().map(Watch::change).toList();
      return Optional.of(new Event(message.number("version"), changes, position));
    }
    return Optional.empty();
  }

  /** Returns the next message of any node; null if the watch is closed. */
  private Json receive() {
    for (long deadline = 0; !isClosed; calls.transport().lifetime.pause(PAUSE_MILLIS)) {
      if (reply == null) {
        if (deadline == 0) deadline = calls.end();
        reply = calls.transport().send(request(), deadline, Transport.PATIENCE_MAX, () -> !isClosed);
      }
      Json message = isClosed || Thread.currentThread().isInterrupted() ? new Json() : readEvent(reply);
      if (calls.transport().isOutdated(reply)) message = new Json();
      if (message.is("ok")) {
        position = message.text("position");
        return message;
      }
      if (!isClosed) calls.transport().nodes.leave(reply.node());
      if (reply.stream() != null) reply.stream().close();
      reply = null;
      if (message.has("error") && !TenonException.of(message, null).isPassing()) throw TenonException.of(message, null);
    }
    return null;
  }

  /** Returns the request that continues at the position. */
  private Request request() {
    if (position != null && position.length() > HEADER_BYTES_MAX) {
      return new Request("POST", target, "", new Json().with("after", position), false, 0);
    }
    return new Request("GET", target, position == null ? "" : "Last-Event-ID: " + position + "\r\n", null, false, 0);
  }

  /** Returns an empty object if the stream breaks, or if its node stalls. Only an empty line completes an event. */
  private Json readEvent(Reply open) {
    Connection stream = open.stream();
    if (stream == null) return new Json();
    try {
      stream.checkSilence(CHECK_INTERVAL_MILLIS, since ->
          Transport.now() - since < SILENCE_MILLIS_MAX && !calls.transport().findsSilent(open.node(), since));
      for (String data = null; ; ) {
        String line = stream.bodyUpTo('\n');
        if (line.startsWith("data:")) data = line.substring("data:".length());
        if (line.isEmpty() && data != null) return Json.parse(data);
      }
    } catch (IOException broken) {
      return new Json();
    }
  }

  private static Change change(Json change) {
    return switch (change.text("op")) {
      case "put" -> new Put(change.bytes("key"), change.bytes("value"));
      case "delete" -> new Delete(change.bytes("key"));
      default -> new DeleteRange(new Range(change.bytes("from"), change.bytes("to")));
    };
  }
}
