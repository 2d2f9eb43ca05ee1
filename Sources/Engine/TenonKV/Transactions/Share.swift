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
    /// The number in the store, if the share begins a pool and the value is a number.
    var stored: Int64?

    /// Returns the share of a single addition.
    static func of(_ addition: Addition) -> Share {
        let amount = Int128(addition.amount)
        return Share(
            key: addition.key, amount: amount,
            lowest: max(Int128(Int64.min), Int128(addition.lowest) - amount),
            highest: min(Int128(Int64.max), Int128(addition.highest) - amount))
    }

    /// Leaves one share for each key, in the order of the keys.
    static func join(_ shares: inout [Share]) {
        guard shares.count > 1 else { return }
        // The sort is stable, so the additions to a key keep their order.
        shares.sort { $0.key < $1.key }
        var last = 0
        for place in 1..<shares.count {
            let next = shares[place]
            if shares[last].key == next.key {
                shares[last].append(next)
            } else {
                last += 1
                shares[last] = next
            }
        }
        shares.removeLast(shares.count - last - 1)
    }

    private mutating func append(_ next: Share) {
        lowest = max(lowest, next.lowest - amount)
        highest = min(highest, next.highest - amount)
        amount += next.amount
    }

    /// Returns whether the additions succeed on `number`. Otherwise, the share then adds nothing,
    /// and keeps the number on the side on which they fail.
    ///
    /// - Parameter number: nil for a value that is no number.
    mutating func decide(on number: Int128?) -> Bool {
        switch number {
        case nil: self = Share(key: key)
        case let number? where number < lowest: self = Share(key: key, highest: lowest - 1)
        case let number? where number > highest: self = Share(key: key, lowest: highest + 1)
        default: return true
        }
        return false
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
