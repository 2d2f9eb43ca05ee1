/// The sizes and counters of a store, for operators and drills.
package struct StoreStatus: Hashable, Sendable {
    /// Bytes of all table files.
    package var diskBytes: Int
    /// Number of tables in each level, from level 0 to the deepest level with a table.
    package var tablesPerLevel: [Int]
    package var memtableBytes: Int
    /// Bytes of tables that wait for a compaction.
    package var compactionBytes: Int
    /// Memory for the outlines, samples and range tombstones of open tables, in bytes.
    package var pinnedBytes: Int
    /// Bytes in the block cache, which all tablets of the node share.
    package var cacheBytes: Int
    package var counters: StoreCounters
    package var garbage: GarbageFigures
}

/// The bytes of a store's tables and memtables by their fate, as estimated from samples.
package struct GarbageFigures: Hashable, Sendable {
    /// Current values, and the tombstones that must still hide older data.
    package var liveBytes: Int
    /// Deleted, expired and overwritten data that no read can see.
    package var reclaimableBytes: Int
    /// Such data above the history floor: the retention, a scan or a backup still holds it.
    package var retainedBytes: Int
    /// The exact number of tombstones, for keys and for ranges.
    package var tombstones: Int
    /// The size of the tables that a full purge must still visit; nil without a full purge.
    package var purgeBytesLeft: Int?
}

/// Counters of a store's jobs and writes since the store was opened.
package struct StoreCounters: Hashable, Sendable {
    package var flushes = 0
    package var compactions = 0
    package var purges = 0
    package var abandonedJobs = 0
    /// Entries that scans have visited, including tombstones and old versions.
    package var scanSteps = 0
    /// Bytes of all keys and values that were put.
    package var bytesTaken = 0
    /// Bytes of tables that jobs wrote.
    package var bytesWritten = 0
    /// Bytes of tables that compactions read.
    package var bytesRead = 0
    /// Number of files that could not be removed. The next open removes them.
    package var filesLeft = 0

    mutating func add(_ result: StoreJobResult) {
        switch result.kind {
        case .flush: flushes += 1
        case .compaction: compactions += result.hadManifest ? 1 : 0
        case .purge: purges += result.replaced.isEmpty ? 0 : 1
        case .survey, .checkpoint, .split, .snapshotInstall: break
        }
        bytesWritten += result.bytesWritten
        bytesRead += result.bytesRead
        filesLeft += result.filesLeft
    }
}

extension Store {
    /// Memory for the open tables, their samples and the dead spans, in bytes. - Complexity: O(1).
    package var pinnedBytes: Int { levels.pinnedBytes + garbage.sampleBytes + deadSpans.bytes }

    /// Size of all table files, in bytes. - Complexity: O(1).
    package var diskBytes: Int { levels.bytes }

    /// The entries that scans and walks have visited since the store was opened.
    package var scanSteps: Int { counters.scanSteps }

    /// The current sizes and counters.
    ///
    /// - Complexity: O(tables).
    package var status: StoreStatus {
        let deepest = levels.deepest ?? 0
        return StoreStatus(
            diskBytes: levels.bytes,
            tablesPerLevel: levels.tables[...deepest].map(\.count),
            memtableBytes: memtableBytes,
            compactionBytes: CompactionPicker.bytesWaiting(levels, configuration),
            pinnedBytes: pinnedBytes, cacheBytes: cache.shared.bytes, counters: counters,
            garbage: garbage.figures(of: self))
    }
}
