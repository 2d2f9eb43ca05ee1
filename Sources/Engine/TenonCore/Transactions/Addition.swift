/// A step of a transaction that adds to a number. The value is decimal text.
package struct Addition: Hashable, Sendable {
    package var key: Bytes
    package var amount: Int64
    /// The lowest and the highest sum that the step may write.
    package var lowest: Int64
    package var highest: Int64
    /// The lifetime of the sum; nil if the sum does not expire.
    package var lifetime: TimeSpan?
    /// Whether the due time of the current value, if it has one, takes precedence over ``lifetime``.
    package var keepsLifetime = false
    /// Whether the step is an *adjustment*: it returns no sum, so transactions can share the key's
    /// lock unless the sum may expire (Rule S14). It needs ``LogicVersion/aging``.
    package var isShared = false

    /// Whether the sum may get a lifetime, which needs ``LogicVersion/aging``.
    package var mayExpire: Bool { lifetime != nil || keepsLifetime }

    package init(key: Bytes, amount: Int64, lowest: Int64 = .min, highest: Int64 = .max) {
        self.key = key
        self.amount = amount
        self.lowest = lowest
        self.highest = highest
    }

    package init(key: Bytes, amount: Int64, bounds: ClosedRange<Int64>) {
        self.init(key: key, amount: amount, lowest: bounds.lowerBound, highest: bounds.upperBound)
    }

    /// The same addition as an adjustment.
    package var shared: Addition {
        var adjustment = self
        adjustment.isShared = true
        return adjustment
    }

    /// The longest text of a number, in bytes: a sign and 19 digits.
    private static let textBytesMax = 20

    /// Returns the number that a value has as decimal text; nil if the value is no number.
    package static func number(in text: Bytes) -> Int64? {
        text.count <= textBytesMax ? text.text.flatMap { Int64($0) } : nil
    }

    /// Returns the new value. A key without a value counts as 0.
    ///
    /// - Returns: nil if the current value is no number, or if the sum is out of bounds.
    package func sum(with current: StoredValue?) -> Bytes? {
        guard let number = Addition.number(in: current?.bytes ?? "0") else { return nil }
        let (sum, overflow) = number.addingReportingOverflow(amount)
        return !overflow && sum >= lowest && sum <= highest ? Bytes(String(sum)) : nil
    }

    /// Layout: key · amount 8 · lowest sum 8 · highest sum 8. If the sum may expire, then follow:
    /// keeps 1 · (flag 1, lifetime 8).
    func encode(to writer: inout ByteWriter) {
        writer.lengthPrefixed(key)
        for number in [amount, lowest, highest] { writer.integer(number) }
        guard mayExpire else { return }
        writer.flag(keepsLifetime)
        writer.flag(lifetime != nil)
        if let lifetime { writer.uint64(UInt64(lifetime.wholeMilliseconds)) }
    }

    init(from reader: inout ByteReader, mayExpire: Bool) throws(DecodingError) {
        key = try reader.key()
        amount = try reader.integer(Int64.self)
        lowest = try reader.integer(Int64.self)
        highest = try reader.integer(Int64.self)
        guard mayExpire else { return }
        keepsLifetime = try reader.flag("keeps")
        lifetime = try reader.flag("lifetime") ? reader.lifetime() : nil
        guard self.mayExpire else { throw .malformed("an expiring addition without a lifetime") }
    }
}

extension Operation {
    /// Whether the operation is an addition that returns no sum.
    package var isAdjustment: Bool {
        if case .add(let addition) = self { addition.isShared } else { false }
    }
}
