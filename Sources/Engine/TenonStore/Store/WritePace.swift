/// Limits the bytes that may be written while a merge frees space for more.
///
/// Writers and the merge share the remaining space. When the merge has done a tenth of its work,
/// writers may use a twentieth of the space. So writes slow down as the space shrinks. This needs
/// no clock, and no estimate of the disk's speed.
struct WritePace {
    /// Bytes that may be written now. A large write can make the allowance negative. The next write
    /// then waits until the merge has made up for the large write.
    private var allowance = 0

    /// Records the progress of a merge: `done` of the `left` work, both in the same unit.
    ///
    /// - Parameter room: Bytes that may be written before the limit is reached.
    mutating func merged(_ done: Int, of left: Int, room: Int) {
        guard left > 0, room > 0 else { return }
        let share = min(done, left) * 1_000_000 / left
        allowance = min(room / 2, allowance + room / 2 * share / 1_000_000)
    }

    mutating func wrote(_ bytes: Int) { allowance -= bytes }

    var hasAllowance: Bool { allowance > 0 }
}

extension Store {
    /// Whether a leader may propose a write now. If not, the answer can change after each slice of
    /// a flush or compaction.
    ///
    /// - Parameter underWay: bytes of the accepted writes that are not applied yet. The store asks
    ///   for them only during a flush.
    package func mayWrite(after underWay: @autoclosure () -> Int = 0) -> Bool {
        // Earlier writes can use up the memtable, so an allowance alone is not enough.
        let hasMemory =
            frozen == nil
            || (memtableSpace == nil || memtablePace.hasAllowance)
                && memtable.bytes + underWay() < 2 * configuration.memtableBytesMax
        return hasMemory && (levelZeroSpace == nil || levelZeroPace.hasAllowance)
    }

    /// Records a proposed write. While a limit is far away, writes do not count towards it.
    package func noteWrite(bytes: Int) {
        if memtableSpace == nil { memtablePace = WritePace() } else { memtablePace.wrote(bytes) }
        if levelZeroSpace == nil { levelZeroPace = WritePace() } else { levelZeroPace.wrote(bytes) }
    }

    /// Whether the memtable has reached ``StoreConfiguration/memtableBytesStall``, and the previous
    /// memtable is not flushed yet.
    package var isMemtableFull: Bool {
        frozen != nil && memtable.bytes >= configuration.memtableBytesStall
    }

    /// Whether the memtable must not grow until it is frozen for a flush. The bound is three times
    /// that of ``isMemtableFull``, so that deletes continue when puts are refused.
    ///
    /// The bound also applies while no flush is under way. After a restart, a single turn can apply
    /// thousands of large entries before the first flush begins.
    package var isMemtableExhausted: Bool {
        memtable.bytes >= 3 * configuration.memtableBytesStall
    }

    /// Bytes that the memtable may still grow beyond its maximum size while the previous memtable
    /// is flushed. Nil if the memtable is within its maximum size, or if no flush is due.
    private var memtableSpace: Int? {
        guard frozen != nil else { return nil }
        let beyond = memtable.bytes - configuration.memtableBytesMax
        return beyond < 0 ? nil : max(0, configuration.memtableBytesMax - beyond)
    }

    /// Bytes that may still be written before level 0 has
    /// ``StoreConfiguration/levelZeroTablesStall`` tables. Nil while level 0 has few tables, and
    /// if no compaction fits on the disk, because writes would then wait in vain. For the same
    /// reason, a store that waits for its turn may use up the space before writes stop.
    private var levelZeroSpace: Int? {
        let tables = levels.levelZeroDepth
        guard tables >= configuration.levelZeroTablesSlow, !picker.awaitsSpace else { return nil }
        let left = configuration.levelZeroTablesStall - tables
        let space = max(0, left * configuration.memtableBytesMax - memtableBytes)
        return waitingCompaction != nil && space > 0 ? nil : space
    }

    /// Records the progress of a job after a slice.
    package func noteProgress(of job: any StoreJob) {
        guard let merge = job as? MergeJob else { return }
        let (done, left, total) = merge.takeProgress()
        if merge.kind != .flush { jobsOut.compactionBytes.written = merge.bytesWritten }
        if merge.kind == .flush {
            jobsOut.flushBytesWritten = merge.bytesWritten
            memtablePace.merged(done, of: left, room: memtableSpace ?? 0)
        } else if let space = levelZeroSpace, total > 0 {
            // A follower cannot slow its leader down, so a new leader may find no space in level 0.
            // Its writers then get a quarter of the space that the merge frees, instead of waiting
            // for the end of the merge.
            let promised = merge.levelZeroBytesFreed / 2 * (left * 1_000 / total + 1) / 1_000
            // The space must last until level 0 has had its turn.
            let isDeep = merge.kind == .compaction(fromLevel: 1)
            let later = isDeep ? picker.stripeCredit + levels.bytes(of: 0) : 0
            levelZeroPace.merged(done, of: left + later, room: max(space, promised))
        }
    }
}
