internal import TenonCore

/// The open tables of a store, by level. A value type, so that each job can work on its own copy.
///
/// - Invariant: For each key, the data in a level is newer than the data in deeper levels.
/// - Invariant: Tables of level 0 may overlap, and the newest table comes first. Tables of a deeper
///   level are sorted by key and do not overlap.
struct Levels: Sendable {
    private(set) var tables: [[Table]]
    /// The tables with range tombstones. Every read checks all of them.
    private(set) var tablesWithTombstones: [Table] = []
    /// Memory that the open tables take, in bytes.
    private(set) var pinnedBytes = 0
    /// Size of all table files, and of the largest, in bytes.
    private(set) var bytes = 0
    private(set) var largestTableBytes = 0
    /// Maximum number of level 0 tables that a read has to search.
    private(set) var levelZeroDepth = 0
    /// The stripes in key order, and their bytes that wait for a compaction.
    private(set) var stripes: [Stripe] = []
    private(set) var stripeBytesWaiting = 0
    /// Whether a level below level 1 has tables.
    private(set) var isDeep = false

    init(_ tables: [[Table]] = Array(repeating: [], count: StoreConfiguration.levelsMax)) {
        precondition(tables.count == StoreConfiguration.levelsMax, "\(tables.count) levels")
        self.tables = tables
        for level in tables {
            for table in level {
                pinnedBytes += table.pinnedBytes
                bytes += table.entry.bytes
                largestTableBytes = max(largestTableBytes, table.entry.bytes)
                if !table.tombstones.isEmpty { tablesWithTombstones.append(table) }
            }
        }
        levelZeroDepth = levelZeroSpaces.map(\.count).max() ?? 0
        checkInvariants()
        stripes = Stripe.all(of: tables)
        stripeBytesWaiting = StripePicker.bytesWaiting(in: stripes)
        isDeep = deepest ?? 0 > 1
    }

    /// The descriptions of the tables for the manifest.
    var entries: [[TableDescription]] { tables.map { $0.map(\.entry) } }
    /// Size of all table files of a level, in bytes.
    func bytes(of level: Int) -> Int { Levels.bytes(of: tables[level]) }
    /// Size of the files of `tables`, in bytes.
    static func bytes(of tables: some Sequence<Table>) -> Int {
        tables.reduce(0) { $0 + $1.entry.bytes }
    }

    /// The tables of level 0 by key space, newest first: tables with system keys, then the others.
    /// If a table has keys of both spaces, all tables form a single group.
    var levelZeroSpaces: [[Table]] {
        let border = [KeySpaceTag.user.rawValue]
        let system = tables[0].filter { compareKeys($0.upper, border) <= 0 }
        let others = tables[0].filter { compareKeys($0.upper, border) > 0 }
        let areApart = others.allSatisfy { compareKeys($0.lower, border) >= 0 }
        return areApart ? [system, others] : [tables[0]]
    }
    /// The deepest level with a table; nil if the store has no tables.
    var deepest: Int? { tables.lastIndex { !$0.isEmpty } }
    /// The newest version in any table.
    var newestVersion: Timestamp {
        tables.joined().reduce(Timestamp.zero) { max($0, $1.properties.newestVersion) }
    }

    /// Returns the runs that overlap the half-open key range, newest first. Each table of level 0
    /// is a run, and so is each deeper level.
    func runs(_ lower: [UInt8], _ upper: [UInt8]) -> [[Table]] {
        slices(lower, upper).map(Array.init)
    }

    /// Returns the same runs without copying them.
    ///
    /// - Complexity: O(tables of level 0 + log tables).
    func slices(_ lower: [UInt8], _ upper: [UInt8]) -> [ArraySlice<Table>] {
        var runs: [ArraySlice<Table>] = []
        for place in tables[0].indices where tables[0][place].overlaps(lower, upper) {
            runs.append(tables[0][place...place])
        }
        for level in tables.dropFirst() where !level.isEmpty {
            let overlapping = Levels.overlapping(lower, upper, in: level)
            if !overlapping.isEmpty { runs.append(level[overlapping]) }
        }
        return runs
    }

    /// Returns the newer and the older runs that overlap `own`, which are neighbours in a run.
    func runs(around own: [Table]) -> (newer: [[Table]], older: [[Table]]) {
        let all = runs(own.first?.lower ?? [], own.last?.upper ?? [])
        guard let place = all.firstIndex(where: { $0.first === own.first }) else {
            preconditionFailure("tables \(own.map(\.number)) are in none of \(all.count) runs")
        }
        return (Array(all[..<place]), Array(all[(place + 1)...]))
    }

