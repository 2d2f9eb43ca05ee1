import TenonCore

/// Finds the watches that a batch of changes concerns.
struct WatchIndex {
    private var singles: [Bytes: Set<Watcher>] = [:]
    private var ranges: [KeySpan: Set<Watcher>] = [:]

    mutating func insert(_ watcher: Watcher) {
        let span = watcher.filter.span
        if span.isSingle {
            singles[span.lower, default: []].insert(watcher)
        } else {
            ranges[span, default: []].insert(watcher)
        }
    }

    mutating func remove(_ watcher: Watcher) {
        let span = watcher.filter.span
        singles[span.lower]?.remove(watcher)
        ranges[span]?.remove(watcher)
        if singles[span.lower]?.isEmpty == true { singles[span.lower] = nil }
        if ranges[span]?.isEmpty == true { ranges[span] = nil }
    }

    /// Returns the groups of watches with the same keys, and the unordered places of their changes.
    ///
    /// - Complexity: O((changes + ranges) × log changes), plus the size of the result.
    func matches(_ changes: [KeyChange]) -> [(watchers: Set<Watcher>, places: ArraySlice<Int>)] {
        guard !singles.isEmpty || !ranges.isEmpty else { return [] }
        let order = changes.indices.sorted { changes[$0].key < changes[$1].key }
        var found: [(watchers: Set<Watcher>, places: ArraySlice<Int>)] = []
        var rest = singles.isEmpty ? [] : order[...]
        while let first = rest.first {
            let places = rest.prefix { changes[$0].key == changes[first].key }
            if let watchers = singles[changes[first].key] { found.append((watchers, places)) }
            rest = rest.dropFirst(places.count)
        }
        for (span, watchers) in ranges {
            let start = order.firstPlace { changes[$0].key >= span.lower }
            let places = order[start...].prefix { span.contains(changes[$0].key) }
            if !places.isEmpty { found.append((watchers, places)) }
        }
        return found
    }
}

/// The newest changes, with which a watch that is behind can reach a revision that keeps rising.
struct LogTail {
    private static let bytesMax = 16 << 20

    private var changes: [KeyChange] = []
    private var bytes = 0
    /// All changes of later revisions are present.
    private var forgotten: Int64

    init(after revision: Int64) { forgotten = revision }

    mutating func append(_ new: [KeyChange]) {
        changes += new
        bytes += new.reduce(0) { $0 + $1.footprint }
        guard bytes > Self.bytesMax else { return }
        var rest = changes[...]
        while bytes > Self.bytesMax / 2, let change = rest.popFirst() {
            (bytes, forgotten) = (bytes - change.footprint, change.revision)
        }
        changes = Array(rest)
    }

    /// Returns all changes from `revision` on; nil if some are forgotten.
    func changes(from revision: Int64) -> ArraySlice<KeyChange>? {
        revision > forgotten ? changes[changes.firstPlace { $0.revision >= revision }...] : nil
    }
}
