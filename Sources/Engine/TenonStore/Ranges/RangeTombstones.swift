internal import TenonCore

/// The deletion of a half-open range of prefixed keys. Reads at `version` or later see it.
struct RangeDeletion: Sendable, Equatable {
    /// The end of a range that reaches beyond all user keys. It has 64 KiB, so deletions share it.
    static let openEnd: [UInt8] =
        [KeySpaceTag.user.rawValue] + [UInt8](repeating: .max, count: StoreKey.boundBytesMax - 1)

    var lower: [UInt8]
    var upper: [UInt8]
    let version: Timestamp
    /// Whether the deletion also hides entries of its own version, as in table format 1. Other
    /// deletions spare the later writes of their transaction.
    var hidesOwnVersion = false

    /// The newest version that the deletion hides.
    var newestHidden: Timestamp { hidesOwnVersion ? version : version.previous }

    /// Estimated memory in use, in bytes, with the share of the ``RangeIndex``.
    var bytes: Int { 160 + lower.count + (upper == RangeDeletion.openEnd ? 0 : upper.count) }
}

/// The range deletions of a memtable or a table. Each deletion is stored once, however many others
/// overlap it.
struct RangeTombstones: Sendable {
    private var index = RangeIndex()
    /// Estimated memory in use, in bytes.
    private(set) var bytes = 0

    init() {}

    /// Takes deletions in any order.
    ///
    /// - Complexity: O(n log n).
    init(_ deletions: [RangeDeletion]) {
        for deletion in deletions.sorted(by: { $0.version < $1.version }) { append(deletion) }
    }

    /// All deletions, oldest first.
    var deletions: [RangeDeletion] { index.deletions }
    var isEmpty: Bool { deletions.isEmpty }
    var count: Int { deletions.count }
    /// The newest version of all deletions; zero if there are none.
    var newestVersion: Timestamp { deletions.last?.version ?? .zero }

    /// Adds a deletion that is not older than the others. An empty range deletes nothing.
    ///
    /// - Complexity: O(log n), amortised.
    mutating func append(_ deletion: RangeDeletion) {
        precondition(
            deletion.version >= newestVersion,
            "a range deletion at \(deletion.version) after one at \(newestVersion)")
        insert(deletion)
    }

    /// Adds a deletion of any version.
    ///
    /// - Complexity: O(log n) for this deletion and each newer deletion, amortised.
    mutating func insert(_ deletion: RangeDeletion) {
        guard compareKeys(deletion.lower, deletion.upper) < 0 else { return }
        var deletion = deletion
        if deletion.upper == RangeDeletion.openEnd { deletion.upper = RangeDeletion.openEnd }
        bytes += deletion.bytes
        index.insert(deletion, at: count(through: deletion.version))
    }

    // MARK: Asking

    /// The newest deletion that hides an entry from a read at `time`; nil if there is none.
    ///
    /// - Complexity: O(log² n).
    func deletion(hiding key: [UInt8], _ version: Timestamp, at time: Timestamp) -> RangeDeletion? {
        guard let oldest = deletions.first?.version, oldest <= time, version <= newestVersion,
            let newest = index.last(covering: key, among: 0..<count(through: time))
        else { return nil }
        return newest.newestHidden >= version ? newest : nil
    }

    /// Whether a read at `time` sees the entry (`key`, `version`) as deleted.
    func hides(_ key: [UInt8], _ version: Timestamp, at time: Timestamp) -> Bool {
        deletion(hiding: key, version, at: time) != nil
    }

    /// The version of the first deletion of `key` above `version`; nil if there is none.
    func firstDeletion(of key: [UInt8], after version: Timestamp) -> Timestamp? {
        index.first(covering: key, among: count(through: version)..<count)?.version
    }

    /// Whether a read at `time` sees all of `table` as deleted.
    func hides(_ table: Table, at time: Timestamp) -> Bool {
        let (first, end) = (count(through: table.properties.newestVersion), count(through: time))
        return first < end && index.covers(table.lower, table.upper, among: first..<end)
    }

    /// Whether later deletions up to `floor` cover the whole deletion at `place`.
    func isSuperseded(_ place: Int, at floor: Timestamp) -> Bool {
        let (deletion, end) = (deletions[place], count(through: floor))
        return place < end && index.covers(deletion.lower, deletion.upper, among: place + 1..<end)
    }

    /// The number of deletions at or below `version`.
    func count(through version: Timestamp) -> Int {
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            if deletions[middle].version <= version { low = middle + 1 } else { high = middle }
        }
        return low
    }
}

extension RangeDeletion {
    /// The part inside a half-open range; nil if there is none. A bound of nil is no bound.
    func clipped(from lower: [UInt8]?, to upper: [UInt8]?) -> RangeDeletion? {
        var part = self
        if let lower, compareKeys(part.lower, lower) < 0 { part.lower = lower }
        if let upper, compareKeys(part.upper, upper) > 0 { part.upper = upper }
        return compareKeys(part.lower, part.upper) < 0 ? part : nil
    }
}

extension [RangeDeletion] {
    /// Returns the deletions by version and key. Parts of a version that touch become one again.
    func rejoined() -> [RangeDeletion] {
        var whole: [RangeDeletion] = []
        let parts = sorted {
            $0.version == $1.version ? compareKeys($0.lower, $1.lower) < 0 : $0.version < $1.version
        }
        for part in parts {
            guard let last = whole.last, last.version == part.version,
                last.hidesOwnVersion == part.hidesOwnVersion,
                compareKeys(part.lower, last.upper) <= 0
            else {
                whole.append(part)
                continue
            }
            if compareKeys(part.upper, last.upper) > 0 { whole[whole.count - 1].upper = part.upper }
        }
        return whole
    }
}
