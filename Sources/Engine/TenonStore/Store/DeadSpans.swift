internal import TenonCore

/// Key ranges in which scans have found only deleted keys (Rule S13).
///
/// Deleted keys stay for the retention, so each read of a queue's head would pass all finished
/// jobs. Instead, a scan that meets a deleted key within a span continues behind the span.
///
/// - Invariant: the spans are sorted and do not overlap. The store reports each new value.
struct DeadSpans {
    /// A half-open range of prefixed keys.
    struct Span {
        var lower: [UInt8]
        var upper: [UInt8]
        /// No read at or above this version finds a value in the span.
        let since: Timestamp

        fileprivate var bytes: Int { 128 + lower.count + upper.count }
    }

    /// The memory above which the oldest spans are dropped, in bytes.
    private static let bytesMax = 32 << 10

    private var spans: [Span] = []

    var isEmpty: Bool { spans.isEmpty }
    /// Memory in use, in bytes.
    private(set) var bytes = 0

    /// Returns the span around `key` that a read at `time` may skip.
    func span(around key: [UInt8], at time: Timestamp) -> Span? {
        place(of: key).flatMap { spans[$0].since <= time ? spans[$0] : nil }
    }

    /// Adds a span in the place of all spans that it overlaps.
    mutating func add(_ span: Span) {
        let first = firstPlace(endingAfter: span.lower)
        let end = spans[first...].firstIndex { compareKeys($0.lower, span.upper) >= 0 }
        replace(first..<(end ?? spans.count), by: [span])
    }

    /// Takes a key that has a value again out of its span.
    mutating func noteValue(of key: [UInt8]) {
        guard let place = place(of: key), !isPlanted(.deadSpanHidesWrite) else { return }
        var (before, after) = (spans[place], spans[place])
        (before.upper, after.lower) = (key, key + [0])
        replace(
            place..<place + 1, by: [before, after].filter { compareKeys($0.lower, $0.upper) < 0 })
    }

    private mutating func replace(_ places: Range<Int>, by new: [Span]) {
        // A span with long keys would displace all others.
        spans.replaceSubrange(places, with: new.filter { $0.bytes <= DeadSpans.bytesMax / 4 })
        bytes = spans.reduce(0) { $0 + $1.bytes }
        while bytes > DeadSpans.bytesMax,
            let oldest = spans.indices.min(by: { spans[$0].since < spans[$1].since })
        {
            bytes -= spans.remove(at: oldest).bytes
        }
    }

    private func place(of key: [UInt8]) -> Int? {
        let place = firstPlace(endingAfter: key)
        return place < spans.count && compareKeys(spans[place].lower, key) <= 0 ? place : nil
    }

    private func firstPlace(endingAfter key: [UInt8]) -> Int {
        var (low, high) = (0, spans.count)
        while low < high {
            let middle = (low + high) / 2
            if compareKeys(spans[middle].upper, key) > 0 { high = middle } else { low = middle + 1 }
        }
        return low
    }
}

/// The deleted keys and the spans that a scan has passed since its last value.
struct DeadRun {
    private var (lower, upper): ([UInt8], [UInt8]) = ([], [])
    private var (keyCount, spanCount) = (0, 0)

    var isEmpty: Bool { keyCount + spanCount == 0 }

    /// Adds a deleted key.
    mutating func add(_ key: [UInt8]) {
        if isEmpty || compareKeys(key, lower) < 0 { lower.copy(from: key) }
        if isEmpty || compareKeys(key, upper) >= 0 {
            upper.copy(from: key)
            upper.append(0)
        }
        keyCount += 1
    }

    /// Adds a span that the scan skips.
    mutating func add(_ span: DeadSpans.Span) {
        if isEmpty || compareKeys(span.lower, lower) < 0 { lower = span.lower }
        if isEmpty || compareKeys(span.upper, upper) > 0 { upper = span.upper }
        spanCount += 1
    }

    /// Ends the run. Returns its span if that spares later scans `keysMin` keys, or a seek.
    mutating func end(since: Timestamp, keysMin: Int) -> DeadSpans.Span? {
        defer { (keyCount, spanCount) = (0, 0) }
        guard keyCount >= keysMin || spanCount > 1 else { return nil }
        return DeadSpans.Span(lower: lower, upper: upper, since: since)
    }
}
