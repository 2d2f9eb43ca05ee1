import TenonCore
import TenonLog
import TenonNodeLoop

/// The share of the log's space that clients' writes may take.
///
/// Each write takes space in the logs of all replicas, and only a committed entry can be trimmed.
/// Without this share, every log could be full of entries for which no other log has space. None of
/// these entries would ever be committed.
struct LogAllowance {
    private(set) var shortage = LogShortage()
    /// The memory that accepted writes use until their tablets have flushed and trimmed.
    var memory: WriteMemory
    /// Bytes of writes that were accepted since the last turn.
    private var acceptedBytes = 0
    /// Bytes of entries that tablets led here have proposed and not committed, and of these
    /// tablets' ``PendingWrites``.
    private var uncommittedBytes = 0

    init(memoryBytesMax: Int) { memory = WriteMemory(bytesMax: memoryBytesMax) }

    /// Counts an accepted write until the turn ends.
    mutating func accept(_ bytes: Int) { acceptedBytes += bytes }

    /// Ends the turn. From now on, only proposed and pending writes count
    /// (``noteUncommitted(_:before:)``).
    mutating func endTurn() { acceptedBytes = 0 }

    /// Notes that a tablet has `bytes` of uncommitted entries and pending writes, not `before`.
    mutating func noteUncommitted(_ bytes: Int, before: Int) {
        uncommittedBytes += bytes - before
        precondition(uncommittedBytes >= 0, "\(uncommittedBytes) B of uncommitted entries")
    }

    /// Stops the process if the sum of uncommitted entries is not the sum over `tablets`, which are
    /// all tablets of the node. Bytes that no tablet has would reduce the share for good.
    ///
    /// Runs after every turn in debug builds, and under the package trait `InvariantChecks`.
    func checkUncommitted(of tablets: [Tablet]) {
        #if INVARIANT_CHECKS
            let sum = tablets.reduce(0) { $0 + $1.logShare.uncommittedBytes }
            precondition(
                uncommittedBytes == sum,
                "\(uncommittedBytes) B of uncommitted entries, but the tablets have \(sum) B")
        #endif
    }

    /// Whether only records that free space may be proposed. An eighth of the log is kept for them.
    /// Entries on their way to the log count as written.
    func isShort(_ log: borrowing LogQueue) -> Bool {
        if isPlanted(.fullLogPassesForWritten) { return false }
        if log.isFull { return true }
        return log.status.freeBytes - log.entryBytes - acceptedBytes < log.status.capacityBytes / 8
    }

    /// Whether the log is short now, or was at the last update.
    func isOrWasShort(_ log: borrowing LogQueue) -> Bool { shortage.isShort || isShort(log) }

    /// Whether a tablet with `uncommitted` bytes of entries may propose a write of `bytes`.
    ///
    /// A tablet takes at most half of the free share. So a tablet that cannot commit, for example
    /// because a city that must acknowledge is gone, leaves the other half to other tablets. One
    /// write may always be under way. In large clusters the share still admits the largest writes.
    func admits(
        _ bytes: Int, of uncommitted: Int, _ status: LogStatus, nodeCount: Int
    ) -> Bool {
        let underWay = uncommittedBytes + acceptedBytes
        let share = max(
            status.capacityBytes / (nodeCount + 1),
            min(status.capacityBytes / 8, 2 * Limits.commandBytesMax))
        return underWay == 0 || uncommitted + bytes <= share - underWay
    }

    /// Updates the shortage.
    ///
    /// - Parameter canFlush: whether the node's stores can write their files.
    /// - Returns: whether the shortage has changed.
    mutating func update(_ log: borrowing LogQueue, canFlush: Bool, now: Instant) -> Bool {
        shortage.note(isShort: isShort(log), canFlush: canFlush, now: now)
    }
}
