internal import TenonCore

/// The key ranges that a transaction has deleted so far, each with the place of its last deletion.
///
/// The ranges are sorted and disjoint, so a binary search finds the last deletion of a key. The
/// place is a number of the caller, which never decreases.
struct DeletedRanges {
    /// A range of deleted keys, all with the same last deletion.
    struct Part {
        var interval: KeyInterval
        var place: Int
    }

    /// The deleted ranges, in key order.
    private(set) var parts: [Part] = []

    /// The deleted keys, as a normal list.
    var ranges: [KeyInterval] { parts.isEmpty ? [] : parts.map(\.interval).merged() }

    /// Returns the place of the last deletion that covers `key`; nil if there is none.
    ///
    /// - Complexity: O(log parts).
    func lastDeletion(of key: Bytes) -> Int? {
        let index = firstPart(endingAfter: key)
        guard index < parts.count, parts[index].interval.lower <= key else { return nil }
        return parts[index].place
    }

    /// Adds a deletion, which replaces all earlier deletions inside `interval`.
    ///
    /// - Complexity: O(parts).
    mutating func add(_ interval: KeyInterval, at place: Int) {
        guard !interval.isEmpty else { return }
        let first = firstPart(endingAfter: interval.lower)
        var end = first
        while end < parts.count, interval.upper.map({ parts[end].interval.lower < $0 }) ?? true {
            end += 1
        }
        var replacement = [Part(interval: interval, place: place)]
        if first < end {
            var left = parts[first]
            left.interval.upper = interval.lower
            if !left.interval.isEmpty { replacement.insert(left, at: 0) }
            if let upper = interval.upper {
                var right = parts[end - 1]
                right.interval.lower = upper
                if !right.interval.isEmpty { replacement.append(right) }
            }
        }
        parts.replaceSubrange(first..<end, with: replacement)
    }

    /// Returns the index of the first part that ends above `key`; the number of parts if there is
    /// none.
    private func firstPart(endingAfter key: Bytes) -> Int {
        var low = 0
        var high = parts.count
        while low < high {
            let middle = (low + high) / 2
            if parts[middle].interval.upper.map({ $0 > key }) ?? true {
                high = middle
            } else {
                low = middle + 1
            }
        }
        return low
    }
}
