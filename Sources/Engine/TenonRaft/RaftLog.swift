internal import TenonCore

/// The part of a group's log that is in memory: all entries after the trim point. The log on disk
/// has the same entries when the writes in flight have ended.
///
/// All entries are in one array with an offset. Trimming raises the offset, and moves the other
/// entries only when trimmed entries fill half of the array.
///
/// - Invariant: indexes are contiguous from `base.index + 1`, and terms never fall.
struct RaftLog: Sendable {
    /// The position of the last trimmed entry. The log starts after this position.
    private(set) var base: LogPosition
    /// Bytes of all payloads in memory.
    private(set) var payloadBytes = 0
    private var storage: [Entry] = []
    private var head = 0
    /// The position of the last entry; the base if there is none.
    private(set) var last: LogPosition
    /// The entries from this index on have the term of ``last``. So the usual questions about a
    /// log read no entry, which would miss the processor's cache on a node with many groups.
    private var lastTermFrom: LogIndex

    init(base: LogPosition) { (self.base, last, lastTermFrom) = (base, base, base.index) }

    var count: Int { base.index.distance(to: last.index) }
    var firstIndex: LogIndex { base.index.next }
    var lastIndex: LogIndex { last.index }

    /// The entry at `index`, which must be in memory.
    subscript(index: LogIndex) -> Entry { storage[offset(of: index)] }

    /// Returns the term of the entry at `index`; nil if `index` is before the base or after the
    /// end.
    func term(at index: LogIndex) -> Term? {
        if index == base.index { return base.term }
        guard index > base.index, index <= lastIndex else { return nil }
        return index >= lastTermFrom ? last.term : storage[offset(of: index)].term
    }

    mutating func append(_ entry: Entry) {
        precondition(
            entry.index == lastIndex.next && entry.term >= last.term,
            "appending \(entry.index) of term \(entry.term) after \(lastIndex) of \(last.term)")
        payloadBytes += entry.payload.count
        if entry.term != last.term { lastTermFrom = entry.index }
        last = entry.position
        storage.append(entry)
    }

    /// Removes the entries at `index` and after it.
    mutating func truncate(from index: LogIndex) {
        let start = offset(of: index)
        for entry in storage[start...] { payloadBytes -= entry.payload.count }
        storage.removeSubrange(start...)
        last = start == head ? base : storage[start - 1].position
        lastTermFrom = last.index
    }

    /// Removes the entries through `index`, which becomes the base.
    /// - Complexity: amortised O(1) for each removed entry.
    mutating func trim(through index: LogIndex) {
        let start = head
        let end = offset(of: index) + 1
        base = storage[end - 1].position
        for position in start..<end {
            payloadBytes -= storage[position].payload.count
            storage[position].payload = []
        }
        head = end
        if head * 2 >= storage.count {
            storage.removeSubrange(..<head)
            head = 0
        }
    }

    /// Removes all entries. The log continues after `position`.
    mutating func reset(to position: LogPosition) { self = RaftLog(base: position) }

    /// Returns the entries from `start` through `end`, up to `bytesMax` bytes. The first entry is
    /// always included. The returned entries share their payloads with the log.
    func entries(from start: LogIndex, through end: LogIndex, bytesMax: Int) -> [Entry] {
        guard start <= end else { return [] }
        let first = offset(of: start)
        // The copy of a slice is generic code, which costs twice as much for the usual entry.
        if start == end { return [storage[first]] }
        let bound = offset(of: end) + 1
        var position = first
        var bytes = 0
        repeat {
            bytes += storage[position].encodedBytes
            position += 1
        } while position < bound && bytes + storage[position].encodedBytes <= bytesMax
        return Array(storage[first..<position])
    }

    /// Returns the last position at or before `index` whose term is at most `term`. Another log
    /// with an entry at (`index`, `term`) can agree with this log through this position at most.
    /// Returns the base if the terms of all entries are higher.
    /// - Complexity: O(log count), because terms never fall.
    func lastPosition(atMost index: LogIndex, term: Term) -> LogPosition {
        let bound = min(index, lastIndex)
        var low = head
        var high = bound > base.index ? offset(of: bound) + 1 : head
        while low < high {
            let middle = low + (high - low) / 2
            if storage[middle].term <= term { low = middle + 1 } else { high = middle }
        }
        return low == head ? base : storage[low - 1].position
    }

    private func offset(of index: LogIndex) -> Int {
        precondition(
            index > base.index && index <= lastIndex,
            "entry \(index) of a log that holds \(firstIndex) through \(lastIndex)")
        return head + firstIndex.distance(to: index)
    }
}

extension RaftLog {
    /// Returns the last position through which the log can be trimmed; nil if nothing can be
    /// trimmed.
    ///
    /// - Parameters:
    ///   - bound: the last index that may be trimmed.
    ///   - bytes: payload bytes that must stay in memory.
    ///   - entriesMax: the largest number of entries to trim at a time.
    /// - Complexity: O(examined entries). The caller then trims these entries.
    func trimPoint(
        notAbove bound: LogIndex, keepingBytes bytes: Int, entriesMax: Int = .max
    ) -> LogPosition? {
        var left = payloadBytes
        var point: LogPosition?
        var index = firstIndex
        let end = min(bound, lastIndex, base.index.advanced(by: min(entriesMax, count)))
        while index <= end {
            left -= self[index].payload.count
            guard left >= bytes else { break }
            point = self[index].position
            index = index.next
        }
        return point
    }
}
