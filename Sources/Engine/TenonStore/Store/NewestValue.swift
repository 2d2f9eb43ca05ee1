package import TenonCore

/// The newest value of a key. Its version and size cost no copy of its bytes.
package struct NewestValue {
    package let version: Timestamp
    package let count: Int
    /// Nil if the reader has not asked for the bytes.
    package var bytes: Bytes?

    package init(_ stored: StoredValue) {
        self.init(version: stored.version, count: stored.bytes.count, bytes: stored.bytes)
    }

    fileprivate init(version: Timestamp, count: Int, bytes: Bytes?) {
        self.version = version
        self.count = count
        self.bytes = bytes
    }
}

/// The newest entry of a key in the memtables. Its value is copied only on demand.
package struct UnflushedEntry {
    package let version: Timestamp
    /// The size of the value, in bytes.
    package let count: Int
    /// Whether the entry is a tombstone, or a range deletion hides it.
    package fileprivate(set) var isDeleted: Bool
    private let memtable: Memtable
    private let entry: Int

    init(_ entry: Int, in entries: borrowing EntryArena, of memtable: Memtable) {
        version = entries.version(of: entry)
        count = entries.valueCount(of: entry)
        isDeleted = entries.isTombstone(entry)
        self.memtable = memtable
        self.entry = entry
    }

    /// A copy of the value.
    var bytes: Bytes { unsafe memtable.withValue(at: entry) { Bytes(unsafe [UInt8]($0)) } }

    /// Appends the entry as an optional ``StoredValue``, without a copy in between.
    package func encode(to writer: inout ByteWriter) {
        guard !isDeleted else { return StoredValue?.none.encode(to: &writer) }
        unsafe memtable.withValue(at: entry) {
            unsafe StoredValue?.encode(found: $0, version: version, to: &writer)
        }
    }

    /// The value as a number; nil if the value is no decimal text.
    package var number: Int64? {
        unsafe memtable.withValue(at: entry) { unsafe Addition.decimal($0) }
    }
}

/// The progress of a look-up in the tables. With it, no block must stay pinned between two loads.
package struct TableSearch {
    /// The tables that lack the key.
    var passed: [TableNumber] = []

    package init() {}
}

/// A get in two parts, for readers that keep results instead of blocks.
extension Store {
    /// Returns the newest entry of `key` in the memtables; nil if they have none.
    ///
    /// - Parameter time: the version up to which range deletions count.
    /// - Complexity: O(1) without range deletions.
    package func newestUnflushed(_ key: StoreKey, hiddenAt time: Timestamp = .newest)
        -> UnflushedEntry?
    {
        let hash = key.quickHash
        guard var found = memtable.newest(key, hash) ?? frozen?.memtable.newest(key, hash) else {
            return nil
        }
        if !found.isDeleted, found.version <= time, hasRangeDeletions {
            let version = found.version
            found.isDeleted = withPrefixed(key) {
                rangeDeletion(hiding: $0, version, at: time) != nil
            }
        }
        return found
    }

    /// Whether the filter of any table claims `key`, or is not in the cache. If not, no table has
    /// the key.
    package func tablesMayContain(_ key: StoreKey) -> Bool {
        withPrefixed(key) { prefixed in
            let hash = BloomFilter.hash(of: prefixed)
            var isClaimed = false
            levels.forEachTable(covering: prefixed) { table in
                isClaimed = cachedFilter(of: table, mayContain: prefixed, hash)
                return !isClaimed
            }
            return isClaimed
        }
    }

    private func cachedFilter(of table: Table, mayContain key: [UInt8], _ hash: UInt64) -> Bool {
        if let answer = table.index.filter?.mayContain(hash) { return answer }
        guard let section = table.index.filterSection(for: key) else { return false }
        let page = BlockKey(filterOf: section, of: table, in: cache.store)
        guard case .filter(let filter)? = cache.block(page) else { return true }
        return filter.mayContain(hash)
    }

    /// Returns the newest value of `key`. Reads no block.
    ///
    /// - Parameters:
    ///   - wantsBytes: whether to copy a value of this size out of a memtable.
    ///   - inTables: called if no memtable has the key. Returns a result of
    ///     ``newestInTables(_:_:blocks:)`` that is not older than the last flush.
    package func newest(
        _ key: StoreKey, wantsBytes: (Int) -> Bool, inTables: () -> NewestValue?
    ) -> NewestValue? {
        if let found = newestUnflushed(key) {
            guard !found.isDeleted else { return nil }
            let bytes = wantsBytes(found.count) ? found.bytes : nil
            return NewestValue(version: found.version, count: found.count, bytes: bytes)
        }
        return inTables().flatMap { isHidden(key, $0.version) ? nil : $0 }
    }

    /// Returns the newest value of a key that no memtable has. The value is a slice of its block.
    package func newestInTables(
        _ key: StoreKey, _ search: inout TableSearch, blocks: PinnedBlocks
    ) -> StoreRead<NewestValue?> {
        withPrefixed(key) { newestInTables(prefixed: $0, &search, blocks) }
    }

    private func newestInTables(
        prefixed key: [UInt8], _ search: inout TableSearch, _ blocks: PinnedBlocks
    ) -> StoreRead<NewestValue?> {
        var supply = MemorySupply(pinned: blocks, cache: cache)
        switch newestEntry(inTablesOf: key, at: .newest, &search, &supply) {
        case .needs(let read): return .needs(read)
        case .ready(let found):
            guard let found, let bytes = found.value, !isHidden(key, found.version) else {
                return .ready(nil)
            }
            return .ready(NewestValue(StoredValue(bytes: bytes, version: found.version)))
        }
    }

    private func isHidden(_ key: StoreKey, _ version: Timestamp) -> Bool {
        hasRangeDeletions && withPrefixed(key) { isHidden($0, version) }
    }

    private func isHidden(_ key: [UInt8], _ version: Timestamp) -> Bool {
        rangeDeletion(hiding: key, version, at: .newest) != nil
    }
}
