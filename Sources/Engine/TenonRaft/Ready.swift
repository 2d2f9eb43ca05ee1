package import TenonCore

/// The role of a replica in its group.
@usableFromInline package enum Role: UInt8, Sendable, Hashable {
    case follower
    /// Asks the other voters whether an election could succeed, before the term rises.
    case preCandidate
    case candidate
    case leader
}

/// The role of a replica, and the leader that the replica knows.
package struct RoleChange: Hashable, Sendable {
    package var role: Role
    package var term: Term
    package var leader: ReplicaID?

    package init(role: Role, term: Term, leader: ReplicaID?) {
        self.role = role
        self.term = term
        self.leader = leader
    }
}

/// A read that the replica may serve as soon as `index` is applied.
package struct ConfirmedRead: Hashable, Sendable {
    package var token: ReadToken
    package var index: LogIndex

    package init(token: ReadToken, index: LogIndex) {
        self.token = token
        self.index = index
    }
}

/// The work that a group has for its caller, from ``Raft/takeReady()``.
///
/// The caller may do the parts in any order and at the same time, with two exceptions:
/// - The caller writes in the order of the tickets.
/// - The caller reports a ticket only when all writes of its ``Ready`` are on stable storage.
///
/// ``Raft`` holds back each message that depends on a write until the write is durable. So no
/// promise depends on the caller's order.
package struct Ready: Sendable {
    /// Set if there is something to write: `logReset`, `repaired`, `hardState` and `entries`, in
    /// this order. The caller reports the ticket to ``Raft/persisted(_:)`` after the write. Each
    /// ticket is higher than the previous ticket.
    package var ticket: WriteTicket?
    /// Set if a snapshot replaced the log. The caller drops all entries on disk, and the log
    /// continues after this position.
    package var logReset: LogPosition?
    /// Entries that the disk had lost, to write at their old indexes. Later entries on disk stay.
    package var repaired: [Entry] = []
    /// The hard state, if it differs from the last written one. A new commit index alone causes no
    /// write.
    package var hardState: HardState?
    /// Entries to append. They replace everything on disk from the first entry's index on.
    package var entries: [Entry] = []
    /// Messages to send now.
    package var messages: [RaftMessage] = []
    /// Committed entries to apply, in order. Each entry is returned once, except after
    /// ``Raft/rewind(to:membership:now:)``.
    package var committed: [Entry] = []
    package var confirmedReads: [ConfirmedRead] = []
    /// Reads that the replica cannot confirm. The caller can repeat them at the leader.
    package var rejectedReads: [ReadToken] = []
    /// A read round for the node to send, instead of heartbeats (Rule C15).
    package var sharedRound: Raft.SharedRound?
    /// Followers that need a snapshot. The node sends a snapshot to each follower, and then calls
    /// ``Raft/snapshotInstalled(by:at:)`` or ``Raft/snapshotFailed(to:)``.
    package var snapshotsWanted: [ReplicaID] = []
    /// Set if the role, term or leader has changed since the last ``Ready``.
    package var roleChange: RoleChange?

    package init() {}

    /// Whether there is nothing to do.
    package var isEmpty: Bool {
        ticket == nil && messages.isEmpty && committed.isEmpty && confirmedReads.isEmpty
            && rejectedReads.isEmpty && snapshotsWanted.isEmpty && roleChange == nil
            && sharedRound == nil
    }
}
