package import TenonCore
import TenonKV
import TenonPeerWire
package import TenonRaft
import TenonStore

/// The facts that most parts of a node need. ``TabletStatus`` has all other facts.
extension Tablet {
    /// The keyspace of the tablet.
    package var keyspace: KeyspaceID { record.keyspace }
    /// The key range, as of the last applied entry.
    package var bounds: KeyInterval { machine.bounds }

    /// Whether this replica is the leader. It may not serve yet: see ``servesAsLeader``.
    package var isLeader: Bool { raft.role == .leader }
    /// The current term of the group, as far as this replica knows.
    package var term: Term { raft.term }
    /// The newest configuration in the log, which may not be committed.
    package var membership: Membership { raft.membership }
    /// Whether the group is idle on this replica, and sends no heartbeats (Rule C9).
    package var isResting: Bool { raft.isResting }

    /// The last applied entry.
    package var appliedIndex: LogIndex { machine.appliedIndex }

    /// Whether this replica and the voters on the nodes for which `isHere` holds are a quorum.
    package func hasQuorum(on isHere: (NodeID) -> Bool) -> Bool { raft.hasQuorum(on: isHere) }
}
