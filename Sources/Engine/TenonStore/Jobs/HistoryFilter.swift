internal import TenonCore

/// Decides which entries and range deletions a merge keeps (Rules S4 and S13).
///
/// No read is below the history floor. So for each key, the filter keeps all versions above the
/// floor, and the newest version at or below the floor.
///
/// The filter drops this last version in three cases:
///
/// - A range tombstone at or below the floor hides the version.
/// - A purge finds a version at or below the floor in a newer table.
/// - The version is a tombstone, and no older table has data of the key.
struct HistoryFilter {
    /// The fate of an entry.
    enum Verdict {
        case dropped
        /// The entry is kept, and is the newest version of its key.
        case beginsKey
        /// The entry is kept, and follows a newer version of its key.
        case continuesKey
    }

    /// The range tombstones of all inputs.
    let tombstones: RangeTombstones
    private let floor: Timestamp
    private let levels: Levels
    /// The first level that can have older data. The output of a flush lies above all tables.
    private let olderLevel: Int
    /// The other tables, for a purge. Other merges know only the key ranges of older tables.
    private let others: (newer: TableProbe, older: TableProbe)?
    private var key: [UInt8] = []
    private var lastVersion: Timestamp?
    private var isBelowFloor = false

    init(for plan: any MergePlan, _ context: JobContext, tombstones: RangeTombstones) {
        self.tombstones = tombstones
        (floor, levels) = (context.floor, context.levels)
        olderLevel = plan.outputLevel == 0 ? 0 : plan.outputLevel + 1
        let runs = plan.kind == .purge ? levels.runs(around: Array(plan.runs.joined())) : nil
        others = runs.map {
            (TableProbe($0), TableProbe(isPlanted(.purgeDropsNeededTombstone) ? [] : $1))
        }
    }

    /// The size of the blocks of other tables that the filter has decoded.
    @inline(__always)
    var bytesProbed: Int { others.map { $0.bytesDecoded + $1.bytesDecoded } ?? 0 }

    /// Decides whether the merge keeps an entry. The caller passes all entries in order. Of several
    /// entries with the same key and version, only the first counts, which is the newest write.
    mutating func judge(_ entry: borrowing CursorEntry) throws(StoreError) -> Verdict {
        let isNewKey = lastVersion == nil || compareKeys(entry.key, key) != 0
        if isNewKey {
            key.copy(from: entry.key)
            isBelowFloor = false
        } else if entry.version == lastVersion {
            return .dropped
        }
        lastVersion = entry.version
        guard try keeps(entry.version, isTombstone: entry.isTombstone) else { return .dropped }
        return isNewKey ? .beginsKey : .continuesKey
    }

    /// Returns whether the merge keeps the next version of the current key.
    private mutating func keeps(_ version: Timestamp, isTombstone: Bool) throws(StoreError) -> Bool
    {
        if version > floor { return true }
        if isBelowFloor { return false }
        isBelowFloor = true
        if tombstones.hides(key, version, at: floor) { return false }
        guard let others else {
            return !(isTombstone && levels.isEmpty(from: olderLevel, key, key + [0]))
        }
        let time = isPlanted(.purgePassesFloor) ? .newest : floor
        if try others.newer.hides(key, version, at: time) { return false }
        return isTombstone ? try others.older.table(with: key) != nil : true
    }

    /// Returns whether the merge keeps the deletion at `place` of ``tombstones``.
    func keepsDeletion(at place: Int) throws(StoreError) -> Bool {
        let deletion = tombstones.deletions[place]
        if deletion.version > floor { return true }
        if tombstones.isSuperseded(place, at: floor) { return false }
        guard let others else {
            return !levels.isEmpty(from: olderLevel, deletion.lower, deletion.upper)
        }
        return try others.older.table(under: deletion) != nil
    }
}
