internal import TenonCore

/// The writes of one key, in the order of versions, and the checks that concern the key.
struct KeyTimeline {
    /// A change of the key.
    struct Write {
        var version: Timestamp
        /// Nil for a delete.
        var value: StoredValue?
        /// The index of the operation in the history.
        var source: Int
    }

    /// Ascending by version.
    private(set) var writes: [Write] = []
    /// The indexes of the exact checks of this key, ascending by version. An exact check knows the
    /// version of its observation.
    var checks: [Int] = []
    /// The indexes of all other checks of this key. They concern a range of versions or several
    /// conditions, or ``PlacementSearch`` has added them.
    var looseChecks: [Int] = []

    /// Returns the last write at or below `point`.
    ///
    /// - Complexity: O(log n).
    func last(at point: Timestamp) -> Write? {
        let place = count(through: point)
        return place > 0 ? writes[place - 1] : nil
    }

    /// Returns the first write above `point`.
    func next(after point: Timestamp) -> Write? {
        let place = count(through: point)
        return place < writes.count ? writes[place] : nil
    }

    /// Returns the writes above `low`, up to and including `high`.
    func writes(above low: Timestamp, through high: Timestamp) -> ArraySlice<Write> {
        let start = count(through: low)
        return writes[start..<max(start, count(through: high))]
    }

    /// The number of writes at or below `point`.
    private func count(through point: Timestamp) -> Int {
        writes.firstPlace { $0.version > point }
    }

    /// Inserts a write, and replaces an earlier write of the same version. Both belong to the same
    /// operation.
    mutating func insert(_ write: Write) {
        let place = count(through: write.version)
        if place > 0, writes[place - 1].version == write.version {
            writes[place - 1] = write
        } else {
            writes.insert(write, at: place)
        }
    }

    mutating func remove(at version: Timestamp) {
        let place = count(through: version)
        guard place > 0, writes[place - 1].version == version else { return }
        writes.remove(at: place - 1)
    }
}
