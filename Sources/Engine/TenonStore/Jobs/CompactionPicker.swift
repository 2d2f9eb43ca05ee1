internal import TenonCore

/// Chooses the tables to merge next.
///
/// Level 0: if every eighth flush started a merge into level 1, each merge would rewrite all of a
/// small tablet. So tables of level 0 are first merged with each other. They move to level 1 when
/// they have at least as many bytes as the tables of level 1 that they overlap. Tables with system
/// keys never overlap tables with user keys, so each key space is handled by itself.
///
/// Deeper levels: the ``StripePicker`` empties level 1 of a large store. The two kinds of work take
/// turns, because all stripes can be due at once, and level 0 must not wait for them all.
///
/// Source: O'Neil et al., "The log-structured merge-tree", 1996; Dayan and Idreos, "Dostoevsky",
/// 2018, on merging small tables lazily.
struct CompactionPicker: Sendable {
    /// The bytes that the stripes may merge for each byte that a merge into level 1 reads. If they
    /// need more, level 1 grows, and their share with it.
    private static let stripeShare = 4

    /// The bytes that the stripes may still merge before level 0 has its turn.
    private(set) var stripeCredit = 0

    /// Whether the last call of `pick` found a due merge, but none that fits on the disk.
    private(set) var awaitsSpace = false

    /// Returns the next merge that needs at most `bytesFree`; nil if there is none.
    mutating func pick(
        _ levels: Levels, of userRange: UserKeyRange?, bytesFree: Int,
        _ configuration: StoreConfiguration
    ) -> CompactionPlan? {
        awaitsSpace = false
        let stripes = StripePicker(levels, configuration)
        var upper = CompactionPicker.levelZeroPlan(levels, configuration)
        guard upper != nil || stripes.bytesWaiting > 0 else { return nil }
        // Only a merge drops the keys of other tablets.
        if let userRange, upper?.runs.joined().allSatisfy(userRange.holdsAll) == false {
            upper?.isMove = false
        }
        let fitting = upper.flatMap { $0.bytesNeeded <= bytesFree ? $0 : nil }
        let mayWait = stripeCredit > 0 && levels.levelZeroDepth < configuration.levelZeroTablesStall
        if fitting == nil || mayWait, let plan = stripes.plan(bytesFree: bytesFree) {
            stripeCredit = max(0, stripeCredit - plan.bytesNeeded)
            return plan
        }
        if let fitting {
            let bytes = fitting.outputLevel == 0 ? 0 : Levels.bytes(of: fitting.runs.joined())
            stripeCredit = max(stripeCredit, CompactionPicker.stripeShare * bytes)
            return fitting
        }
        // The output must leave enough space for its own purge.
        let piece = upper.flatMap { _ in
            CompactionPicker.piece(of: levels, bytesMax: bytesFree / 2, configuration)
        }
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

    /// Returns the bytes of tables that wait for a compaction.
    static func bytesWaiting(_ levels: Levels, _ configuration: StoreConfiguration) -> Int {
        let upper = levelZeroPlan(levels, configuration)?.levelZeroInputs ?? []
        return Levels.bytes(of: upper) + StripePicker(levels, configuration).bytesWaiting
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
        // The oldest tables move down: a newer table must never be below an older table. Moving
        // only few of them is cheap if keys arrive in rising order. A deep store takes many at
        // once, because each merge adds a run to its stripes.
        let least = configuration.levelZeroTablesToCompact
        var most = tables[...]
        while levels.isDeep, most.count > least,
            Levels.bytes(of: most) > configuration.mergeBytesMax
        {
            most.removeFirst()
        }
        for sinking in levels.isDeep ? [most] : [tables.suffix(least), most] {
            guard isWorthSinking(sinking, into: levels, configuration) else { continue }
            return CompactionPlan(
                sinking: sinking, onto: overlapped(by: sinking, in: levels.tables[1]),
                borders: levels.stripeBorders(every: configuration.stripeBytes))
        }
        return mergeWithinLevelZero(tables, configuration)
    }

    /// Returns the tables of `run` between the first and the last key of `tables`.
    private static func overlapped(by tables: ArraySlice<Table>, in run: [Table])
        -> ArraySlice<Table>
    {
        guard let first = tables.first else { return [] }
        var range = (lower: first.lower, upper: first.upper)
        for table in tables {
            if compareKeys(table.lower, range.lower) < 0 { range.lower = table.lower }
            if compareKeys(table.upper, range.upper) > 0 { range.upper = table.upper }
        }
        return run[Levels.overlapping(range.lower, range.upper, in: run)]
    }

    /// Whether `tables` are worth the rewrite of level 1, and a further run in the stripes below.
    private static func isWorthSinking(
        _ tables: ArraySlice<Table>, into levels: Levels, _ configuration: StoreConfiguration
    ) -> Bool {
        // Deleted records free their space only when they are merged with their tombstones.
        if tables.contains(where: \.isMostlyDeletions) { return true }
        var bytes = Levels.bytes(of: tables)
        let isLarge = bytes >= configuration.levelBytesBase
        for run in levels.tables[1..<(isLarge ? 2 : levels.tables.count)] {
            for table in overlapped(by: tables, in: run) {
                bytes -= table.entry.bytes
                if bytes < 0 { return false }
            }
        }
        return true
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
}
