import TenonCore

/// An ordered index of the live keys, so that a range reads no deleted key, and a count no row.
///
/// It learns a range at the first use. Beyond its memory, the least used blocks keep only their
/// counts. Readers scan the rows that the index does not list. A copy is a cheap snapshot.
struct KeyIndex: Sendable {
    /// The keys from `lower` to the next block.
    private struct Block {
        var lower: Bytes
        /// Nil if nothing is known.
        var count: Int?
        /// Nil if at most the count is known.
        var keys: [Bytes]?
        var lastUse: Int = 0

        var footprint: Int { (keys ?? []).reduce(2 * size(of: lower)) { $0 + size(of: $1) } }
    }

    private let bytesMax: Int
    private let blockKeysMax: Int
    private var blocks: [Block]
    private var clock: Int = 0
    /// An estimate of the memory of the index.
    private(set) var bytes: Int

    /// - Parameter isEmpty: whether the keyspace is known to have no live key.
    init(bytesMax: Int = 0, blockKeysMax: Int = 256, isEmpty: Bool = false) {
        (self.bytesMax, self.blockKeysMax) = (bytesMax, blockKeysMax)
        blocks = [isEmpty ? Block(lower: Bytes(), count: 0, keys: []) : Block(lower: Bytes())]
        bytes = blocks[0].footprint
    }

    // MARK: Reads

    /// Returns the number of keys in a range; nil if it is unknown.
    func count(in span: KeySpan) -> Int? {
        var total = 0
        let places = places(of: span)
        for place in places {
            let isEdge = place == places.first || place == places.last
            guard let count = isEdge ? blocks[place].keys?[span].count : blocks[place].count else {
                return nil
            }
            total += count
        }
        return total
    }

    /// Returns the start of a range: up to `limit` keys, or nil for a part that is not listed.
    /// `next` is the key at which the range continues; nil at its end.
    func start(of span: KeySpan, limit: Int) -> (keys: [Bytes]?, next: Bytes?) {
        let places = places(of: span)
        var found: [Bytes]? = places.first.map { blocks[$0].keys == nil } == true ? nil : []
        for block in blocks[places] {
            guard (block.keys == nil) == (found == nil) else { return (found, block.lower) }
            guard let keys = block.keys?[span] else { continue }
            let wanted = limit - (found?.count ?? 0)
            found? += keys.prefix(wanted)
            if let next = keys.dropFirst(wanted).first { return (found, next) }
        }
        return (found, nil)
    }

    // MARK: Changes

    /// Takes the creation or the deletion of a key.
    mutating func note(_ key: Bytes, isLive: Bool) {
        let place = place(of: key)
        blocks[place].count? += isLive ? 1 : -1
        if let at = blocks[place].keys?.firstPlace(where: { $0 >= key }) {
            if isLive {
                blocks[place].keys?.insert(key.compacted(), at: at)
            } else {
                let removed = blocks[place].keys?.remove(at: at)
                precondition(removed == key, "block \(place) lacks a deleted key at \(at)")
            }
            bytes += isLive ? Self.size(of: key) : -Self.size(of: key)
        }
        balance(at: place)
        if bytes > bytesMax { evict() }
    }

    /// Notes the use of a range. Returns the first part that ``count(in:)`` lacks, among those that
    /// end after `position`.
    mutating func use(_ span: KeySpan, from position: Bytes) -> (from: Bytes, to: Bytes?)? {
        let places = places(of: span)
        touch(places)
        for place in places.clamped(to: place(of: position)..<blocks.count) {
            let block = blocks[place]
            if block.count == nil {
                return (max(block.lower, span.lower, position), end(of: place))
            }
            if block.keys == nil, place == places.first || place == places.last,
                block.lower >= position
            {
                return (block.lower, end(of: place))
            }
        }
        return nil
    }

