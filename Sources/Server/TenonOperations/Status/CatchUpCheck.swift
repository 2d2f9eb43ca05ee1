package import TenonClient
package import TenonCore
package import TenonWire

/// Decides whether a node could stand in for another node that stops now (Rule C12).
///
/// A ready node stays ready while it gets a new replica or falls behind, so its own word is not
/// enough. The check notes each leader's commit index once, and waits until the node has applied
/// it. Steady writes therefore do not prolong the wait.
package struct CatchUpCheck: Sendable {
    /// The index that the node must apply in each tablet.
    private var goals: [TabletID: UInt64] = [:]

    package init() {}

    /// Returns the first reason to wait; nil if the node has caught up.
    package mutating func obstacle(
        of node: NodeID, in directory: Directory, asking client: TenonClient
    )
        async throws(TenonError) -> String?
    {
        let status = try await client.status(of: node)
        if let reason = status.obstacles.first { return reason }
        if Self.tablets(of: status, in: directory).contains(where: { goals[$0] == nil }) {
            let silent = status.peers.filter { !$0.isConnected && $0.relay == NodeID(0) }.map(
                \.node)
            let others = directory.nodes.filter { $0.id != node && !silent.contains($0.id) }
            let answers = await client.askEach(others) { other throws(TenonError) in
                try await client.status(of: other.id)
            }
            noteGoals(from: [status] + answers.compactMap { try? $0.get() })
        }
        return obstacle(of: status, in: directory)
    }

    /// Sets the goals of the tablets that have a leader, and no goal yet.
    mutating func noteGoals(from statuses: [NodeStatus]) {
        for (id, replicas) in Dictionary(grouping: statuses.flatMap(\.tablets), by: \.tablet)
        where goals[id] == nil && replicas.contains(where: { $0.role == "leader" }) {
            // A deposed leader, or a new one, can know less than a follower.
            goals[id] = replicas.map(\.commit).max()
        }
    }

    func obstacle(of status: NodeStatus, in directory: Directory) -> String? {
        let applied = Dictionary(status.tablets.map { ($0.tablet, $0.applied) }) { min($0, $1) }
        for id in Self.tablets(of: status, in: directory) {
            guard let index = applied[id] else { return "its replica of tablet \(id) is missing" }
            guard let goal = goals[id] else { return "no leader of tablet \(id) answers" }
            if index < goal { return "its replica of tablet \(id) lacks \(goal - index) entries" }
        }
        return nil
    }

    /// Returns the tablets that the node has or should get. A client may see only a part of the
    /// directory, so the node's own list counts too.
    private static func tablets(of status: NodeStatus, in directory: Directory) -> [TabletID] {
        let dropped = Set(directory.keyspaces.filter(\.isDropped).map(\.id))
        let assigned = directory.tablets.filter { tablet in
            !dropped.contains(tablet.keyspace)
                && [tablet.voters, tablet.learners, tablet.target, tablet.targetLearners].joined()
                    .contains { $0.node == status.node }
        }
        return assigned.map(\.id)
            + status.tablets.filter { !dropped.contains($0.keyspace) }.map(\.tablet)
    }
}
