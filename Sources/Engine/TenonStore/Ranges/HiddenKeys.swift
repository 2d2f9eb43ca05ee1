internal import TenonCore

/// Tells a forward scan which entries the range tombstones of a store hide.
///
/// One deletion usually hides thousands of consecutive keys. A search for each of them would stop
/// the event loop (Rule S9), so the last deletion is tried first.
struct HiddenKeys {
    private let store: Store
    private let time: Timestamp
    private var last: RangeDeletion?
    /// The number of searches so far.
    private(set) var searches = 0

    init(of store: Store, at time: Timestamp) {
        self.store = store
        self.time = time
    }

    /// Returns whether the read sees an entry as deleted. The keys must not decrease.
    mutating func check(_ key: [UInt8], _ version: Timestamp) -> Bool {
        if let last, version <= last.newestHidden, compareKeys(key, last.upper) < 0 { return true }
        searches += 1
        guard let found = store.rangeDeletion(hiding: key, version, at: time) else { return false }
        last = found
        return true
    }
}

extension Store {
    /// Whether any memtable or table has a range deletion.
    var hasRangeDeletions: Bool {
        !memtable.tombstones.isEmpty || frozen?.memtable.tombstones.isEmpty == false
            || !levels.tablesWithTombstones.isEmpty
    }

    /// Returns a range deletion that hides an entry from a read at `time`; nil if there is none.
    func rangeDeletion(hiding key: [UInt8], _ version: Timestamp, at time: Timestamp)
        -> RangeDeletion?
    {
        guard hasRangeDeletions else { return nil }
        let unflushed =
            memtable.tombstones.deletion(hiding: key, version, at: time)
            ?? frozen?.memtable.tombstones.deletion(hiding: key, version, at: time)
        if let unflushed { return unflushed }
        for table in levels.tablesWithTombstones where table.covers(key) {
            if let found = table.tombstones.deletion(hiding: key, version, at: time) {
                return found
            }
        }
        return nil
    }
}
