internal import TenonCore

extension ChangeBatch {
    /// Joins the parts of range deletions, so that a version is not larger than its transaction and
    /// fits into a frame.
    ///
    /// Parts repeat long keys. They come from deletions that overlap, and from tables of format 1,
    /// which have a gap for each write of the same version. A deletion may cover such a write,
    /// because the deletions of a version come first.
    mutating func joinDeletions() {
        guard changes.contains(where: \.isRangeDeletion) else { return }
        var rest = exchange(&changes, with: [])[...]
        while let version = rest.first?.version {
            let same = rest.prefix { $0.version == version }
            rest = rest.dropFirst(same.count)
            guard same.count > 1, same.contains(where: \.isRangeDeletion) else {
                changes += same
                continue
            }
            let writes = same.filter { !$0.isRangeDeletion }
            changes += ChangeBatch.deleted(by: same, around: Set(writes.map(\.change.key))).map {
                VersionedChange(.deleteRange(from: $0.lower, to: $0.upper), at: version)
            }
            changes += writes
        }
    }

    /// Returns the deleted ranges. Neighbours become one if only `written` keys lie between them.
    private static func deleted(by changes: ArraySlice<VersionedChange>, around written: Set<Bytes>)
        -> [KeyInterval]
    {
        var ranges: [KeyInterval] = []
        for case .deleteRange(let from, let to) in changes.map(\.change) {
            var end = ranges.last?.upper
            while let key = end, key < from, written.contains(key) { end = key.successor }
            let lower = end == from ? ranges.removeLast().lower : from
            ranges.append(KeyInterval(lower: lower, upper: to))
        }
        // In the history of a single key, a write replaces the deletion of its own version.
        return ranges.filter { !written.contains($0.lower) || $0.upper != $0.lower.successor }
    }
}

extension VersionedChange {
    fileprivate var isRangeDeletion: Bool {
        if case .deleteRange = change { true } else { false }
    }
}
