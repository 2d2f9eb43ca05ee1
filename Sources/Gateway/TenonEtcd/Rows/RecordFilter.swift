import TenonCore

/// A Bloom filter of the keys that have a record. With it, the put of a new key needs no read.
///
/// It learns the stored keys page by page, and must be told each committed one.
struct RecordFilter {
    private var words: [UInt64]
    private var setBits: Int = 0
    /// The key from which stored records are unknown; nil if all are known.
    private(set) var unknownFrom: Bytes? = RowKey.record.prefix

    init(bytes: Int) { words = [UInt64](repeating: 0, count: max(1, bytes / 8)) }

    /// Whether `key` is that of a record which surely does not exist.
    func excludes(_ key: Bytes) -> Bool {
        guard RowKey.record.matches(key), unknownFrom.map({ key < $0 }) ?? true else {
            return false
        }
        let (index, bits) = place(of: key)
        return words[index] & bits != bits
    }

    mutating func insert(_ key: Bytes) {
        guard RowKey.record.matches(key) else { return }
        let (index, bits) = place(of: key)
        setBits += (bits & ~words[index]).nonzeroBitCount
        words[index] |= bits
    }

    /// Takes the page that begins at ``unknownFrom``.
    mutating func learn(_ page: RowPage) {
        for row in page.rows { insert(row.key) }
        unknownFrom = page.next.flatMap { $0 < RowKey.record.end ? $0 : nil }
    }

    /// Begins again if half of the bits are set, because deleted keys keep theirs.
    mutating func clearIfCrowded() {
        if unknownFrom == nil, setBits > 32 * words.count { self = .init(bytes: 8 * words.count) }
    }

    private func place(of key: Bytes) -> (index: Int, bits: UInt64) {
        let (hash, one) = (UInt64(truncatingIfNeeded: key.hashValue), UInt64(1))
        let bits: UInt64 = one &<< hash | one &<< (hash >> 6) | one &<< (hash >> 12)
        return (Int(hash >> 18) % words.count, bits)
    }
}
