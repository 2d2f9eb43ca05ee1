package tenon;

import java.net.InetAddress;
import java.util.*;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;

/**
 * The nodes in the order of their endpoints. Each address of a name is a node. The client stays with a node until that
 * node fails.
 */
final class Nodes {
  final List<Endpoint> names;
  private final List<Endpoint> endpoints;
  private final Set<Endpoint> lookups = ConcurrentHashMap.newKeySet();
  private final Mutex mutex = new Mutex();
  private volatile List<Node> all;
  private volatile Node current;

  Nodes(List<Endpoint> endpoints) {
    this.endpoints = endpoints;
    names = endpoints.stream().filter(endpoint -> endpoint.isName).toList();
    all = endpoints.stream().flatMap(Nodes::first).toList();
    current = all.get(0);
  }

  List<Node> all() { return all; }

  /** Returns the current node. Passes the nodes that are behind {@code epoch}, unless all are. */
  Node serving(long epoch) {
    if (current.isBehind(epoch)) {
      // After a whole round, the current node is the same as before.
      mutex.run(() -> {
        for (int left = all.size(); left > 0 && current.isBehind(epoch); left--) current = after(current);
      });
    }
    return current;
  }

  /** Turns to the next node, unless another thread has already left {@code node}. */
  void leave(Node node) {
    mutex.run(() -> {
      if (current == node) current = after(node);
    });
  }

  /**
   * Returns the nodes of a name if they have changed. After a failed lookup, the known nodes stay.
   *
   * <p>A name has one lookup at a time. Otherwise a stalled name server would hold ever more threads, and a late answer
   * could replace a newer answer.
   */
  List<Node> lookUp(Endpoint name) {
    if (!lookups.add(name)) return List.of();
    try {
      List<InetAddress> addresses = name.addressesIfAny();
      return addresses.isEmpty() ? List.of() : mutex.get(() -> replace(name, addresses));
    } finally {
      lookups.remove(name);
    }
  }

  private List<Node> replace(Endpoint name, List<InetAddress> addresses) {
    Map<InetAddress, Node> known = new HashMap<>();
    of(name).forEach(node -> known.put(node.address, node));
    if (known.keySet().equals(new HashSet<>(addresses))) return List.of();
    List<Node> found = new ArrayList<>();
    for (var each : addresses) found.add(known.containsKey(each) ? known.remove(each) : new Node(name, each));
    all = endpoints.stream().flatMap(each -> each == name ? found.stream() : of(each)).toList();
    if (!all.contains(current)) current = found.get(0);
    known.values().forEach(Node::retire);
    return found;
  }

  private Node after(Node node) { return all.get((all.indexOf(node) + 1) % all.size()); }

  private Stream<Node> of(Endpoint endpoint) { return all.stream().filter(node -> node.endpoint == endpoint); }

  private static Stream<Node> first(Endpoint endpoint) {
    if (endpoint.firstAddresses.isEmpty()) return Stream.of(new Node(endpoint, null));
    return endpoint.firstAddresses.stream().map(address -> new Node(endpoint, address));
  }
}
