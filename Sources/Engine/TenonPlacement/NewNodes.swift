import TenonCore

/// The nodes that joined the cluster a moment ago. They get no leadership for balance yet.
///
/// Clients have no connection to such a node, so their requests would wait for a handshake. The
/// node is also busy with its first copies of tablets (Docs/Design/Tablets.md).
struct NewNodes: Sendable {
    /// The time for which a new node must have answered. Clients request the directory about every
    /// five seconds, and then connect to new nodes.
    static let wait = TimeSpan.seconds(6)

    /// The highest number of a node so far. Nil before the first round, whose nodes are not new.
    private var highest: NodeID?
    /// The end of the wait, for each new node. The distant future until the node answers.
    private var waits: [NodeID: Instant] = [:]

    /// Records the nodes of a round of the planner.
    mutating func note(_ nodes: [Placement.Node], now: Instant) {
        var waits: [NodeID: Instant] = [:]
        for node in nodes {
            let hasJoined = highest.map { node.id > $0 } ?? false
            guard let end = hasJoined ? .distantFuture : self.waits[node.id], now < end else {
                continue
            }
            waits[node.id] = node.isAlive ? min(end, now + NewNodes.wait) : .distantFuture
        }
        self.waits = waits
        for node in nodes { highest = max(highest ?? node.id, node.id) }
    }

    /// Whether `node` was still new in the last round.
    func contains(_ node: NodeID) -> Bool { waits[node] != nil }
}
