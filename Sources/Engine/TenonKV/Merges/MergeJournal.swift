internal import TenonCore

/// The newest changes and lifetimes of a merge's source, in the memory of its leader.
///
/// The store sorts by key, so a search for the last changes would visit all recent keys. With the
/// journal, the work of a frozen source does not depend on its size. The store has the same facts,
/// so the journal may end at any time.
struct MergeJournal {
    /// The size at which the journal ends, in bytes.
    private static let bytesMax = 2 << 20

    /// The version above which the journal is complete; `newest` while it is off.
    private var start = Timestamp.newest
    /// In the order of the log. A transaction over tablets writes below earlier versions.
    private var changes: [VersionedChange] = []
    private var lifetimes: [CopiedLifetime] = []
    private var bytes = 0

    var isOn: Bool { start != .newest }

    /// Begins after the tablet's `last` version, or forgets all facts up to `copied`.
    mutating func keep(after copied: Timestamp, last: Timestamp) {
        guard isOn else { return start = isPlanted(.frozenSourceSearches) ? .newest : last }
        guard copied > start else { return }
        start = copied
        changes.removeAll { $0.version <= copied }
        lifetimes.removeAll { $0.version <= copied }
        bytes = changes.reduce(0) { $0 + $1.byteCount } + lifetimes.reduce(0) { $0 + $1.byteCount }
    }

    mutating func note(_ change: VersionedChange) {
        guard change.version > start else { return }
        changes.append(change)
        grow(by: change.byteCount)
    }

    mutating func note(_ expiry: Expiry) {
        guard expiry.version > start, !isPlanted(.mergeMissesLateLifetimes) else { return }
        let lifetime = CopiedLifetime(expiry)
        lifetimes.append(lifetime)
        grow(by: lifetime.byteCount)
    }

    private mutating func grow(by count: Int) {
        bytes += count
        if bytes > MergeJournal.bytesMax { self = MergeJournal() }
    }

    /// Returns the changes in the order of versions; nil if the journal may lack some.
    func changes(after: Timestamp, through: Timestamp) -> ChangeBatch? {
        var batch = ChangeBatch(through: max(after, through))
        guard after >= min(start, through) else { return nil }
        // The sort is stable, so deletions of ranges stay before the writes of their version.
        batch.changes = changes.filter { $0.version > after && $0.version <= through }
            .sorted { $0.version < $1.version }
        return batch
    }

    /// Returns the lifetimes in the order of their values' versions; nil if some may be missing.
    func lifetimes(after: Timestamp, through: Timestamp) -> [CopiedLifetime]? {
        guard after >= min(start, through) else { return nil }
        return lifetimes.filter { $0.version > after && $0.version <= through }
            .sorted { $0.version < $1.version }
    }
}