    /// All tables. For each key, the tables with older data come first.
    var oldestFirst: [Table] {
        Array(tables.dropFirst().reversed().joined()) + tables[0].reversed()
    }

    /// Whether the range tombstones of another table hide all of `table` from a read at `time`.
    func isHidden(_ table: Table, at time: Timestamp) -> Bool {
        tablesWithTombstones.contains { $0.tombstones.hides(table, at: time) }
    }

    /// Calls `body` for each table that may contain `key`, newest first, until `body` returns
    /// false.
    @inline(__always)
    func forEachTable(covering key: [UInt8], _ body: (Table) -> Bool) {
        // With only this array, the compiler does not copy all fields for the call.
        Levels.forEachTable(of: tables, covering: key, body)
    }

    private static func forEachTable(
        of tables: [[Table]], covering key: [UInt8], _ body: (Table) -> Bool
    ) {
        for table in tables[0] where table.covers(key) {
            guard body(table) else { return }
        }
        for number in 1..<tables.count where !tables[number].isEmpty {
            let level = tables[number]
            let index = Levels.firstTable(endingAfter: key, in: level)
            guard index < level.count, case let table = level[index],
                compareKeys(table.lower, key) <= 0
            else { continue }
            guard body(table) else { return }
        }
    }

    /// Whether no table of `level` or deeper overlaps the half-open range.
    func isEmpty(from level: Int, _ lower: [UInt8], _ upper: [UInt8]) -> Bool {
        for deeper in level..<tables.count {
            if deeper == 0 {
                guard !tables[0].contains(where: { $0.overlaps(lower, upper) }) else {
                    return false
                }
            } else if !Levels.overlapping(lower, upper, in: tables[deeper]).isEmpty {
                return false
            }
        }
        return true
    }

    /// Index of the first table in `run` that ends above `key`.
    ///
    /// - Complexity: O(log tables).
    static func firstTable(endingAfter key: [UInt8], in run: [Table]) -> Int {
        firstTable(endingAfter: key, among: run[...])
    }

    /// The same for a part of a level.
    static func firstTable(endingAfter key: [UInt8], among run: ArraySlice<Table>) -> Int {
        var low = run.startIndex
        var high = run.endIndex
        while low < high {
            let middle = (low + high) / 2
            if compareKeys(run[middle].upper, key) > 0 { high = middle } else { low = middle + 1 }
        }
        return low
    }

    /// Indexes of the tables in `run` that overlap the half-open range.
    static func overlapping(
        _ lower: [UInt8], _ upper: [UInt8], in run: [Table]
    ) -> Range<Int> {
        let first = firstTable(endingAfter: lower, in: run)
        var end = firstTable(endingAfter: upper, among: run[first...])
        if end < run.count, compareKeys(run[end].lower, upper) < 0 { end += 1 }
        return first..<end
    }

    /// Returns the levels without the tables `removed`, and with the tables `added` in `level`. In
    /// level 0, `added` takes the place of the removed tables. If no table of level 0 is removed,
    /// `added` becomes the newest.
    func replacing(_ removed: [Table], by added: [Table], in level: Int) -> Levels {
        guard !removed.isEmpty || !added.isEmpty else { return self }
        var tables = self.tables
        let numbers = Set(removed.map(\.number))
        let place = tables[0].firstIndex { numbers.contains($0.number) } ?? 0
        for index in tables.indices { tables[index].removeAll { numbers.contains($0.number) } }
        if level == 0 {
            tables[0].insert(contentsOf: added, at: place)
        } else {
            tables[level].append(contentsOf: added)
            tables[level].sort { compareKeys($0.lower, $1.lower) < 0 }
        }
        return Levels(tables)
    }

    /// Checks that the tables of deeper levels are sorted and do not overlap.
    ///
    /// - Complexity: O(tables).
    func checkInvariants() {
        for (level, run) in tables.enumerated().dropFirst() {
            for index in run.indices.dropFirst() {
                precondition(
                    compareKeys(run[index - 1].upper, run[index].lower) <= 0,
                    """
                    tables \(run[index - 1].number) and \(run[index].number) of level \(level) \
                    overlap
                    """)
            }
        }
    }
}
