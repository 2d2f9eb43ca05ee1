import TenonCore
import TenonWire

/// Decides how long a tablet keeps old versions (Rule S4).
///
/// A version stays readable for the retention after the next version has replaced it. After the
/// history floor has reached the last write of a client, no old version is left to drop. So an idle
/// tablet writes nothing.
///
/// Each step of the floor costs a log entry, and a node has many tablets. So a step is about an
/// eighth of the retention.
struct HistoryFloor {
    /// The shortest time without an entry that counts as a rest, and the number of rests kept.
    private static let restMin = TimeSpan.seconds(60)
    private static let restsMax = 64

    /// The versions that unfinished scans read. They hold the floor back for at most the scan
    /// retention.
    var holds = HistoryHolds()
    /// The records of backups, which hold the floor back as well (Rule B1).
    var backups: [BackupRecord] = []
    /// The version that the readers of a standby need, until the follower moves it (Rule B9).
    var standby: Timestamp?
    /// The time for which old versions stay readable. Nil while the keyspace is unknown: the floor
    /// then does not move.
    var retention: TimeSpan?
    /// The floor stays until this time, because a merge copies the history.
    var pausedUntil = Instant.zero
    /// The version of the last client write that this replica knows.
    private var lastWrite: Timestamp
    private var samples: VersionSamples
    /// The last rests. A scan that begins in a rest reads the version before it, however old.
    private var rests: [Range<Timestamp>] = []

    init(lastWrite: Timestamp, earlier: [Timestamp] = []) {
        self.lastWrite = lastWrite
        samples = VersionSamples(last: lastWrite, earlier: earlier)
    }

    mutating func noteApplied(_ version: Timestamp) {
        if let last = samples.newest(atMost: .newest), last < version.earlier(by: Self.restMin) {
            rests = rests.suffix(Self.restsMax - 1) + [last..<version]
        }
        samples.add(version, retention: retention)
    }

    mutating func noteWrite(_ version: Timestamp) { lastWrite = max(lastWrite, version) }

    /// Whether the floor still has to rise, now or later.
    func isBehind(_ floor: Timestamp, last: Timestamp) -> Bool {
        retention != nil && floor < min(lastWrite, last)
    }

    /// Returns the oldest hold that keeps replaced versions beyond the retention; nil for none.
    ///
    /// - Parameter vote: the lowest vote of the open transactions.
    func holder(vote: Timestamp?, at time: WallTime, now: Instant) -> HistoryHolder? {
        guard let retention else { return nil }
        var all = backups.filter { $0.holds(at: time) }.map {
            HistoryHolder(.backup, named: $0.name, at: $0.heldFrom)
        }
        if let standby { all.append(HistoryHolder(.backup, named: "standby", at: standby)) }
        if let scan = holds.oldest(now: now) { all.append(HistoryHolder(.scan, at: scan)) }
        if let vote { all.append(HistoryHolder(.transaction, at: vote)) }
        let unheld = min(lastWrite, Timestamp(time).earlier(by: retention))
        return all.filter { $0.version < unheld }.min { $0.version < $1.version }
    }

    /// Returns the next floor; nil if the floor should not move yet.
    ///
    /// - Parameters:
    ///   - floor: the current floor.
    ///   - last: the version of the last applied command.
    ///   - scanRetention: the longest time for which a scan holds the floor back.
    func next(
        after floor: Timestamp, last: Timestamp, at time: WallTime, now: Instant,
        scanRetention: TimeSpan
    ) -> Timestamp? {
        guard let retention else { return nil }
        let oldestKept = Timestamp(time).earlier(by: retention)
        guard let sample = samples.newest(atMost: oldestKept) else { return nil }
        var next = min(oldestKept, last)
        if let oldest = holds.oldest(now: now) {
            let bound = Timestamp(time).earlier(by: scanRetention)
            let lastAtBound = rests.first { $0.contains(bound) }?.lowerBound ?? bound
            next = min(next, max(oldest, lastAtBound))
        }
        for backup in backups where backup.holds(at: time) { next = min(next, backup.heldFrom) }
        if let standby { next = min(next, standby) }
        guard min(next, sample) > floor, floor < lastWrite,
            next >= lastWrite || next.earlier(by: retention / 8) > floor
        else { return nil }
        return min(next, sample)
    }
}
