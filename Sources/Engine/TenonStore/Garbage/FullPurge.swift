internal import TenonCore

/// A pass that purges each table of a key range, however little garbage the table has.
///
/// The memtables are flushed first. The oldest table comes next, because a tombstone can go only
/// after the data that it hides.
struct FullPurge {
    private let lower: [UInt8]
    private let upper: [UInt8]
    /// The history floor at the start. Newer tables do not count, so the pass ends under load.
    private let floor: Timestamp
    /// The store's number of flushes after the memtables of the start are written.
    private let flushCount: Int
    private var done: Set<TableNumber> = []

    init(of store: Store, from lower: [UInt8] = [], to upper: [UInt8] = [.max]) {
        self.lower = lower
        self.upper = upper
        floor = store.historyFloor
        flushCount =
            store.counters.flushes + (store.canFreeze ? 0 : 1) + (store.memtable.isEmpty ? 0 : 1)
    }

    func awaitsFlush(of store: Store) -> Bool {
        store.counters.flushes < flushCount && !store.memtables.allSatisfy(\.isEmpty)
    }

    /// The tables that are left, in their order.
    func tablesLeft(in levels: Levels) -> [Table] { levels.oldestFirst.filter(isLeft) }

    /// Notes a merge. Its output needs no purge if its input needed none.
    mutating func note(merged inputs: [Table], into outputs: [Table]) {
        if !inputs.isEmpty, !inputs.contains(where: isLeft) { finish(outputs) }
    }

    mutating func finish(_ tables: [Table]) { done.formUnion(tables.map(\.number)) }

    private func isLeft(_ table: Table) -> Bool {
        table.properties.oldestVersion <= floor && table.overlaps(lower, upper)
            && !done.contains(table.number)
    }
}

/// The reclaimable keys that scans have passed.
struct SkippedGarbage {
    private(set) var count = 0
    /// The lowest and the highest of these keys.
    private var keys: (first: [UInt8], last: [UInt8])?

    /// A scan passes a key in about the time in which a merge processes this many bytes.
    private static let bytesPerKey = 64

    mutating func add(_ key: [UInt8]) {
        count += 1
        include(key)
    }

    mutating func add(_ other: SkippedGarbage) {
        guard let (first, last) = other.keys else { return }
        count += other.count
        include(first)
        include(last)
    }

    /// Returns a full purge of the keys if the scans have wasted as much work as it takes.
    func fullPurge(of store: Store) -> FullPurge? {
        guard let (first, last) = keys else { return nil }
        let tables = store.levels.runs(first, last + [0]).joined()
        let cost = store.configuration.garbageBytesMin + store.memtableBytes
        guard count * SkippedGarbage.bytesPerKey >= cost + Levels.bytes(of: tables) else {
            return nil
        }
        return FullPurge(of: store, from: first, to: last + [0])
    }

    private mutating func include(_ key: [UInt8]) {
        let (first, last) = keys ?? (key, key)
        keys = (compareKeys(key, first) < 0 ? key : first, compareKeys(key, last) > 0 ? key : last)
    }
}
