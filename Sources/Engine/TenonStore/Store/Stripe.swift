internal import TenonCore

/// A key range with whole tables of the levels below level 0: no such table crosses its ends.
///
/// So a stripe is compacted without its neighbours, like a small store:
///
///     level 1   ·           ├──────┤    ├┤     new data
///     level 4   ├──┤        ├──────┤    ·
///     level 5   ├─────┤     ├──────┤    ├────┤
///     level 6   ├──┼──┤     ├──┼───┤    ├──┼──┤
///               a stripe    a stripe    a stripe
///
/// No file records the stripes. They stay apart because compactions end their tables at the
/// borders, and a stripe falls into its tables when it is merged into one level.
struct Stripe: Sendable {
    /// The tables of a stripe in one level.
    struct Run: Sendable {
        let level: Int
        /// The indexes in the level.
        var places: Range<Int>
        var bytes: Int
    }

    /// The first prefixed key, and the first prefixed key behind the stripe.
    let lower: [UInt8]
    private(set) var upper: [UInt8]
    /// The levels that have tables, newest first.
    private(set) var runs: [Run] = []
    /// Size of all tables, in bytes.
    private(set) var bytes = 0

    /// Whether the stripe is a single table.
    var isTable: Bool { runs.count == 1 && runs[0].places.count == 1 }

    /// Returns the stripes of all levels, in key order.
    ///
    /// - Complexity: O(tables · levels).
    static func all(of levels: [[Table]]) -> [Stripe] {
        var stripes: [Stripe] = []
        var next = levels.map { _ in 0 }
        while let level = firstLevel(of: levels, at: next) {
            let table = levels[level][next[level]]
            if stripes.last.map({ compareKeys($0.upper, table.lower) <= 0 }) ?? true {
                stripes.append(Stripe(lower: table.lower, upper: table.upper))
            }
            stripes[stripes.count - 1].add(table, at: next[level], in: level)
            next[level] += 1
        }
        return stripes
    }

    /// Returns the level whose table at `next` begins first; nil after all tables.
    private static func firstLevel(of levels: [[Table]], at next: [Int]) -> Int? {
        levels.indices.dropFirst().lazy.filter { next[$0] < levels[$0].count }.min {
            compareKeys(levels[$0][next[$0]].lower, levels[$1][next[$1]].lower) < 0
        }
    }

    private mutating func add(_ table: Table, at place: Int, in level: Int) {
        if compareKeys(table.upper, upper) > 0 { upper = table.upper }
        bytes += table.entry.bytes
        let index = runs.firstIndex { $0.level >= level } ?? runs.count
        if index == runs.count || runs[index].level != level {
            runs.insert(Run(level: level, places: place..<place, bytes: 0), at: index)
        }
        runs[index].places = runs[index].places.lowerBound..<place + 1
        runs[index].bytes += table.entry.bytes
    }
}

extension Levels {
    /// Returns the tables of a stripe's run.
    func tables(of run: Stripe.Run) -> ArraySlice<Table> { tables[run.level][run.places] }

    /// Returns the stripe of a table below level 0.
    func stripe(of table: Table) -> Stripe? {
        stripes.first { compareKeys($0.upper, table.lower) > 0 }
    }

    /// Returns the rising keys at which new data is divided, so that no stripe grows by joining
    /// others beyond `bytesMax`.
    ///
    /// A store of an earlier release can be a single large stripe. It gets borders between its
    /// deepest tables, at which it falls apart by and by.
    func stripeBorders(every bytesMax: Int) -> [[UInt8]] {
        var borders: [[UInt8]] = []
        var bytes = 0
        func add(_ size: Int, from key: [UInt8]) {
            if bytes > 0, bytes + size > bytesMax {
                borders.append(key)
                bytes = 0
            }
            bytes += size
        }
        for stripe in stripes {
            add(stripe.bytes, from: stripe.lower)
            guard let deepest = stripe.runs.last, deepest.bytes > bytesMax else { continue }
            bytes = 0
            for table in tables(of: deepest) { add(table.entry.bytes, from: table.lower) }
            bytes = stripe.bytes
        }
        return borders
    }
}
