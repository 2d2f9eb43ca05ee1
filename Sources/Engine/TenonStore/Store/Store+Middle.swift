package import TenonCore

/// A key that divides a range into two parts with about the same number of bytes.
package struct MiddleKey: Hashable, Sendable {
    /// A user key inside the range, above the start of the range.
    package var key: Bytes
    /// Bytes on disk of the keys below `key`.
    package var bytesBelow: Int
    /// Bytes on disk of the other keys, from `key` on.
    package var bytesFrom: Int
}

/// Estimates of the size of a key range. They use only the outlines of the tables, which are in
/// memory, so they never read from the disk (Rule S9).
///
/// The estimates count compressed data blocks, including old versions and data that a compaction
/// will drop. They do not count the memtables. A block that crosses the end of a range counts for
/// the range that contains its last key. In a paged table, a whole section stands for a block.
extension Store {
    /// Returns the bytes on disk of the user keys from `lower` up to `upper`. If `upper` is nil,
    /// the range has no end.
    ///
    /// - Complexity: O(tables · log blocks).
    package func bytesOnDisk(from lower: Bytes, upTo upper: Bytes?) -> Int {
        bytesOnDisk(in: StoreRange(from: .user(lower), to: upper.map { .user($0) }))
    }

    /// Returns the bytes on disk of a range in either key space.
    package func bytesOnDisk(in range: StoreRange) -> Int {
        let (first, end) = range.prefixedBounds
        return levels.tables.joined().reduce(0) { $0 + $1.bytes(from: first, upTo: end) }
    }

    /// Returns a key that divides the range into two parts of about the same size. Returns nil if
    /// there is no such key, for example because all bytes are versions of a single key.
    ///
    /// Each step takes the middle block of every table, and computes the weighted median of these
    /// blocks' last keys. At least a quarter of the bytes lies on each side of the median. The
    /// search ends when the sizes of both parts differ by at most an eighth of the total.
    ///
    /// - Complexity: O(tables · (log tables + log blocks)) for each of ``middleStepsMax`` steps.
    package func middleKey(from lower: Bytes, upTo upper: Bytes?) -> MiddleKey? {
        let tables = Array(levels.tables.joined())
        let (first, end) = Store.bounds(lower, upper)
        let total = tables.reduce(0) { $0 + $1.bytes(from: first, upTo: end) }
        var (low, high) = (first, end)
        var best: MiddleKey?
        for _ in 0..<Store.middleStepsMax {
            guard let pivot = Store.medianOfMiddles(tables, low, high) else { break }
            let below = tables.reduce(0) { $0 + $1.bytes(from: first, upTo: pivot) }
            let found = MiddleKey(
                key: StoreKey(prefixed: pivot).bytes, bytesBelow: below, bytesFrom: total - below)
            if best.map({ found.imbalance < $0.imbalance }) ?? true { best = found }
            if found.imbalance <= total / 8 { break }
            if below * 2 < total { low = pivot } else { high = pivot }
        }
        return best.map { shortened($0, tables, first, total) }
    }

    /// Returns the shortest prefix of the middle key that divides the range about as well. Short
    /// keys save memory, because every node and client stores the borders of all tablets.
    private func shortened(
        _ middle: MiddleKey, _ tables: [Table], _ first: [UInt8], _ total: Int
    ) -> MiddleKey {
        var length = Store.borderBytesMin
        while length < middle.key.count {
            let key = middle.key[0..<length]
            let pivot = StoreKey.user(key).prefixed
            let below = tables.reduce(0) { $0 + $1.bytes(from: first, upTo: pivot) }
            let shorter = MiddleKey(key: key, bytesBelow: below, bytesFrom: total - below)
            let isInside = compareKeys(pivot, first) > 0
            if isInside, shorter.imbalance <= max(middle.imbalance, total / 8) { return shorter }
            length *= 2
        }
        return middle
    }

    /// Keys up to this length in bytes are not shortened.
    private static let borderBytesMin = 16

    /// Maximum number of steps. Each step usually halves the range, so 16 steps reduce 1 GiB to a
    /// single block. Most searches need two steps.
    private static let middleStepsMax = 16

    /// Returns the prefixed keys at the ends of a range of user keys.
    private static func bounds(_ lower: Bytes, _ upper: Bytes?) -> ([UInt8], [UInt8]) {
        (
            StoreKey.user(lower).prefixed,
            upper.map { StoreKey.user($0).prefixed } ?? [KeySpaceTag.user.rawValue + 1]
        )
    }

    /// Returns the weighted median of the tables' middle keys; nil if no table has a block that
    /// ends inside the range. The weight of a table is its number of bytes in the range.
    private static func medianOfMiddles(
        _ tables: [Table], _ low: [UInt8], _ high: [UInt8]
    ) -> [UInt8]? {
        var middles = tables.compactMap { $0.middle(between: low, and: high) }
        middles.sort { compareKeys($0.key, $1.key) < 0 }
        let half = middles.reduce(0) { $0 + $1.bytes } / 2
        var sum = 0
        for middle in middles {
            sum += middle.bytes
            if sum >= half { return middle.key }
        }
        return nil
    }
}

extension MiddleKey {
    /// The difference between the sizes of both parts, in bytes.
    fileprivate var imbalance: Int { abs(bytesBelow - bytesFrom) }
}

extension Table {
    /// Size of the blocks with the entries of a half-open range of prefixed keys.
    ///
    /// - Complexity: O(log blocks).
    fileprivate func bytes(from lower: [UInt8], upTo upper: [UInt8]) -> Int {
        max(0, bytes(before: upper) - bytes(before: lower))
    }

    /// Size of the blocks that end before the first entry of `key`. The blocks begin at the start
    /// of the file and have no gaps, so this size is an offset.
    private func bytes(before key: [UInt8]) -> Int {
        index.outline.offset(of: index.outline.firstBlock(atOrAfter: key, .newest))
    }

    /// Returns the last key of the middle block in a range, and the size of all blocks in the
    /// range. A block is in the range if its last key lies strictly between both prefixed keys.
    /// Returns nil if there is no such block.
    fileprivate func middle(
        between low: [UInt8], and high: [UInt8]
    ) -> (key: [UInt8], bytes: Int)? {
        let index = index.outline
        // The version `.zero` comes after all other versions of the key.
        let first = index.firstBlock(atOrAfter: low, .zero)
        let end = index.firstBlock(atOrAfter: high, .newest)
        var lowest = first
        while lowest < end, compareKeys(index.lastKey(of: lowest), low) <= 0 { lowest += 1 }
        guard lowest < end else { return nil }
        let middle = lowest + (end - lowest) / 2
        return (index.lastKey(of: middle), index.bytes(of: lowest..<end))
    }
}
