internal import TenonCore

/// Chooses the tables to merge next.
///
/// Level 0: if every eighth flush started a merge into level 1, each merge would rewrite the whole
/// tablet. So tables of level 0 are first merged with each other. They move to level 1 when they
/// have at least as many bytes as the tables of level 1 that they overlap. Tables with system keys
/// never overlap tables with user keys, so each key space is handled by itself.
///
/// Deeper levels: a tablet is usually split before level 1 is full. So only a tablet that cannot be
/// split has levels below level 1. Each compaction moves a single table down. The tables take turns
/// in key order.
///
/// Source: O'Neil et al., "The log-structured merge-tree", 1996; Dayan and Idreos, "Dostoevsky",
/// 2018, on merging small tables lazily.
struct CompactionPicker: Sendable {
    /// For each level, the key from which the next compaction chooses its table.
    private var nextKeys: [[UInt8]] = Array(repeating: [], count: StoreConfiguration.levelsMax)

    /// Whether the last call of `pick` found a due merge, but none that fits on the disk.
    private(set) var awaitsSpace = false

    /// Returns the next merge that needs at most `bytesFree`; nil if there is none.
    mutating func pick(
        _ levels: Levels, of userRange: UserKeyRange?, bytesFree: Int,
        _ configuration: StoreConfiguration
    ) -> CompactionPlan? {
        awaitsSpace = false
        guard var due = duePlan(levels, configuration) else { return nil }
        // Only a merge drops the keys of other tablets.
        if let userRange, !due.runs.joined().allSatisfy(userRange.holdsAll) { due.isMove = false }
        guard due.bytesNeeded > bytesFree else { return due }
        // The output must leave enough space for its own purge.
        let piece = CompactionPicker.piece(of: levels, bytesMax: bytesFree / 2, configuration)
        awaitsSpace = piece == nil
        return piece
    }

    /// Returns a merge of as many neighbours in level 0 as fit into `bytesMax`, but at least two.
    /// It keeps reads fast while the disk has no space for a merge into level 1.
    private static func piece(
        of levels: Levels, bytesMax: Int, _ configuration: StoreConfiguration
    ) -> CompactionPlan? {
        var longest: ArraySlice<Table> = []
        for tables in levels.levelZeroSpaces
        where tables.count >= configuration.levelZeroTablesToCompact {
            var first = 0
            for end in 1...tables.count {
                while Levels.bytes(of: tables[first..<end]) > bytesMax { first += 1 }
                if end - first > longest.count { longest = tables[first..<end] }
            }
        }
        return longest.count < 2 ? nil : CompactionPlan(withinLevelZero: longest)
    }

    /// Returns the best merge; nil if no merge is due. The level that exceeds its limit by the
    /// largest factor comes first. Level 0 can exceed its limit although no merge is due: the sizes
    /// of its tables may differ too much.
    private mutating func duePlan(
        _ levels: Levels, _ configuration: StoreConfiguration
    ) -> CompactionPlan? {
        let upper = CompactionPicker.levelZeroPlan(levels, configuration)
        var worst = (level: 0, permille: 999)
        if upper != nil {
            worst.permille = levels.levelZeroDepth * 1_000 / configuration.levelZeroTablesToCompact
        }
        for level in 1..<StoreConfiguration.levelsMax - 1 {
            let permille = CompactionPicker.fill(levels, level, configuration)
            if permille > worst.permille { worst = (level, permille) }
        }
        return worst.level == 0 ? upper : plan(levels, worst.level)
    }

    /// Returns the size of a deeper level in thousandths of its limit; 0 if the level is within its
    /// limit.
    private static func fill(
        _ levels: Levels, _ level: Int, _ configuration: StoreConfiguration
    ) -> Int {
        let (bytes, bound) = (levels.bytes(of: level), configuration.levelBytesMax(level))
        return bytes > bound ? bytes * 1_000 / bound : 0
    }

