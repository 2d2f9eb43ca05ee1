/// A list of range deletions that finds the deletions of a key.
///
/// Every 2, 4, 8, … consecutive deletions form a *group*, which knows the union of their ranges. A
/// search skips each group whose union lacks the key. The unions hold no keys, only places in the
/// list.
struct RangeIndex: Sendable {
    /// The keys from the start of the deletion `first` up to the end of the deletion `last`.
    private struct Stretch {
        let first: Int32
        var last: Int32
    }

    /// The `1 << height` deletions from the place `number << height` on.
    private typealias Group = (height: Int, number: Int)

    private(set) var deletions: [RangeDeletion] = []
    /// The sorted and disjoint stretches of each complete group, by height and number.
    private var unions: [[[Stretch]]] = []

    /// Larger groups would take too long to build on the event loop (Rule S9).
    private static let heightMax = 14

    /// Adds a deletion behind all others.
    mutating func append(_ deletion: RangeDeletion) {
        let place = Int32(deletions.count)
        deletions.append(deletion)
        for height in 0...min(deletions.count.trailingZeroBitCount, RangeIndex.heightMax) {
            let stretches =
                height == 0
                ? [Stretch(first: place, last: place)] : union(of: unions[height - 1].suffix(2))
            if height == unions.count { unions.append([]) }
            unions[height].append(stretches)
        }
    }

    /// Adds a deletion at `place`, and builds the groups from there on again.
    mutating func insert(_ deletion: RangeDeletion, at place: Int) {
        guard place < deletions.count else { return append(deletion) }
        let later = [deletion] + deletions[place...]
        deletions.removeSubrange(place...)
        for height in unions.indices { unions[height].removeSubrange((place >> height)...) }
        for deletion in later { append(deletion) }
    }

    /// The last deletion of `key` among `places`; nil if there is none.
    func last(covering key: [UInt8], among places: Range<Int>) -> RangeDeletion? {
        var rest = places
        while let group = RangeIndex.removeLastGroup(of: &rest) {
            if end(around: key, in: group) != nil { return descend(group, to: key, side: 1) }
        }
        return nil
    }

    /// The first deletion of `key` among `places`; nil if there is none.
    func first(covering key: [UInt8], among places: Range<Int>) -> RangeDeletion? {
        RangeIndex.groups(of: places).last { end(around: key, in: $0) != nil }
            .map { descend($0, to: key, side: 0) }
    }

    /// Whether the deletions at `places` together cover a half-open range.
    func covers(_ lower: [UInt8], _ upper: [UInt8], among places: Range<Int>) -> Bool {
        let groups = RangeIndex.groups(of: places)
        var key = lower
        while compareKeys(key, upper) < 0 {
            let ends = groups.compactMap { end(around: key, in: $0) }
            guard let farthest = ends.max(by: { compareKeys($0, $1) < 0 }) else { return false }
            key = farthest
        }
        return true
    }

    /// Divides `places` into as few groups as possible, the last group first.
    private static func groups(of places: Range<Int>) -> [Group] {
        Array(sequence(state: places, next: removeLastGroup))
    }

    private static func removeLastGroup(of places: inout Range<Int>) -> Group? {
        guard !places.isEmpty else { return nil }
        let fitting = Int.bitWidth - 1 - places.count.leadingZeroBitCount
        let height = min(places.upperBound.trailingZeroBitCount, fitting, heightMax)
        places = places.dropLast(1 << height)
        return (height, places.upperBound >> height)
    }

    /// Returns a deletion of `key` in `group`: the first for `side` 0, and the last for `side` 1.
    private func descend(_ group: Group, to key: [UInt8], side: Int) -> RangeDeletion {
        var number = group.number
        for height in (0..<group.height).reversed() {
            number = 2 * number + side
            if end(around: key, in: (height, number)) == nil { number ^= 1 }
        }
        return deletions[number]
    }

    /// The end of the group's stretch that contains `key`; nil if no stretch does.
    private func end(around key: [UInt8], in group: Group) -> [UInt8]? {
        let stretches = unions[group.height][group.number]
        var (low, high) = (0, stretches.count)
        while low < high {
            let middle = (low + high) / 2
            let isBefore = compareKeys(lower(stretches[middle]), key) <= 0
            if isBefore { low = middle + 1 } else { high = middle }
        }
        guard low > 0, compareKeys(key, upper(stretches[low - 1])) < 0 else { return nil }
        return upper(stretches[low - 1])
    }

    private func union(of halves: ArraySlice<[Stretch]>) -> [Stretch] {
        var union: [Stretch] = []
        for next in halves.joined().sorted(by: { compareKeys(lower($0), lower($1)) < 0 }) {
            guard let last = union.last, compareKeys(lower(next), upper(last)) <= 0 else {
                union.append(next)
                continue
            }
            if compareKeys(upper(next), upper(last)) > 0 { union[union.count - 1].last = next.last }
        }
        return union
    }

    private func lower(_ stretch: Stretch) -> [UInt8] { deletions[Int(stretch.first)].lower }
    private func upper(_ stretch: Stretch) -> [UInt8] { deletions[Int(stretch.last)].upper }
}
