import TenonNode
import TenonNodeSettings

/// The numbers of a node's threads, beside its event loop and its log thread.
///
/// A hand-over between threads costs processor time, and pays only if a core is free. So a machine
/// with fewer than ``sharingCoresMin`` cores keeps sockets, writes and reads on the event loop.
struct ThreadPlan: Hashable, Sendable {
    private static let sharingCoresMin = 4
    static let coresMax = 4_096
    static let thresholdMax = 1_000_000
    /// The upper bound of each setting for threads.
    static let threadsMax = 64

    /// Threads for sockets, TLS and codecs. With 0, the event loop does this work.
    var ioThreads: Int
    /// Threads that apply entries and run reads. With 0, the event loop does this work.
    var workerThreads: Int
    /// Threads that read blocks from the disk.
    var readThreads: Int
    /// Threads for flushes and other urgent jobs.
    var flushThreads: Int
    /// Threads for compactions, snapshots and scrubbing.
    var compactionThreads: Int
    /// See `NodeConfiguration.workerThreshold`.
    var workerThreshold = NodeConfiguration.standardWorkerThreshold

    var laneWidths: LaneWidths {
        LaneWidths(read: readThreads, urgent: flushThreads, bulk: compactionThreads)
    }

    /// Creates the standard plan for a process that may use `cores` cores.
    init(cores: Int) {
        let isShared = cores >= Self.sharingCoresMin
        ioThreads = isShared ? min(cores / 4, 8) : 0
        workerThreads = isShared ? min(cores / 2, 16) : 0
        readThreads = isShared ? min(cores / 2, 16) : 1
        flushThreads = isShared ? min(cores / 4, 4) : 1
        compactionThreads = isShared ? min(cores / 4, 4) : 1
    }
}

extension ThreadPlan: CustomStringConvertible {
    var description: String {
        "\(ioThreads) for I/O, \(workerThreads) workers, \(readThreads) for disk reads, "
            + "\(flushThreads) for flushes, \(compactionThreads) for compactions"
    }
}