    /// Returns the bytes of tables that must move until no level exceeds its limit.
    static func bytesWaiting(_ levels: Levels, _ configuration: StoreConfiguration) -> Int {
        let upper = levelZeroPlan(levels, configuration)?.upperBytes ?? 0
        return (1..<StoreConfiguration.levelsMax - 1).reduce(upper) { sum, level in
            sum + max(0, levels.bytes(of: level) - configuration.levelBytesMax(level))
        }
    }

    /// Returns the next merge of level 0; nil if there are too few tables, or if their sizes differ
    /// too much.
    private static func levelZeroPlan(
        _ levels: Levels, _ configuration: StoreConfiguration
    ) -> CompactionPlan? {
        // Every loop turn calls this function, and usually there is nothing to merge.
        guard levels.levelZeroDepth >= configuration.levelZeroTablesToCompact else { return nil }
        let spaces = levels.levelZeroSpaces.sorted { $0.count > $1.count }
        return spaces.lazy.compactMap { plan($0, of: levels, configuration) }.first
    }

    /// Returns the next merge of the level 0 tables of a key space.
    private static func plan(
        _ tables: [Table], of levels: Levels, _ configuration: StoreConfiguration
    ) -> CompactionPlan? {
        guard tables.count >= configuration.levelZeroTablesToCompact else { return nil }
        // Either the oldest tables move down, or all tables: a newer table must never be below an
        // older table. Moving only the oldest tables is cheap if keys arrive in rising order.
        let oldest = Array(tables.suffix(configuration.levelZeroTablesToCompact))
        for sinking in [oldest, tables] {
            let below = overlapped(by: sinking, in: levels.tables[1])
            if isWorthRewriting(below, with: sinking) {
                return CompactionPlan(level: 0, upper: sinking.map { [$0] }, below: below)
            }
        }
        return mergeWithinLevelZero(tables, configuration)
    }

    /// Returns the tables of `run` between the first and the last key of `tables`.
    private static func overlapped(by tables: [Table], in run: [Table]) -> ArraySlice<Table> {
        guard let first = tables.first else { return [] }
        var range = (lower: first.lower, upper: first.upper)
        for table in tables {
            if compareKeys(table.lower, range.lower) < 0 { range.lower = table.lower }
            if compareKeys(table.upper, range.upper) > 0 { range.upper = table.upper }
        }
        return run[Levels.overlapping(range.lower, range.upper, in: run)]
    }

    private static func isWorthRewriting(_ below: ArraySlice<Table>, with tables: [Table]) -> Bool {
        // Deleted records free their space only when they are merged with their tombstones.
        Levels.bytes(of: tables) >= Levels.bytes(of: below)
            || tables.contains(where: \.isMostlyDeletions)
    }

    /// Returns a merge of the newest tables into a single table. The merge takes a table only if
    /// all newer tables together are at least as large. So each remaining table is larger than all
    /// newer tables together, and few tables remain. Each merge about doubles the table of a byte,
    /// however small the flushes are. Only the sizes of tiny tables do not count.
    ///
    /// From ``StoreConfiguration/levelZeroTablesSlow`` tables on, the sizes do not matter. Writes
    /// then wait for the progress of a merge, so a merge must begin.
    private static func mergeWithinLevelZero(
        _ tables: [Table], _ configuration: StoreConfiguration
    ) -> CompactionPlan? {
        var bytes = max(configuration.memtableBytesMax / 256, tables.first?.entry.bytes ?? 0)
        var count = 0
        while count < tables.count, tables[count].entry.bytes <= bytes {
            bytes += tables[count].entry.bytes
            count += 1
        }
        let least = max(2, configuration.levelZeroTablesToCompact)
        if tables.count >= configuration.levelZeroTablesSlow { count = max(count, least) }
        guard count >= least else { return nil }
        return CompactionPlan(withinLevelZero: tables[..<count])
    }

    private mutating func plan(_ levels: Levels, _ level: Int) -> CompactionPlan {
        let run = levels.tables[level]
        let index = Levels.firstTable(endingAfter: nextKeys[level], in: run) % run.count
        let table = run[index]
        nextKeys[level] = table.upper
        let next = levels.tables[level + 1]
        let below = Levels.overlapping(table.lower, table.upper, in: next)
        return CompactionPlan(level: level, upper: [[table]], below: next[below])
    }
}
