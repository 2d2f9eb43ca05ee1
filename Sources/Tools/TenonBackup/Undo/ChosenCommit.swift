package import TenonCore
import TenonText

/// The commits that an operator wants to undo: those that wrote some of the keys at the versions.
package struct UndoChoice: Sendable {
    package var keyspace: String
    package var keys: KeyInterval
    /// The oldest version.
    package var since: Timestamp
    /// The newest version; nil for the present.
    package var until: Timestamp?
    /// The only versions of this span that count; nil for all of them.
    package var commits: Set<Timestamp>?
    /// The commits that may be undone in part: within ``keys``, and without their conflicts.
    package var partly: Set<Timestamp> = []
    /// Whether the receipts of business keys may be removed, so that their requests can run again.
    package var removesReceipts = false
    /// The start of an interrupted undo of the same commits, whose writes must not count as conflicts.
    package var resumes: Timestamp?

    package init(in keyspace: String, keys: KeyInterval, since: Timestamp, until: Timestamp?) {
        (self.keyspace, self.keys) = (keyspace, keys)
        (self.since, self.until) = (since, until)
    }
}

/// All writes of one version. Commits of different tablets can share a version, and then count as
/// one, because the history does not tell them from a transaction over these tablets.
struct ChosenCommit: Sendable {
    /// The largest number of commits of one undo.
    private static let countMax = 1_000_000

    let version: Timestamp
    /// The smallest range with all its writes to the chosen keys.
    private(set) var extent: KeyInterval
    /// The ranges of chosen keys that it has deleted.
    private(set) var deletedRanges: [KeyInterval] = []
    /// A key that it has written outside the chosen keys; nil if there is none.
    private(set) var outsideKey: Bytes?

    /// Returns the commits of a choice, the oldest first.
    static func all(
        of choice: UndoChoice, in versions: ClosedRange<Timestamp>, _ history: KeyspaceHistory
    ) async throws -> [ChosenCommit] {
        var found: [Timestamp: ChosenCommit] = [:]
        try await forEachWrite(to: choice.keys, in: versions, history) { version, keys, isRange in
            guard choice.commits?.contains(version) ?? true else { return }
            found[version, default: ChosenCommit(version: version, extent: keys)]
                .add(keys, isRange: isRange)
            guard found.count <= countMax else {
                throw BackupError(
                    .refused,
                    "more than \(countMax) commits match: choose fewer keys or a shorter time, and "
                        + "undo the newest part first")
            }
        }
        guard let first = found.keys.min(), let last = found.keys.max() else { return [] }
        for outside in [choice.keys].gaps(in: .everything) {
            try await forEachWrite(to: outside, in: first...last, history) { version, keys, _ in
                found[version]?.outsideKey = keys.lower
            }
        }
        return found.values.sorted { $0.version < $1.version }
    }

    private mutating func add(_ keys: KeyInterval, isRange: Bool) {
        extent = extent.joined(with: keys)
        if isRange { deletedRanges = (deletedRanges + [keys]).merged() }
    }

    private static func forEachWrite(
        to keys: KeyInterval, in versions: ClosedRange<Timestamp>, _ history: KeyspaceHistory,
        _ body: (Timestamp, KeyInterval, _ isRange: Bool) throws -> Void
    ) async throws {
        var items = history.changes(of: keys, in: versions)
        while let key = try await items.nextKey() {
            try Task.checkCancellation()
            while let (item, _) = try await items.take(key) {
                guard versions.contains(item.version) else { continue }
                switch item.content {
                case .expiry: break
                case .deleteRange(let end):
                    let range = KeyInterval(lower: key, upper: end).clipped(to: keys)
                    if !range.isEmpty { try body(item.version, range.compacted(), true) }
                case .put, .delete:
                    if keys.contains(key) { try body(item.version, KeyInterval(only: key), false) }
                }
            }
        }
    }
}

extension KeyInterval {
    /// Creates the range of one key, without keeping a larger buffer in memory.
    init(only key: Bytes) {
        let end = key.successor
        // The successor of the longest key is too long for a request, and no key lies between.
        let isLongest = key.count == Limits.keyBytesMax
        self.init(lower: end[0..<key.count], upper: isLongest ? key.prefixSuccessor : end)
    }

    /// Returns the smallest range that contains both ranges.
    func joined(with other: KeyInterval) -> KeyInterval {
        KeyInterval(
            lower: min(lower, other.lower),
            upper: upper.flatMap { end in other.upper.map { max(end, $0) } })
    }
}
