internal import TenonCore
internal import TenonNode
internal import TenonRaft
internal import TenonReplica

/// Identifies one replica of a tablet on a node.
struct ReplicaPlace: Hashable {
    var node: NodeID
    var tablet: Int
    var replica: ReplicaID
}

/// The allowed size of a leader's memtables.
///
/// While a leader's store is behind, writes wait. The following bytes do not wait, so the allowance
/// includes them:
/// - bytes that the replica applies as a follower, or takes over from earlier leaders,
/// - writes that were proposed before the store fell behind,
/// - writes that are larger than a memtable,
/// - writes that are proposed while flushes fail.
struct MemtableAllowance {
    /// The term in which the replica leads; nil while it follows.
    private var term: Term?
    /// The last entry that did not have to wait. An earlier leader proposed it, or the store was
    /// not behind, or the store was failing.
    private var lastUnpaced = LogIndex.zero
    /// The last entry that the replica had applied after the last step.
    private var applied = LogIndex.zero
    private var excused = 0
    /// The size of the memtables after the last step, in bytes.
    private var bytes = 0

    /// The allowed size, in memtables: two memtables may each have twice their configured size.
    private static let memtablesMax = 4
    /// The highest number of deletes during one flush. Deletes never wait.
    private static let deletesMax = 64
    /// The bytes that a write needs besides its key and value, for its session and its outcome.
    private static let recordBytes = 512

    /// Updates the allowance from the replica's state after a step.
    ///
    /// - Parameters:
    ///   - longest: bytes of the longest key and value that clients write.
    ///   - longestFaultValue: bytes of the longest value that a fault has written. The last write
    ///     that fits into a memtable may exceed the memtable's bound.
    /// - Returns: the bytes by which the memtables exceed the allowance; 0 if they are within it.
    mutating func excess(
        of probe: TabletProbe, memtableBytesMax: Int, longest: Int, longestFaultValue: Int
    ) -> Int {
        let isNewTerm = term != probe.term
        term = probe.role == .leader ? probe.term : nil
        // As in the store: writes wait while the memtable is full and the previous one is flushed.
        let isBehind =
            probe.frozenBytes > 0 && probe.memtableBytes - probe.frozenBytes >= memtableBytesMax
        if isNewTerm || !isBehind || probe.isStoreFailing { lastUnpaced = probe.last }
        // One step can apply the last entries that did not wait, and later entries with them.
        let hasUnpaced = applied < lastUnpaced || probe.applied <= lastUnpaced
        applied = probe.applied
        let isPaced = term != nil && !hasUnpaced
        let isLargeWrite = probe.memtableBytes - bytes > memtableBytesMax
        bytes = probe.memtableBytes
        if !isPaced || isLargeWrite || bytes < excused { excused = bytes }
        // Excused bytes that are being flushed take no space from the next memtable.
        let allowed = max(
            excused, MemtableAllowance.memtablesMax * memtableBytesMax,
            min(excused, probe.frozenBytes) + 2 * memtableBytesMax)
        let slack =
            MemtableAllowance.deletesMax * (MemtableAllowance.recordBytes + longest)
            + 2 * longestFaultValue
        return max(0, bytes - allowed - slack)
    }
}
