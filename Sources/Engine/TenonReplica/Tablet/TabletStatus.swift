package import TenonCore
import TenonKV
import TenonRaft
import TenonStore

/// The state of a replica, as its node may read it. Nothing here changes the replica.
///
/// Each fact is computed when it is read, so the status itself costs nothing. The facts of one
/// subject, such as splits, stand in the file of that subject.
package struct TabletStatus {
    let tablet: Tablet

    /// Whether this replica knows a leader of its current term.
    package var knowsLeader: Bool { tablet.raft.leader != nil }
    /// The node to which this leader is handing over; nil if there is none.
    package var successor: NodeID? { tablet.raft.transferTarget.flatMap(tablet.node) }
    /// Whether this replica's disk is stalled, or has no space for its writes.
    package var isDiskUnfit: Bool { tablet.raft.isStalled || tablet.raft.isLogFull }
    /// The last applied entry that has changed keys.
    package var lastWrite: LogIndex { tablet.applying.lastWrite }
    /// The version of the last applied command.
    package var lastVersion: Timestamp { tablet.machine.lastVersion }
    /// The version of the last command in the log, which may not be committed.
    package var lastLoggedVersion: Timestamp {
        tablet.lastTimestamp(before: tablet.raft.lastPosition.index.next)
    }
    /// Whether the store is lost, so that the replica waits for a snapshot (Rule L7).
    package var isRebuilding: Bool { tablet.health.isRebuilding }
    /// Whether a snapshot is replacing the store, so that no entry is applied.
    package var isInstallingSnapshot: Bool { tablet.applying.isPaused }
    /// The folder of the store.
    package var storeDirectory: String { tablet.store.directory }
    /// The keys of encryption that the store's files use.
    package var keyUsage: KeyUsage { tablet.store.keyUsage }
}

extension Tablet {
    /// The state of this replica.
    package var status: TabletStatus { TabletStatus(tablet: self) }
}
