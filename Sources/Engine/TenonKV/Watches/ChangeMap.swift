package import TenonCore

/// The places at which the store has the changes of a backlog (Rule S11).
///
/// The first ``ChangeScan`` of a backlog reads its whole interval, and draws the map. Later scans
/// read only the stretches that have changes for their batch. Closed versions never change, and the
/// map names keys instead of blocks, so it outlasts writes, flushes and compactions.
package struct ChangeMap: Sendable {
    /// Changes that follow each other in the store: by rising keys, then by falling versions.
    struct Stretch {
        let first: (key: Bytes, version: Timestamp)
        var last: (key: Bytes, version: Timestamp)
        var lowest: Timestamp
        var highest: Timestamp
        /// The size of the changes.
        var bytes: Int
        var count = 1

        /// The approximate memory of the stretch itself.
        fileprivate var ownBytes: Int { 160 + first.key.count + last.key.count }

        fileprivate mutating func append(_ next: Stretch) {
            (last, bytes, count) = (next.last, bytes + next.bytes, count + next.count)
            (lowest, highest) = (min(lowest, next.lowest), max(highest, next.highest))
        }
    }

    /// The memory above which neighbouring stretches become one, in bytes.
    private static let bytesMax = 512 << 10

    private let interval: KeyInterval
    private let after: Timestamp
    let through: Timestamp
    private var stretches: [Stretch] = []
    /// The size of changes at which a stretch ends.
    private var stretchBytes = 128
    /// The approximate memory of the map.
    package private(set) var bytes = 0

    init(of interval: KeyInterval, after: Timestamp, through: Timestamp) {
        (self.interval, self.after, self.through) = (interval.compacted(), after, through)
    }

    /// Whether the map has the first changes of `interval` above `version`.
    package func covers(_ interval: KeyInterval, after version: Timestamp) -> Bool {
        interval == self.interval && (after..<through).contains(version)
    }

    /// Adds the next change in the order of the store.
    mutating func append(_ change: VersionedChange) {
        let place = (change.change.key, change.version)
        append(
            stretch: Stretch(
                first: place, last: place, lowest: change.version, highest: change.version,
                bytes: change.byteCount))
        while bytes > ChangeMap.bytesMax, stretches.count > 1 {
            (stretchBytes, bytes) = (stretchBytes * 2, 0)
            for stretch in exchange(&stretches, with: []) { append(stretch: stretch) }
        }
    }

    private mutating func append(stretch: Stretch) {
        if let last = stretches.indices.last, stretches[last].bytes < stretchBytes {
            bytes += stretch.last.key.count - stretches[last].last.key.count
            stretches[last].append(stretch)
        } else {
            bytes += stretch.ownBytes
            stretches.append(stretch)
        }
    }

    /// Returns a version at which the changes above `version` have about `bytes`, or the map's end.
    func end(ofBatchAfter version: Timestamp, bytes: Int) -> Timestamp {
        var sizes: [(Timestamp, Int)] = []
        for stretch in stretches where stretch.highest > version {
            // Only the first and the last version of a stretch are known.
            let (one, isWhole) = (stretch.bytes / stretch.count, stretch.lowest > version)
            if isWhole { sizes.append((stretch.lowest, one)) }
            sizes.append((stretch.highest, isWhole ? stretch.bytes - one : one))
        }
        var missing = bytes
        for (end, size) in sizes.sorted(by: <) {
            missing -= size
            if missing <= 0 { return end }
        }
        return through
    }

    /// Returns the first stretch from `place` on that may have a change in `versions`, and moves
    /// `place` behind it.
    func nextStretch(from place: inout Int, in versions: ClosedRange<Timestamp>) -> Stretch? {
        let found = stretches[place...].firstIndex { versions.overlaps($0.lowest...$0.highest) }
        place = found.map { $0 + 1 } ?? stretches.count
        return found.map { stretches[$0] }
    }
}
