import TenonCore
import TenonPeerWire

/// Decides when the store of a tablet may begin flushes, merges and copies.
struct StoreWork {
    /// The time after which a failed job is tried again, for example after a full disk (Rule L6).
    private static let retryDelay = TimeSpan.seconds(1)

    /// The earliest time for the next job after a failure.
    private var retryAt = Instant.zero
    /// Whether the last job could not write its files.
    private(set) var isFailing = false
    /// Whether to flush the memtable before it is full, because the log needs space, or because a
    /// snapshot or a split waits for the flush.
    private(set) var isFlushWanted = false
    /// Whether several turns write the sessions into the memtable before a flush.
    var isStaging = false
    /// Whether the node has so many tablets that compactions take turns (``CompactionTurns``).
    var needsTurns = false
    /// Whether a snapshot waits for the store, so that no other job may begin.
    private(set) var isReserved = false
    /// The snapshot transfer that needs the current checkpoint; nil if there is no checkpoint.
    private(set) var checkpointFor: SnapshotKey?

    func mayBegin(now: Instant) -> Bool { !isReserved && now >= retryAt }

    /// Returns the time at which a failed job is tried again; nil if this time has passed.
    func retryDeadline(after now: Instant) -> Instant? { retryAt > now ? retryAt : nil }

    /// Requests a flush, although the memtable may not be full.
    mutating func wantFlush() { isFlushWanted = true }

    /// Notes that a flush has begun, or that nothing is left to flush.
    mutating func flushBegan() { isFlushWanted = false }

    mutating func reserve() { isReserved = true }
    mutating func endReservation() { isReserved = false }

    mutating func checkpointBegan(for key: SnapshotKey) {
        if let other = checkpointFor {
            preconditionFailure(
                "transfer \(key.transfer) begins a checkpoint beside transfer \(other.transfer)")
        }
        checkpointFor = key
    }

    /// Notes that the checkpoint has ended or failed.
    ///
    /// - Returns: the snapshot transfer that needs the checkpoint; nil if there was no checkpoint.
    mutating func takeCheckpoint() -> SnapshotKey? {
        defer { checkpointFor = nil }
        return checkpointFor
    }

    mutating func succeeded() { isFailing = false }

    /// Notes that a job could not write its files.
    mutating func failed(now: Instant) {
        isFailing = true
        retryAt = now + StoreWork.retryDelay
    }
}
