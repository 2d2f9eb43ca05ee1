internal import Glibc
internal import TenonCore

/// A disk in memory that crashes, tears writes, damages data and fills up like a real disk. A seed
/// decides every choice.
///
/// Every file has two contents: the page cache and the medium. A sync copies the content of the
/// cache to the medium. Every folder also has two lists of entries, and `syncDirectory` copies the
/// changes of the list in the cache to the medium. A run can end in two ways:
///
/// - ``crashProcess()`` keeps the page cache. Later reads return all written data, synced or not.
/// - ``cutPower(keeping:)`` keeps only the medium. Some of the unsynced data may have reached the
///   medium, torn at any byte and in any order.
///
/// Both end all open handles and locks: their calls throw until the files are opened again.
///
/// A power cut can reorder the changes of directories, because POSIX guarantees no order. The disk
/// therefore exposes code that removes an old file before the rename of its successor is synced.
// @unchecked: only one thread at a time uses a disk, either the simulator's or a test's.
package final class SimulatedDisk: FileSystem, @unchecked Sendable {
    /// Folders and files, in the cache and on the medium.
    var tree = DiskTree()
    /// The source of all random choices of this disk.
    var generator: SeededGenerator
    /// Injected faults that wait for a matching call, oldest first.
    var faults: [DiskFault] = []
    /// Inodes whose lock is held.
    var lockedInodes: Set<Int> = []
    /// The number of crashes. A handle from before the last crash is invalid.
    var life = 0
    /// The last write to a log file, except writes of zeros.
    var lastSegmentWrite: (path: String, offset: Int)?
    /// The last write to a log file that was synced.
    var lastSyncedWrite: (path: String, offset: Int)?
    /// Inodes of log files with unsynced writes.
    var unsyncedSegments: Set<Int> = []
    /// The number of operations that succeed before the planned crash; nil if no crash is planned.
    var operationsUntilCrash: Int?
    /// The model that ``StepChecker`` keeps of this disk. The disk itself never uses the model.
    var shadow: DiskShadow?
    /// Collects the paths of all operations, unless it is nil.
    var changedPaths: [String]?

    /// The operations and bytes until now.
    package internal(set) var counters = DiskCounters()
    /// Whether the crash that ``crashAfter(operations:)`` planned has happened. Every call throws
    /// until ``crashProcess()`` or ``cutPower(keeping:)`` completes the crash.
    package internal(set) var isCrashed = false
    /// The largest total size of all files, in bytes; nil for no limit. If the limit is below
    /// ``usedBytes``, no file can grow.
    package var capacityBytes: Int?

    /// Whether the page cache holds every other page of a file, so that some reads do not wait for
    /// the disk.
    package var hasWarmPages = false

    /// Creates an empty disk. The seed decides the effects of its faults and crashes.
    package init(seed: UInt64, capacityBytes: Int? = nil) {
        generator = SeededGenerator(seed: seed)
        self.capacityBytes = capacityBytes
    }

    /// Returns an independent disk with the same content, in the cache and on the medium. The copy
    /// has no open handles and no locks. The two disks share their pages in memory until one disk
    /// changes them.
    package func copy(seed: UInt64) -> SimulatedDisk {
        let other = SimulatedDisk(seed: seed, capacityBytes: capacityBytes)
        other.tree = tree
        other.hasWarmPages = hasWarmPages
        other.tree.forgetHandles()
        return other
    }

    /// Whether all writes to log files since the last crash are synced.
    package var isLogSynced: Bool { unsyncedSegments.isEmpty }

    /// The total size of all files, in bytes.
    package var usedBytes: Int { tree.usedBytes }

    /// Plans a crash during the next operation after `count` successful operations. That operation
    /// takes effect partly or not at all, and throws. Every later call throws as well. Syncs and
    /// all changes of files and folders are operations, but reads are not. Nil cancels the plan.
    ///
    /// To cover every crash point, a test runs its script with 0, 1, 2, … until the script
    /// succeeds.
    package func crashAfter(operations count: Int?) {
        operationsUntilCrash = count
    }

    /// Counts an operation. Returns whether the disk crashes during this operation.
    func beginOperation(_ call: String, _ path: String) throws(FileError) -> Bool {
        try requireRunning(call, path)
        counters.operations += 1
        if changedPaths?.last != path { changedPaths?.append(path) }
        guard let left = operationsUntilCrash else { return false }
        operationsUntilCrash = left - 1
        if left == 0 { isCrashed = true }
        return isCrashed
    }

    /// Throws if the planned crash has happened.
    func requireRunning(_ call: String, _ path: String) throws(FileError) {
        if isCrashed { throw SimulatedDisk.inputOutputError(call, path) }
    }

    /// Returns the error EIO.
    static func inputOutputError(_ call: String, _ path: String) -> FileError {
        FileError(.system(errno: EIO), call: call, path: path)
    }

    /// Returns true or false with equal probability.
    func coin() -> Bool { generator.below(2) == 0 }
}

/// The counters of a ``SimulatedDisk``.
package struct DiskCounters: Hashable, Sendable {
    /// Operations that ``SimulatedDisk/crashAfter(operations:)`` counts.
    package var operations = 0
    /// fdatasyncs of files.
    package var syncs = 0
    /// Bytes handed to write calls.
    package var bytesWritten = 0
    /// Bytes that read calls returned.
    package var bytesRead = 0
    /// Bytes of the largest single read.
    package var largestRead = 0
}
