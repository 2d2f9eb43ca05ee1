import TenonCore
import TenonRaft

/// Samples of the versions that a replica has applied within the retention (Rule S4).
///
/// A read names the last version of its tablet, which can be hours old. The samples tell which
/// version was still the last version one retention ago.
///
/// - Invariant: The samples ascend, and the last sample is the last applied version. Three added
///   samples span at least an eighth of the retention, so their number is bounded.
struct VersionSamples {
    private var versions: [Timestamp]

    var count: Int { versions.count }

    /// - Parameter earlier: a few versions that were applied before a restart.
    init(last: Timestamp, earlier: [Timestamp] = []) {
        versions = earlier.filter { $0 < last }.sorted() + [last]
    }

    /// Adds the last applied version. Without a retention, the number of samples stays small.
    mutating func add(_ version: Timestamp, retention: TimeSpan?) {
        guard let last = versions.last, version > last else { return }
        if let kept = versions.dropLast().last,
            retention.map({ version.earlier(by: $0 / 8) < kept }) ?? true
        {
            versions.removeLast()
        }
        versions.append(version)
        guard let retention else { return }
        while versions.count > 2, versions[1] <= version.earlier(by: retention) {
            versions.removeFirst()
        }
    }

    /// Returns the newest sample at or below `bound`; nil if all samples are newer.
    func newest(atMost bound: Timestamp) -> Timestamp? { versions.last { $0 <= bound } }
}

extension Raft {
    /// Returns the last versions of a few entries below `index`, at growing distances. Without
    /// them, the history floor would pause for a whole retention after a restart.
    func sampleVersions(below index: LogIndex) -> [Timestamp] {
        var versions: [Timestamp] = []
        var distance: UInt64 = 1
        while distance < index.rawValue, let entry = entry(at: LogIndex(index.rawValue - distance))
        {
            if entry.kind == .commands, let stamps = CommandBatch.stamps(of: entry.payload) {
                versions.append(stamps.last)
            }
            distance += 1 + distance / 8
        }
        return versions
    }
}
