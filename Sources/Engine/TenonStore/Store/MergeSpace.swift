/// The free disk space that the merges of a node's stores share (Rule L6).
///
/// The node measures the disk several times a second. In between, each merge that begins takes its
/// part. Only the event loop uses this object. Before the first measurement, all merges fit.
package final class MergeSpace {
    private var freeBytes = Int.max
    private var flushBytes = 0
    /// Whether the node refuses writes for lack of space. Even little garbage is then worth a purge.
    package private(set) var isShort = false
    /// Whether a merge has begun or ended since the last measurement.
    package internal(set) var isInUse = false
    /// The size of all stores at the last measurement.
    package var storedBytes = 0

    package init() {}

    /// Takes a measurement.
    ///
    /// - Parameters:
    ///   - freeBytes: the space that running merges will leave.
    ///   - flushBytes: the part of this space that flushes need.
    package func update(freeBytes: Int, flushBytes: Int, isShort: Bool) {
        (self.freeBytes, self.flushBytes, self.isShort) = (freeBytes, flushBytes, isShort)
        isInUse = false
    }

    /// A purge may borrow the space of flushes, because it gives more back.
    var bytesForPurges: Int { max(0, freeBytes) }
    var bytesForCompactions: Int { max(0, freeBytes - flushBytes) }

    func take(_ bytes: Int) { (freeBytes, isInUse) = (freeBytes - bytes, true) }
}

/// The needs of stores for disk space, in bytes.
package struct SpaceNeeds: Sendable {
    /// The data that flushes must still write.
    package var unflushed = 0
    /// The largest table, or the largest memtable. No purge needs more.
    package var largestTable = 0
    /// The tables and memtables of the largest store. A node that takes the store needs as much.
    package var largestStore = 0
    /// The tables of all stores.
    package var stored = 0
    /// The output that running compactions and purges have written. As much is free again at their
    /// end.
    package var borrowed = 0
    /// The output that these merges may still write.
    package var promised = 0

    package init() {}

    /// Adds the needs of `store`. - Complexity: O(1).
    package mutating func add(_ store: Store) {
        let jobs = store.jobsOut
        unflushed += store.memtable.isEmpty ? 0 : store.memtable.bytes
        unflushed += max(0, store.frozenBytes - jobs.flushBytesWritten)
        largestTable = max(
            largestTable, store.levels.largestTableBytes, store.memtable.bytes, store.frozenBytes)
        largestStore = max(largestStore, store.levels.bytes + store.memtableBytes)
        stored += store.levels.bytes
        borrowed += jobs.compactionBytes.written
        promised += max(0, jobs.compactionBytes.needed - jobs.compactionBytes.written)
    }
}

extension Store {
    /// Whether a compaction is due, but waits for disk space.
    package var awaitsSpace: Bool { picker.awaitsSpace }
}
