internal import TenonCore

/// The part of a transaction in the shared lock of a number (Rule S14).
///
/// The transaction has the same outcome for every number from ``lowest`` to ``highest``. So other
/// transactions may change the number within this range.
struct Share: Hashable, Sendable {
    var key: Bytes
    /// The sum of the transaction's additions to the key.
    private(set) var amount: Int128 = 0
    /// The bounds for the number before the transaction.
    private(set) var lowest = Int128(Int64.min)
    private(set) var highest = Int128(Int64.max)

    /// Returns one share for each key of `additions`, in the order of the keys.
    static func all(of additions: consuming [Addition]) -> [Share] {
        // The sort is stable, so the additions to a key keep their order.
        if additions.count > 1 { additions.sort { $0.key < $1.key } }
        var shares: [Share] = []
        for addition in additions {
            if shares.last?.key != addition.key { shares.append(Share(key: addition.key)) }
            shares[shares.count - 1].append(addition)
        }
        return shares
    }

    private mutating func append(_ addition: Addition) {
        amount += Int128(addition.amount)
        lowest = max(lowest, Int128(addition.lowest) - amount)
        highest = min(highest, Int128(addition.highest) - amount)
    }

    /// Returns nil if the additions succeed on `number`. Otherwise, returns a share that adds
    /// nothing, and keeps the number on the side on which they fail.
    ///
    /// - Parameter number: nil for a value that is no number.
    func failure(on number: Int128?) -> Share? {
        guard let number else { return Share(key: key) }
        if number < lowest { return Share(key: key, highest: lowest - 1) }
        return number > highest ? Share(key: key, lowest: highest + 1) : nil
    }

    /// Layout: key · amount 16 · lowest 16 · highest 16.
    func encode(to writer: inout ByteWriter) {
        writer.lengthPrefixed(key)
        for number in [amount, lowest, highest] { writer.amount(number) }
    }

    static func read(from reader: inout ByteReader) throws(DecodingError) -> Share {
        Share(
            key: try reader.key().compacted(), amount: try reader.amount(),
            lowest: try reader.amount(), highest: try reader.amount())
    }
}

extension ByteWriter {
    /// Layout: low half 8 · high half 8.
    mutating func amount(_ number: Int128) {
        uint64(UInt64(truncatingIfNeeded: number))
        integer(Int64(number >> 64))
    }
}

extension ByteReader {
    /// Reads a number that is small enough for sums without an overflow.
    mutating func amount() throws(DecodingError) -> Int128 {
        let (low, high) = (try uint64(), try integer(Int64.self))
        guard high.magnitude < 1 << 16 else { throw .malformed("an amount of over 80 bits") }
        return Int128(high) << 64 | Int128(low)
    }
}
