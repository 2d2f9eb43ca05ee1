internal import TenonCore

/// The garbage of a store at one moment, as its samples show it.
///
/// - Complexity: one search in each memtable for each sample, or for each table of a large store.
///   No block is read.
struct GarbageReview {
    /// The number of tables above which a single sample tells whether the memtables have replaced
    /// much of a table (Rule S9).
    private static let searchedTablesMax = 128

    /// Estimated bytes of tables and memtables.
    private(set) var reclaimableBytes = 0
    private(set) var retainedBytes = 0
    /// The tables that are worth a purge, oldest first.
    private(set) var dueTables: [Table] = []
    /// Whether a flush would drop much garbage, or make further tables worth a purge.
    private(set) var isFlushDue = false
    /// The garbage of each table, without the effect of the memtables.
    private var tallies: [TableNumber: GarbageTally] = [:]

    init(of store: Store, _ samples: [TableNumber: [GarbageSample]]) {
        let memtables = store.memtables.filter { !$0.isEmpty }
        let (isShort, least) = (store.space.isShort, store.configuration.garbageBytesMin)
        var (gain, gainAfterFlush) = (0, 0)
        for table in store.levels.oldestFirst {
            let own = samples[table.number] ?? []
            // A purge must not rely on a memtable, because a restart replays its writes (Rule S13).
            let now = store.tally(own, [])
            let isReplaced =
                samples.count <= Self.searchedTablesMax || store.replacesFirst(of: own, memtables)
            let afterFlush = isReplaced ? store.tally(own, memtables) : now
            tallies[table.number] = now
            count(afterFlush, of: table.entry.bytes)
            if afterFlush.isWorthPurging(isDiskShort: isShort) {
                gainAfterFlush += afterFlush.reclaimable
            }
            guard now.isWorthPurging(isDiskShort: isShort) else { continue }
            gain += now.reclaimable
            dueTables.append(table)
        }
        for memtable in memtables {
            let tally = store.tally(memtable.sampler.samples, memtables)
            count(tally, of: memtable.bytes)
            if tally.isWorthPurging(isDiskShort: isShort) { gainAfterFlush += tally.reclaimable }
        }
        if gain < least { (dueTables, gain) = ([], 0) }
        // A table is usually smaller than its memtable, so a flush can end a shortage.
        isFlushDue =
            !store.memtable.isEmpty
            && (gainAfterFlush - gain >= least || isShort && store.memtable.bytes >= least)
    }

    /// The free space that a purge of `table` needs, with a margin for the error of the samples.
    func bytesNeeded(toPurge table: Table) -> Int {
        let (tally, bytes) = (tallies[table.number] ?? GarbageTally(), table.entry.bytes)
        return min(bytes, bytes - tally.share(tally.reclaimable, of: bytes) + bytes / 8)
    }

    private mutating func count(_ tally: GarbageTally, of bytes: Int) {
        reclaimableBytes += tally.share(tally.reclaimable, of: bytes)
        retainedBytes += tally.share(tally.retained, of: bytes)
    }
}

extension Store {
    /// Whether `memtables` replace the first living value among `samples`.
    fileprivate func replacesFirst(of samples: [GarbageSample], _ memtables: [Memtable]) -> Bool {
        guard let sample = samples.first(where: { $0.death == nil && !$0.key.isEmpty }) else {
            return false
        }
        return memtables.contains { $0.firstChange(of: sample.key, after: sample.version) != nil }
    }

    /// Weighs `samples`, which the writes in `memtables` may have replaced.
    fileprivate func tally(_ samples: [GarbageSample], _ memtables: [Memtable]) -> GarbageTally {
        var tally = GarbageTally()
        for sample in samples {
            var death = userRange?.excludes(sample.key) == true ? .zero : sample.death
            for memtable in memtables.reversed() where death == nil && !sample.key.isEmpty {
                death = memtable.firstChange(of: sample.key, after: sample.version)
            }
            tally.add(sample.weight, dyingAt: death, floor: historyFloor)
        }
        return tally
    }
}
