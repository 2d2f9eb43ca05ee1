package tenon;

import java.util.concurrent.atomic.AtomicLong;
import tenon.Attempts.Failure;
import tenon.Frames.Hint;

/** Chooses the node for the first attempt of an operation: the leader of its key, if possible. */
final class Routes {
  /** The client avoids a failed leader for this time, and looks for further links at this interval. */
  private static final long PAUSE_MILLIS = 2_000;

  private final Leaders leaders = new Leaders();
  private final Nodes nodes;
  private final Epochs epochs;
  private final Links links;
  private final Lifetime lifetime;
  private final AtomicLong searchedAt = new AtomicLong(Transport.now() - PAUSE_MILLIS);

  Routes(Nodes nodes, Epochs epochs, Links links, Lifetime lifetime) {
    this.nodes = nodes;
    this.epochs = epochs;
    this.links = links;
    this.lifetime = lifetime;
  }

  /** The operation is null for other requests, and for further attempts. */
  Node choose(Operation operation) {
    long epoch = epochs.newest();
    leaders.enter(epoch);
    if (operation == null || operation.key() == null) return nodes.serving(epoch);
    Hint hint = leaders.find(operation.keyspace(), operation.key());
    Node leader = hint == null ? null : linked(hint.leader());
    return leader != null && Transport.now() >= leader.avoidedUntil ? leader : nodes.serving(epoch);
  }

  void note(Operation operation, Hint hint) {
    if (hint == null || nodes.all().size() == 1) return;
    leaders.note(operation.keyspace(), hint);
    if (linked(hint.leader()) == null) search();
  }

  void avoid(Node node) { node.avoidedUntil = Transport.now() + PAUSE_MILLIS; }

  private Node linked(long number) {
    for (Node node : nodes.all()) {
      FrameLink link = links.usable(node);
      // Both clusters of a pair have a node with this number.
      if (link != null && link.nodeNumber == number && !node.isBehind(epochs.newest())) return node;
    }
    return null;
  }

  /** Opens the missing links in the background, because only a link shows the number of a node. */
  private void search() {
    long last = searchedAt.get();
    if (Transport.now() - last < PAUSE_MILLIS || !searchedAt.compareAndSet(last, Transport.now())) return;
    for (Node node : nodes.all()) {
      boolean isMissing = links.usable(node) == null && !node.isBehind(epochs.newest());
      if (isMissing && !node.upgrade.isPaused()) lifetime.start("tenon-link", () -> open(node));
    }
  }

  private void open(Node node) {
    try {
      links.open(node, Transport.PATIENCE);
    } catch (Failure failure) {
      avoid(node);
    }
  }
}
