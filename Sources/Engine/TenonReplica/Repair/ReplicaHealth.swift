import TenonCore

/// Whether a replica may serve, and how a damaged replica becomes whole again.
///
///     whole ──damaged data, or no majority agrees──▶ quarantined: serves no request
///      ▲ │
///      │ └──the store is lost, the log is whole──▶ rebuilding: votes, but serves no request
///      │                                               │
///      └──────────a snapshot is installed──────────────┘
///
/// A replica that has lost only log entries counts as whole here. Raft keeps this replica from
/// voting until other replicas have sent the entries (Rule L7).
struct ReplicaHealth {
    /// Time between two requests for a snapshot.
    private static let rebuildRequestInterval = TimeSpan.seconds(2)
    /// Time between two requests for lost entries, while no replica leads.
    private static let repairRequestInterval = TimeSpan.milliseconds(200)

    /// The reason why this replica serves no request; nil while it is whole.
    private(set) var problem: String?
    /// Whether a snapshot of the leader will replace the store. Meanwhile, the replica continues to
    /// vote.
    private(set) var isRebuilding = false
    /// The note in the log that this replica differs from others (Rule S5); nil if there is none.
    private(set) var divergence: DivergenceNote?
    /// Whether a note in the log says that this replica has lost entries (Rule L7).
    private(set) var isRepairing = false
    private var nextRebuildRequest = Instant.zero
    private var nextRepairRequest = Instant.zero

    /// Ends the replica's service until an operator acts, or until ``endRebuild()``.
    ///
    /// - Returns: false if the replica had a problem already.
    mutating func quarantine(_ reason: String) -> Bool {
        guard problem == nil else { return false }
        problem = reason
        return true
    }

    /// Notes that the quarantine ends when the store is rebuilt.
    mutating func beginRebuild() {
        precondition(problem != nil, "a replica without a problem is rebuilt")
        precondition(!isRebuilding, "a second rebuild begins beside the first")
        isRebuilding = true
    }

    /// Ends the quarantine, because a snapshot has replaced the store and the state machine.
    mutating func endRebuild() {
        precondition(isRebuilding, "a replica that is not being rebuilt is whole again")
        isRebuilding = false
        problem = nil
    }

    /// Whether to ask the leader for a snapshot now. Returning true starts the interval anew.
    mutating func isRebuildRequestDue(now: Instant) -> Bool {
        guard now >= nextRebuildRequest else { return false }
        nextRebuildRequest = now + ReplicaHealth.rebuildRequestInterval
        return true
    }

    // MARK: Lost entries

    mutating func beginRepair() { isRepairing = true }
    mutating func endRepair() {
        precondition(isRepairing, "a repair ends that has not begun")
        isRepairing = false
    }

    /// Whether to ask other nodes for lost entries now. Returning true starts the interval anew.
    mutating func isRepairRequestDue(now: Instant) -> Bool {
        guard now >= nextRepairRequest else { return false }
        nextRepairRequest = now + ReplicaHealth.repairRequestInterval
        return true
    }

    /// Makes the next request due at once, because lost entries have arrived.
    mutating func repairProgressed(now: Instant) { nextRepairRequest = now }

    // MARK: Divergence

    mutating func diverged(_ note: DivergenceNote) { divergence = note }

    /// Forgets the divergence, because a snapshot of the leader has replaced the store.
    ///
    /// - Returns: whether there was a divergence.
    mutating func forgetDivergence() -> Bool {
        precondition(isRebuilding, "a divergence is forgotten, but the store was not replaced")
        defer { divergence = nil }
        return divergence != nil
    }
}
