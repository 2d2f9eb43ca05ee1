import TenonCore
import TenonWire

/// The replicas that the directory assigns to a starting node, until each has caught up (Rule C12).
///
/// No time ends the wait: behind a narrow line, a replica can miss its leader for long.
struct AssignedReplicas {
    /// Whether the node has been ready since its start. Later replicas do not count, because a new
    /// keyspace would take all nodes out of a load balancer at once.
    private(set) var isOver = false
    /// The version of the directory that the peers had when this node met them.
    private var announced = Timestamp.zero
    /// The version from which ``pending`` was made.
    private var listed: Timestamp?
    private var pending: [(tablet: TabletDescriptor, replica: ReplicaID)] = []
    /// The tablet for which the node has waited at the last review.
    private(set) var awaited: TabletID?

    /// Notes a peer's version of the directory. An older copy may lack assignments.
    mutating func note(announced version: Timestamp) { announced = max(announced, version) }

    /// Ends the wait if all replicas of `node` have caught up, or cannot.
    ///
    /// - Parameters:
    ///   - isReachable: whether a node can be reached. A tablet without a reachable majority does not
    ///     count, so that the survivors of a disaster still serve the other tablets.
    ///   - hasCaughtUp: whether the replica exists, is whole, and has caught up.
    mutating func review(
        of node: NodeID, in directory: Directory, isReachable: (NodeID) -> Bool,
        hasCaughtUp: (TabletID, ReplicaID) -> Bool
    ) {
        guard directory.version >= announced else { return }
        if exchange(&listed, with: directory.version) != directory.version {
            let dropped = Set(directory.keyspaces.filter(\.isDropped).map(\.id))
            pending = directory.tablets.compactMap { tablet in
                guard !dropped.contains(tablet.keyspace) else { return nil }
                return (tablet.voters + tablet.learners).first { $0.node == node }.map {
                    (tablet, $0.replica)
                }
            }
        }
        pending.removeAll { hasCaughtUp($0.tablet.id, $0.replica) }
        awaited =
            pending.first { tablet, _ in
                tablet.voters.count { isReachable($0.node) } > tablet.voters.count / 2
            }?.tablet.id
        if awaited == nil {
            isOver = true
            pending = []
        }
    }
}
