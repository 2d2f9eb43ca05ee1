package import TenonCore

/// The keys of users that a caller is about to read or write, for ``Store/prefetch(_:)``.
package struct UpcomingKeys {
    /// The number of keys from which their look-ups gain more than the preparation costs.
    package static var countMin: Int { 8 }
    /// The most keys. With more, the first ones could leave the processor's cache before their use.
    private static let countMax = 1_024

    private(set) var hashes: [UInt32] = []
    /// Whether the caller needs the newest value of any key.
    private(set) var areRead = false

    /// Creates an empty list with space for `count` keys.
    package init(expecting count: Int) { hashes.reserveCapacity(min(count, Self.countMax)) }

    package var isFull: Bool { hashes.count >= Self.countMax }

    package mutating func add(written key: Bytes) { hashes.append(StoreKey.user(key).quickHash) }

    package mutating func add(read key: Bytes) {
        areRead = true
        add(written: key)
    }
}

extension Store {
    /// Loads the entries of `keys` in the memtable into the processor's cache. Changes no result.
    package func prefetch(_ keys: UpcomingKeys) { memtable.prefetch(keys) }
}
