package import TenonCore
import TenonKV
import TenonNodeBase
package import TenonRaft
import TenonStore

/// The facts that the node may know about a replica. Nothing here changes the replica.
extension Tablet {
    /// The keyspace of the tablet.
    package var keyspace: KeyspaceID { record.keyspace }
    /// The key range, as of the last applied entry.
    package var bounds: KeyInterval { machine.bounds }

    /// Whether this replica is the leader. It may not serve yet: see ``servesAsLeader``.
    package var isLeader: Bool { raft.role == .leader }
    /// Whether this replica knows a leader of its current term.
    package var knowsLeader: Bool { raft.leader != nil }
    /// The current term of the group, as far as this replica knows.
    package var term: Term { raft.term }
    /// The newest configuration in the log, which may not be committed.
    package var membership: Membership { raft.membership }
    /// Whether the group is idle on this replica, and sends no heartbeats (Rule C9).
    package var isResting: Bool { raft.isResting }
    /// The node to which this leader is handing over; nil if there is none.
    package var successor: NodeID? { raft.transferTarget.flatMap(node) }
    /// Whether this replica's disk is stalled, or has no space for its writes.
    package var isDiskUnfit: Bool { raft.isStalled || raft.isLogFull }

    /// The last applied entry.
    package var appliedIndex: LogIndex { machine.appliedIndex }
    /// The last applied entry that has changed keys.
    package var lastWrite: LogIndex { applying.lastWrite }
    /// The version of the last applied command.
    package var lastVersion: Timestamp { machine.lastVersion }
    /// The version of the last command in the log, which may not be committed.
    package var lastLoggedVersion: Timestamp { lastTimestamp(before: raft.lastPosition.index.next) }

    /// Whether the store is lost, so that the replica waits for a snapshot (Rule L7).
    package var isRebuilding: Bool { health.isRebuilding }
    /// Whether a snapshot is replacing the store, so that no entry is applied.
    package var isInstallingSnapshot: Bool { applying.isPaused }
    /// The folder of the store.
    package var storeDirectory: String { store.directory }
    /// The keys of encryption that the store's files use.
    package var keyUsage: KeyUsage { store.keyUsage }

    /// Whether this replica and the voters on the nodes for which `isHere` holds are a quorum.
    package func hasQuorum(on isHere: (NodeID) -> Bool) -> Bool { raft.hasQuorum(on: isHere) }
}
