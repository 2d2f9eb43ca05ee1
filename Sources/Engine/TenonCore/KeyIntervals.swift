/// Lists of intervals. A *normal* list is sorted, and has no empty or overlapping intervals.
extension [KeyInterval] {
    /// Returns the shortest normal list with the same keys.
    package func merged() -> [KeyInterval] {
        var merged: [KeyInterval] = []
        for range in sorted(by: { $0.lower < $1.lower }) where !range.isEmpty {
            guard let last = merged.last, last.contains(range.lower) || last.upper == range.lower
            else {
                merged.append(range)
                continue
            }
            merged[merged.count - 1].upper = last.upper.flatMap { end in
                range.upper.map { Swift.max(end, $0) }
            }
        }
        return merged
    }

    /// Whether an interval of this normal list contains `key`.
    ///
    /// - Complexity: O(log intervals).
    package func covers(_ key: Bytes) -> Bool {
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            if self[middle].lower <= key { low = middle + 1 } else { high = middle }
        }
        return low > 0 && self[low - 1].contains(key)
    }

    /// Returns the parts of `range` that this normal list does not cover.
    package func gaps(in range: KeyInterval) -> [KeyInterval] {
        let starts = [Bytes()] + compactMap(\.upper)
        let ends: [Bytes?] = map { $0.lower } + [nil]
        return zip(starts, ends).map { KeyInterval(lower: $0, upper: $1).clipped(to: range) }
            .filter { !$0.isEmpty }
    }

    /// Layout: count 4 · (lower · flag 1 · upper if flagged)…
    package func encodeScanned(to writer: inout ByteWriter) {
        writer.uint32(UInt32(count))
        for range in self {
            writer.lengthPrefixed(range.lower)
            writer.flag(range.upper != nil)
            if let upper = range.upper { writer.lengthPrefixed(upper) }
        }
    }
}

extension ByteReader {
    /// Reads the ranges that a transaction has scanned: a normal list that is not empty.
    package mutating func scannedRanges() throws(DecodingError) -> [KeyInterval] {
        let ranges = try ranges(atMost: Limits.transactionRangesMax)
        guard !ranges.isEmpty else { throw .malformed("a list of no scanned ranges") }
        return ranges
    }

    /// Reads a normal list.
    package mutating func ranges(atMost countMax: Int) throws(DecodingError) -> [KeyInterval] {
        // A range can end at the successor of the longest key.
        let bound = Limits.keyBytesMax + 1
        var ranges: [KeyInterval] = []
        for _ in 0..<(try count("ranges", itemBytes: 5, atMost: countMax)) {
            var range = KeyInterval(lower: try lengthPrefixedBytes("range", atMost: bound))
            if try flag("range end") {
                range.upper = try lengthPrefixedBytes("range end", atMost: bound)
            }
            let follows = ranges.last.map { $0.lower < range.lower && !$0.contains(range.lower) }
            guard !range.isEmpty, follows ?? true else {
                throw .malformed("a scanned range is empty, or out of order")
            }
            ranges.append(range)
        }
        return ranges
    }
}
