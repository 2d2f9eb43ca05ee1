import TenonCore

/// The nodes that returned a moment ago, or that report a backlog since their return. They get no
/// leadership yet, unless a leader must hand over.
///
/// Such a node is still making its connections, and its replicas are catching up. A transfer in
/// this time stops the writes of its tablet for much longer than usual (Rule R9).
struct ReturnedNodes: Sendable {
    /// The time from a node's first answer, and from its last report, to the first transfer.
    private static let wait = TimeSpan.seconds(3)

    /// The end of the wait, for each node that has returned.
    private var waits: [NodeID: Instant] = [:]

    /// Records the nodes of a round of the planner.
    ///
    /// - Parameter awaySince: the start of the absence, for each node that the last round missed.
    mutating func note(_ nodes: [Placement.Node], awaySince: [NodeID: Instant], now: Instant) {
        var waits: [NodeID: Instant] = [:]
        for node in nodes {
            if let since = awaySince[node.id], now >= since + MoveHistory.backlogAbsenceMin {
                waits[node.id] = now + ReturnedNodes.wait
            } else if let end = self.waits[node.id], now < end {
                waits[node.id] = end
            }
        }
        self.waits = waits
    }

    /// Lets the wait of a node begin anew, because the node is still behind.
    mutating func note(catchingUp node: NodeID, now: Instant) {
        guard !isPlanted(.returningNodeLeads) else { return }
        waits[node] = now + ReturnedNodes.wait
    }

    /// Whether `node` still had to wait in the last round.
    func contains(_ node: NodeID) -> Bool { waits[node] != nil }
}
