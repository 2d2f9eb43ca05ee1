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

/// The progress of a look-up in the tables. With it, no block must stay pinned between two loads.
package struct TableSearch {
    /// The tables whose filter has wrongly claimed the key.
    fileprivate var passed: [TableNumber] = []

    package init() {}
}

/// A get in two parts, for readers that keep results instead of blocks.
extension Store {
    /// Returns the newest value of `key`. Reads no block.
    ///
    /// - Parameters:
    ///   - wantsBytes: whether to copy a value of this size out of a memtable.
    ///   - inTables: called if no memtable has the key. Returns a result of
    ///     ``newestInTables(_:_:blocks:)`` that is not older than the last flush.
    package func newest(
        _ key: StoreKey, wantsBytes: (Int) -> Bool, inTables: () -> NewestValue?
    ) -> NewestValue? {
        if let (memtable, node) = withPrefixed(key, { newestNode(of: $0, at: .newest) }) {
            let (version, count) = (memtable.version(of: node), memtable.valueCount(of: node))
            guard !memtable.isTombstone(node), !isHidden(key, version) else { return nil }
            let bytes = wantsBytes(count) ? memtable.value(of: node) : nil
            return NewestValue(version: version, count: count, bytes: bytes)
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
        let hash = BloomFilter.hash(of: key)
        var result = StoreRead<NewestValue?>.ready(nil)
        levels.forEachTable(covering: key) { table in
            guard table.filter.mayContain(hash), !search.passed.contains(table.number) else {
                return true
            }
            switch Store.newestEntry(of: key, at: .newest, in: table, &supply) {
            case .needs(let read): result = .needs(read)
            case .ready(nil):
                search.passed.append(table.number)
                return true
            case .ready(let found?):
                guard let bytes = found.value, !isHidden(key, found.version) else { break }
                result = .ready(NewestValue(StoredValue(bytes: bytes, version: found.version)))
            }
            return false
        }
        return result
    }

    private func isHidden(_ key: StoreKey, _ version: Timestamp) -> Bool {
        hasRangeDeletions && withPrefixed(key) { isHidden($0, version) }
    }

    private func isHidden(_ key: [UInt8], _ version: Timestamp) -> Bool {
        rangeDeletion(hiding: key, version, at: .newest) != nil
    }
}
