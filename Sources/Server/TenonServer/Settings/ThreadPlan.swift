import TenonNode

/// The numbers of a node's threads, beside its event loop and its log thread.
///
/// A hand-over between threads costs processor time, and pays only if a core is free. So a machine
/// with fewer than ``sharingCoresMin`` cores keeps sockets, writes and reads on the event loop.
struct ThreadPlan: Hashable, Sendable {
    private static let sharingCoresMin = 4
    private static let coresMax = 4_096
    private static let thresholdMax = 1_000_000
    /// The upper bound of each setting for threads.
    private static let threadsMax = 64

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

    /// Creates the plan for the setting `cores` or for this process, and then takes the setting of
    /// each kind of thread.
    init(_ reader: SettingReader) async throws(SettingError) {
        let cores = try await Self.count("cores", in: 1...Self.coresMax, reader)
        self.init(cores: cores ?? UsableCores().count)
        if let count = try await Self.count("worker-threshold", in: 0...Self.thresholdMax, reader) {
            workerThreshold = count
        }
        let kinds: [(setting: String, field: WritableKeyPath<ThreadPlan, Int>, least: Int)] = [
            ("io-threads", \.ioThreads, 0), ("worker-threads", \.workerThreads, 0),
            ("read-threads", \.readThreads, 1), ("flush-threads", \.flushThreads, 1),
            ("compaction-threads", \.compactionThreads, 1),
        ]
        for (setting, field, least) in kinds {
            if let count = try await Self.count(setting, in: least...Self.threadsMax, reader) {
                self[keyPath: field] = count
            }
        }
    }

    private static func count(
        _ setting: String, in range: ClosedRange<Int>, _ reader: SettingReader
    ) async throws(SettingError) -> Int? {
        guard let count = try await reader.integer(setting) else { return nil }
        guard range.contains(count) else {
            throw SettingError(
                setting: setting,
                problem: "\(count) is not between \(range.lowerBound) and \(range.upperBound): "
                    + "correct it, or leave it out")
        }
        return count
    }
}

extension ThreadPlan: CustomStringConvertible {
    var description: String {
        "\(ioThreads) for I/O, \(workerThreads) workers, \(readThreads) for disk reads, "
            + "\(flushThreads) for flushes, \(compactionThreads) for compactions"
    }
}
