package import TenonCore

extension Store {
    /// Returns the value of `key` that a read at `time` sees; nil if the key does not exist at
    /// `time`.
    ///
    /// The caller refuses reads below ``historyFloor`` (Rule S4).
    ///
    /// - Complexity: O(log n) for each source that may contain the key: memtables, tables of level
    ///   0, and a table of each deeper level. Bloom filters exclude most of the tables.
    package func get(
        _ key: StoreKey, at time: Timestamp, blocks: PinnedBlocks
    ) -> StoreRead<StoredValue?> {
        checkReadTime(time)
        var hasNewer = false
        if let newest = newestUnflushed(key, hiddenAt: time) {
            hasNewer = newest.version > time
            guard hasNewer || !newest.isDeleted else { return .ready(nil) }
            if !hasNewer {
                return .ready(StoredValue(bytes: newest.bytes, version: newest.version))
            }
        }
        var supply = MemorySupply(pinned: blocks, cache: cache)
        return withPrefixed(key) { lookUp($0, at: time, &supply, inMemtables: hasNewer) }
    }

    /// Calls `body` with the prefixed form of `key`, in memory that the next call reuses.
    @inline(__always)
    func withPrefixed<Result>(_ key: StoreKey, _ body: ([UInt8]) -> Result) -> Result {
        key.copyPrefixed(to: &keyBuffer)
        return body(keyBuffer)
    }

    /// Traps if `time` is below the history floor, because the data for such a read may be gone.
    func checkReadTime(_ time: Timestamp) {
        precondition(time >= historyFloor, "a read at \(time), below the floor \(historyFloor)")
    }

    /// Does the same as ``get(_:at:blocks:)`` for a prefixed key.
    ///
    /// - Parameter inMemtables: whether a memtable may have the key.
    func lookUp(
        _ key: [UInt8], at time: Timestamp, _ supply: inout MemorySupply, inMemtables: Bool = true
    ) -> StoreRead<StoredValue?> {
        switch newestEntry(of: key, at: time, &supply, inMemtables) {
        case .needs(let read): return .needs(read)
        case .ready(let found):
            guard let found, let value = found.value else { return .ready(nil) }
            let isDeleted = rangeDeletion(hiding: key, found.version, at: time) != nil
            return .ready(isDeleted ? nil : StoredValue(bytes: value, version: found.version))
        }
    }

    /// An entry of a source. The value is nil for a tombstone.
    typealias FoundEntry = (version: Timestamp, value: Bytes?)

    /// Returns the newest entry of `key` at or below `time`. Searches the newest source first, and
    /// ends at the first entry.
    private func newestEntry(
        of key: [UInt8], at time: Timestamp, _ supply: inout MemorySupply, _ inMemtables: Bool
    ) -> StoreRead<FoundEntry?> {
        if inMemtables, let (memtable, node) = newestNode(of: key, at: time) {
            let value = memtable.isTombstone(node) ? nil : memtable.value(of: node)
            return .ready((memtable.version(of: node), value))
        }
        var search = TableSearch()
        return newestEntry(inTablesOf: key, at: time, &search, &supply)
    }

    /// Returns the newest entry of `key` at or below `time` in the tables that `search` has not
    /// passed yet.
    func newestEntry(
        inTablesOf key: [UInt8], at time: Timestamp, _ search: inout TableSearch,
        _ supply: inout MemorySupply
    ) -> StoreRead<FoundEntry?> {
        let hash = BloomFilter.hash(of: key)
        var found: FoundEntry?
        var blocked: Table?
        levels.forEachTable(covering: key) { table in
            guard !search.passed.contains(table.number) else { return true }
            let claim = supply.claim(key, hash, at: time, in: table)
            // Most filters deny the key, so the same load gets the filters of older tables.
            if case .unknown = claim { blocked = blocked ?? table }
            guard case .claimed(let section) = claim else { return true }
            switch Store.newestEntry(of: key, at: time, in: table, section, &supply) {
            case .ready(let entry): found = entry
            case .needs:
                blocked = blocked ?? table
                return false
            }
            return found == nil
        }
        guard let blocked else { return .ready(found) }
        levels.forEachTable(covering: key) { table in
            if table !== blocked, !search.passed.contains(table.number) {
                search.passed.append(table.number)
            }
            return table !== blocked
        }
        return .needs(supply.missing)
    }

    private static func newestEntry(
        of key: [UInt8], at time: Timestamp, in table: Table, _ section: Int,
        _ supply: inout MemorySupply
    ) -> StoreRead<FoundEntry?> {
        guard let index = supply.firstBlock(atOrAfter: key, time, of: table, claimed: section)
        else {
            return .needs(supply.missing)
        }
        guard index < table.index.blockCount else { return .ready(nil) }
        guard let block = supply.block(index, of: table) else { return .needs(supply.missing) }
        guard let entry = block.newestEntry(of: key, at: time) else { return .ready(nil) }
        let value = entry.isTombstone ? nil : Bytes(sharing: block.bytes, in: entry.value)
        return .ready((entry.version, value))
    }

    /// The newest entry of `key` at or below `time` in the memtables; nil if there is none.
    @inline(__always)
    func newestNode(of key: [UInt8], at time: Timestamp) -> (
        memtable: Memtable, node: Memtable.Node
    )? {
        let active = memtable
        if let node = active.newestNode(of: key, at: time) { return (active, node) }
        guard let older = frozen?.memtable else { return nil }
        return older.newestNode(of: key, at: time).map { (older, $0) }
    }

    /// The memtables, newest first.
    var memtables: [Memtable] {
        guard let frozen else { return [memtable] }
        return [memtable, frozen.memtable]
    }
}
