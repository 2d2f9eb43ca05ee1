import TenonCore
import TenonRaft

/// The heartbeats between this node and its peers, the routes to the peers, and the idle groups
/// that two nodes share.
struct NodeHeartbeats {
    /// The heartbeat state of a peer.
    struct Peer {
        let node: NodeID
        var pulse = PeerPulse()
        /// The idle groups that this node leads and the peer follows.
        var leading = QuietSet()
        /// The idle groups that the peer leads and this node follows.
        var following = QuietFollowing()
        /// The node that relays consensus messages to the peer (Rule C8); nil for the direct route.
        var via: NodeID?
        /// The bytes that this node may still relay for the peer.
        var relayBudget = RelayBudget()
    }

    private(set) var peers: [Peer]
    var pace: HeartbeatPace
    /// Consensus messages of this turn that pass through a third node (Rule C8).
    var relays = RelayOutbox()

    init(others: [NodeID], timers: NodeConfiguration.Timers) {
        pace = HeartbeatPace(timers)
        peers = others.sorted().map { Peer(node: $0) }
    }

    func index(of node: NodeID) -> Int? { peers.indices.first { peers[$0].node == node } }

    /// Whether every peer has answered the last heartbeat.
    var isAnswered: Bool { peers.indices.allSatisfy { peers[$0].pulse.answeredAt == pace.last } }

    /// Updates the peers after nodes joined or left the cluster.
    /// - Returns: the tablets whose groups may have to wake.
    mutating func setOthers(_ others: [NodeID]) -> [TabletID] {
        var affected: [TabletID] = []
        for place in peers.indices where !others.contains(peers[place].node) {
            affected += peers[place].following.giveUp() + peers[place].leading.tablets
        }
        peers.removeAll { !others.contains($0.node) }
        for node in others where index(of: node) == nil { peers.append(Peer(node: node)) }
        peers.sort { $0.node < $1.node }
        return affected
    }

    /// Lets `body` change the state of `node`. Returns nil if `node` is not a peer.
    mutating func with<Result>(_ node: NodeID, _ body: (inout Peer) -> Result) -> Result? {
        guard let place = index(of: node) else { return nil }
        return body(&peers[place])
    }

    mutating func forEach(_ body: (inout Peer) -> Void) {
        for place in peers.indices { body(&peers[place]) }
    }

    /// Whether a round trip to `node` began less than `bound` ago.
    func isFresh(_ node: NodeID, now: Instant, bound: TimeSpan) -> Bool {
        index(of: node).map { peers[$0].pulse.isFresh(now: now, bound: bound) } ?? false
    }

    /// Whether the last heartbeat of `peer` reported a direct route to `node`.
    func isLinked(_ peer: NodeID, to node: NodeID) -> Bool {
        index(of: peer).map { peers[$0].pulse.reaches.contains(node) } ?? false
    }

    /// Returns the node that relays messages to `node`; nil for the direct route.
    func via(_ node: NodeID) -> NodeID? { index(of: node).flatMap { peers[$0].via } }
    /// Whether messages to any peer are relayed.
    var relaysAny: Bool { peers.contains { $0.via != nil } }

    /// Chooses the route to each peer.
    ///
    /// The route is direct while the peer has recent round trips. Otherwise, the relay is the node
    /// with the lowest number that has recent round trips with both ends. Without such a node, the
    /// route is direct as well.
    ///
    /// - Returns: whether any route has changed.
    mutating func findWays(now: Instant, bound: TimeSpan) -> Bool {
        var isNew = false
        for place in peers.indices {
            let target = peers[place].node
            let isDirect = peers[place].pulse.isFresh(now: now, bound: bound)
            let relay =
                isDirect
                ? nil
                : peers.first {
                    $0.node != target && $0.pulse.isFresh(now: now, bound: bound)
                        && $0.pulse.reaches(target, now: now, bound: bound)
                }?.node
            if relay != nil, peers[place].via == nil { reached(.messagesRelayed) }
            if relay != peers[place].via { isNew = true }
            peers[place].via = relay
        }
        return isNew
    }

    /// Returns the peers with recent round trips, in ascending order.
    func fresh(now: Instant, bound: TimeSpan) -> [NodeID] {
        peers.filter { $0.pulse.isFresh(now: now, bound: bound) }.map(\.node)
    }
}
