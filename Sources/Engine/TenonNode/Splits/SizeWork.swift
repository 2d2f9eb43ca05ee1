import TenonCore
import TenonKV
import TenonPlacement
import TenonStore
import TenonWire

/// Splits of tablets that have grown too large.
///
/// The leader measures its tablet and sends a split request, because the leader has the store. The
/// directory decides, because the directory has the policy, the numbers (Rule I3) and all splits
/// that are under way. If the directory does not split the tablet, the leader repeats the request
/// in its next round.
extension Node {
    /// Time between two measurements of the tablets that are led here.
    static let sizeInterval = TimeSpan.seconds(5)

    /// Sends split requests for the tablets that this node leads and that exceed their keyspace's
    /// limit.
    func requestSizeSplits(now: Instant) {
        guard now >= splits.nextSizes, cluster.leader != NodeID(0) else { return }
        splits.nextSizes = now + Node.sizeInterval
        for tablet in tablets.all where tablet.settings.splitAboveBytes > 0 && tablet.servesAsLeader
        {
            let size = tablet.splitRequest()
            if size.isFlushDue {
                tablet.storeWork.wantFlush()
                tablets.touch(tablet)
                wantTurn()
            }
            if let request = size.request { tell(.requestSplit(request), to: cluster.leader) }
        }
    }
}

extension Tablet {
    /// Returns a request to split this tablet; nil if the tablet is small enough, or cannot be
    /// split. While the store cannot write its files, the tablet cannot be split (Rule L6).
    ///
    /// Also returns whether a flush is due, because data in memory cannot be measured by key. This
    /// is so if more than half of the size limit is in memory.
    ///
    /// - Complexity: O(tables) while the tablet is small enough.
    func splitRequest() -> (request: SplitRequest?, isFlushDue: Bool) {
        guard problem == nil, !storeWork.isFailing, split.proposed == nil, split.trimBound == nil
        else { return (nil, false) }
        let onDisk = UInt64(store.status.diskBytes)
        let inMemory = UInt64(store.memtableBytes)
        guard onDisk + inMemory > settings.splitAboveBytes else { return (nil, false) }
        let isFlushDue = inMemory > settings.splitAboveBytes / 2
        let bounds = machine.bounds
        // Until a compaction, the files can still contain keys that a split has moved to a new
        // tablet. So this check counts only the keys within the tablet's bounds.
        guard
            store.bytesOnDisk(from: bounds.lower, upTo: bounds.upper)
                > Int(settings.splitAboveBytes),
            let middle = store.middleKey(from: bounds.lower, upTo: bounds.upper),
            middle.key.count <= Limits.borderBytesMax
        else { return (nil, isFlushDue) }
        let request = SplitRequest(
            tablet: id, generation: generation, at: middle.key,
            bytesBelow: UInt64(middle.bytesBelow), bytesFrom: UInt64(middle.bytesFrom))
        return (request, isFlushDue)
    }
}
