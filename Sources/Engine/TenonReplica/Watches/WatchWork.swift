import TenonCore
import TenonKV
import TenonStore
import TenonWaiting

/// The watches that a replica serves (Rule S11).
///
/// Not copyable, because the compiler would copy all fields for each question.
struct WatchWork: ~Copyable {
    /// The scan of the store for a watch that is behind the recent changes.
    struct CatchUp {
        var read: PendingRead
        var scan: BacklogScan
        var blocks = PinnedBlocks()
        var isLoading = false
        /// The number of the job on the spool for which the scan waits; nil if there is none.
        var spoolJob: UInt64?

        /// Whether the scan waits for a job.
        var isWaiting: Bool { isLoading || spoolJob != nil }

        /// Counts the scan's growth as memory for the client's answers, because a watch can have a
        /// scan in each of many tablets. Returns false if this memory is used up.
        mutating func countMemory() -> Bool {
            let bytes = max(scan.bytes + blocks.bytes, read.reservedBytes)
            guard bytes > read.waiter.loadingBytes else { return true }
            guard read.claimMemory(bytes) else { return false }
            read.countMemory(bytes)
            return true
        }
    }

    /// The time without a request after which the replica drops its recent changes.
    private static let idleMax = TimeSpan.seconds(30)
    /// The largest size of the recent changes of a tablet, in bytes.
    static let tabletBytesMax = 16 << 20

    var waiting = WaitingWatches()
    /// The latest changes; nil while no client watches this replica.
    var recent: RecentChanges?
    var recentBytesMax = WatchWork.tabletBytesMax
    /// The scan under way. A tablet runs one scan at a time, because each scan takes megabytes.
    var catchUp: CatchUp?
    var aids = BacklogAids()
    /// The number of equal parts into which the node divides its space for spools.
    var spaceParts = 1
    /// The number of jobs on spools so far. A job can outlast its scan.
    var spoolJobs: UInt64 = 0
    /// Requests that wait for their scan.
    var behind = FIFO<PendingRead>()
    /// The principals that have had their turn in this round over ``behind``.
    private var served: [String] = []
    /// The bounds of the search for the next principal, and of a round (Rule S9).
    private static let searchMax = 2_048
    private static let roundMax = 8
    /// The number of recent changes that requests have visited.
    var visits = 0
    private var lastRequest = Instant.zero

    /// Notes a request, and begins to keep the changes after `version`.
    mutating func requested(at now: Instant, lastVersion version: Timestamp) {
        lastRequest = now
        if recent == nil { recent = RecentChanges(after: version) }
    }

    /// The time at which the recent changes are dropped; nil if there are none.
    var idleDeadline: Instant? {
        guard case .some = recent else { return nil }
        return lastRequest + WatchWork.idleMax
    }

    /// Whether any request reads the store, or waits to do so.
    var hasLagging: Bool {
        if case .some = catchUp { true } else { !behind.isEmpty }
    }

    /// The memory of the recent changes, the maps and the spools.
    var bytes: Int { (recent?.bytes ?? 0) + aids.bytes }

    /// Removes and returns the requests that read the store, or wait to do so.
    mutating func removeLagging() -> [PendingRead] {
        (exchange(&catchUp, with: nil).map { [$0.read] } ?? []) + behind.removeAll()
    }
}

extension WatchWork {
    /// Removes the next request of ``behind``, in which principals take turns (Rule Q6).
    mutating func takeNextBehind() -> PendingRead {
        let other = (0..<min(behind.count, Self.searchMax)).first {
            !served.contains(behind[$0].waiter.principal)
        }
        if other == nil || served.count == Self.roundMax { served = [] }
        let next = other ?? 0
        let read = behind[next]
        for index in (0..<next).reversed() { behind[index + 1] = behind[index] }
        _ = behind.removeFirst()
        served.append(read.waiter.principal)
        return read
    }
}
