internal import TenonCore

/// The locks of open transactions on the ranges that they have scanned, or delete (Rule S10).
struct RangeLocks {
    private struct Lock {
        let range: KeyInterval
        let holder: TransactionID
        /// The highest end of this lock and all earlier locks; nil for the end of all keys.
        var reach: Bytes?
    }

    /// The locks in the order of their first keys.
    private var locks: [Lock] = []

    var count: Int { locks.count }

    /// - Complexity: O(locks) for each range.
    mutating func lock(_ ranges: [KeyInterval], for id: TransactionID) {
        for range in ranges {
            let place = locks.firstPlace { $0.range.lower > range.lower }
            locks.insert(Lock(range: range, holder: id), at: place)
        }
        updateReaches()
    }

    mutating func unlock(_ id: TransactionID) {
        locks.removeAll { $0.holder == id }
        updateReaches()
    }

    private mutating func updateReaches() {
        var reach: Bytes? = Bytes()
        for place in locks.indices {
            reach = reach.flatMap { end in locks[place].range.upper.map { max(end, $0) } }
            locks[place].reach = reach
        }
    }

    /// Whether a lock contains `key`. - Complexity: O(log locks).
    func contains(_ key: Bytes) -> Bool {
        let before = locks.firstPlace { $0.range.lower > key }
        return before > 0 && locks[before - 1].reach.map { key < $0 } ?? true
    }

    /// Returns the transactions that lock one of `keys`, or a part of the normal list `ranges`.
    ///
    /// - Complexity: O(log locks) for each key. A call that meets a lock, or that has a range,
    ///   visits all locks once.
    func holders(of keys: [Bytes], or ranges: [KeyInterval]) -> [TransactionID] {
        let keys = keys.filter(contains).sorted()
        guard !keys.isEmpty || !ranges.isEmpty else { return [] }
        return locks.filter { lock in
            let lower = lock.range.lower
            let key = keys.firstPlace { $0 >= lower }
            if key < keys.count, lock.range.contains(keys[key]) { return true }
            return ranges.overlaps(lock.range)
        }.map(\.holder)
    }
}

extension [KeyInterval] {
    /// Whether an interval of this normal list has a key of `range`.
    func overlaps(_ range: KeyInterval) -> Bool {
        let place = firstPlace { $0.upper.map { range.lower < $0 } ?? true }
        return place < count && !self[place].clipped(to: range).isEmpty
    }
}

extension Array {
    /// Returns the first index at which `isPast` holds, or `count`. It holds at all later indices.
    func firstPlace(where isPast: (Element) -> Bool) -> Int {
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            if isPast(self[middle]) { high = middle } else { low = middle + 1 }
        }
        return low
    }
}
