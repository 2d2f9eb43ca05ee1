package import TenonCore

/// The places at which the store has the changes of a backlog (Rule S11).
///
/// The first ``ChangeScan`` of a backlog reads its whole interval, and draws the map. Later scans
/// read only the stretches that have changes for their batch. Closed versions never change, and the
/// map names keys instead of blocks, so it outlasts writes, flushes and compactions.
///
/// If the changes are many and scattered, each stretch has changes for each batch. The map then
/// plans a ``ChangeSpool``.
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
    private let bytesMax: Int
    private let interval: KeyInterval
    private let after: Timestamp
    let through: Timestamp
    private var stretches: [Stretch] = []
    /// The size of changes at which a stretch ends.
    private var stretchBytes = 128
    /// The approximate memory of the stretches.
    private var ownBytes = 0
    private var sample = VersionSample()

    init(of interval: KeyInterval, after: Timestamp, through: Timestamp, bytesMax: Int) {
        (self.interval, self.after, self.through) = (interval.compacted(), after, through)
        self.bytesMax = bytesMax
    }

    /// The approximate memory of the map.
    package var bytes: Int { ownBytes + sample.ownBytes }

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
        sample.add(bytes: change.byteCount, at: change.version)
        while ownBytes > bytesMax, stretches.count > 1 {
            (stretchBytes, ownBytes) = (stretchBytes * 2, 0)
            for stretch in exchange(&stretches, with: []) { append(stretch: stretch) }
        }
    }

    private mutating func append(stretch: Stretch) {
        if let last = stretches.indices.last, stretches[last].bytes < stretchBytes {
            ownBytes += stretch.last.key.count - stretches[last].last.key.count
            stretches[last].append(stretch)
        } else {
            ownBytes += stretch.ownBytes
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

    /// Returns the last version of a spool for about `bytesMax` of the changes above `version`.
    /// Returns nil if the batches of such a spool cost less with this map.
    func end(ofSpoolAfter version: Timestamp, bytesMax: Int, batchBytes: Int) -> Timestamp? {
        let versions = version.next...end(ofBatchAfter: version, bytes: batchBytes)
        let visited = stretches.reduce(0) {
            $0 + (versions.overlaps($1.lowest...$1.highest) ? $1.bytes : 0)
        }
        let span = sample.span(after: version, bytesMax: bytesMax)
        // A spool costs a walk through all stretches, and as much again for its file.
        guard span.bytes <= bytesMax, span.bytes / batchBytes * visited > 2 * sample.totalBytes
        else { return nil }
        return span.end ?? through
    }

    /// Returns the first stretch from `place` on that may have a change in `versions`, and moves
    /// `place` behind it.
    func nextStretch(from place: inout Int, in versions: ClosedRange<Timestamp>) -> Stretch? {
        let found = stretches[place...].firstIndex { versions.overlaps($0.lowest...$0.highest) }
        place = found.map { $0 + 1 } ?? stretches.count
        return found.map { stretches[$0] }
    }
}