    /// Takes all keys of the start of a part that ``use(_:from:)`` has just returned.
    mutating func learn(_ keys: [Bytes], from: Bytes, to: Bytes?, for span: KeySpan) {
        let place = place(of: from)
        let old = blocks[place]
        let before = old.lower < from ? [old] : []
        var new = [Block(lower: from, count: keys.count, keys: keys)]
        if let to, to != end(of: place) {
            new.append(Block(lower: to, count: old.count.map { $0 - keys.count }))
        }
        replace(place..<place + 1, by: before + new)
        balance(at: place + before.count)
        touch(places(of: span))
        if bytes > bytesMax { evict() }
    }

    /// Protects the first and the last block of a range, whose keys its count needs.
    private mutating func touch(_ places: Range<Int>) {
        guard let first = places.first, let last = places.last else { return }
        clock += 1
        (blocks[first].lastUse, blocks[last].lastUse) = (clock, clock)
    }

    /// Splits a large block, or joins a small one to a neighbour.
    private mutating func balance(at place: Int) {
        if blocks[place].count == 0 { blocks[place].keys = [] }
        guard let keys = blocks[place].keys else { return }
        let (old, half) = (blocks[place], blockKeysMax / 2)
        if keys.count > blockKeysMax {
            let parts = stride(from: 0, to: keys.count, by: half + 1).map { start in
                let part = Array(keys[start...].prefix(half + 1))
                return Block(
                    lower: start == 0 ? old.lower : part[0], count: part.count, keys: part,
                    lastUse: old.lastUse)
            }
            replace(place..<place + 1, by: parts)
        } else if keys.count <= half {
            join(at: place)
            join(at: place - 1)
        }
    }

    private mutating func join(at place: Int) {
        guard place >= 0, place + 1 < blocks.count, let first = blocks[place].keys,
            let second = blocks[place + 1].keys, first.count + second.count <= blockKeysMax / 2
        else { return }
        let joined = Block(
            lower: blocks[place].lower, count: first.count + second.count, keys: first + second,
            lastUse: max(blocks[place].lastUse, blocks[place + 1].lastUse))
        replace(place..<place + 2, by: [joined])
    }

    private mutating func evict() {
        let wanted = bytesMax / 4 * 3
        let order = blocks.indices.sorted { blocks[$0].lastUse < blocks[$1].lastUse }
        for place in order where bytes > wanted && blocks[place].count != 0 {
            if clock > 0, blocks[place].lastUse == clock, bytes <= bytesMax / 8 * 7 { return }
            bytes -= blocks[place].keys.take()?.reduce(0) { $0 + Self.size(of: $1) } ?? 0
        }
        if bytes > wanted { self = KeyIndex(bytesMax: bytesMax, blockKeysMax: blockKeysMax) }
    }

    private mutating func replace(_ places: Range<Int>, by new: [Block]) {
        for block in blocks[places] { bytes -= block.footprint }
        for block in new { bytes += block.footprint }
        blocks.replaceSubrange(places, with: new)
    }

    private static func size(of key: Bytes) -> Int { key.count + 72 }

    private func place(of key: Bytes) -> Int { blocks.firstPlace { $0.lower > key } - 1 }

    private func end(of place: Int) -> Bytes? { blocks.dropFirst(place + 1).first?.lower }

    private func places(of span: KeySpan) -> Range<Int> {
        guard !span.isEmpty else { return 0..<0 }
        let end = span.upper.map { upper in blocks.firstPlace { $0.lower >= upper } }
        return place(of: span.lower)..<(end ?? blocks.count)
    }
}

extension [Bytes] {
    /// The sorted keys within a range that is not empty.
    fileprivate subscript(span: KeySpan) -> ArraySlice<Bytes> {
        let end = span.upper.map { upper in firstPlace { $0 >= upper } } ?? count
        return self[firstPlace { $0 >= span.lower }..<end]
    }
}

extension Array {
    /// Searches the start of the last elements, for all of which `isLate` holds.
    func firstPlace(where isLate: (Element) -> Bool) -> Int {
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            if isLate(self[middle]) { high = middle } else { low = middle + 1 }
        }
        return low
    }
}
