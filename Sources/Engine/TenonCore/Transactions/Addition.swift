/// A step of a transaction that adds to a number. The value is decimal text.
package struct Addition: Hashable, Sendable {
    package var key: Bytes
    package var amount: Int64
    /// The lowest and the highest sum that the step may write.
    package var lowest: Int64
    package var highest: Int64
    /// The lifetime of the sum. With nil, the sum keeps the lifetime of the value from
    /// ``ClusterVersion/safeDefaults`` on. Below that version, it also needs ``keepsLifetime``.
    package var lifetime: TimeSpan?
    /// Whether the due time of the current value, if it has one, takes precedence over
    /// ``lifetime``.
    package var keepsLifetime = false
    /// Whether the step is an *adjustment*: it returns no sum, so transactions can share the key's
    /// lock unless the sum may expire (Rule S14).
    package var isShared = false

    /// Whether the step names a lifetime for the sum.
    package var mayExpire: Bool { lifetime != nil || keepsLifetime }

    /// Gives the step the meaning that it has from ``ClusterVersion/safeDefaults`` on. An
    /// adjustment stays unchanged, because it would no longer share its lock.
    package mutating func askToKeepLifetime() {
        if !isShared, lifetime == nil { keepsLifetime = true }
    }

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
    package static let textBytesMax = 20

    /// Returns the number that a value has as decimal text; nil if the value is no number.
    package static func number(in text: Bytes) -> Int64? {
        unsafe text.withUnsafeBytes { unsafe decimal($0) }
    }

    /// Does the same as ``number(in:)``: reads an optional sign, and at least one digit.
    package static func decimal(_ text: UnsafeRawBufferPointer) -> Int64? {
        guard text.count <= textBytesMax, let first = unsafe text.first else { return nil }
        let isNegative = first == UInt8(ascii: "-")
        let start = isNegative || first == UInt8(ascii: "+") ? 1 : 0
        guard start < text.count else { return nil }
        var magnitude: UInt64 = 0
        for place in start..<text.count {
            let digit = unsafe text[place] &- UInt8(ascii: "0")
            guard digit < 10, magnitude < UInt64.max / 10 else { return nil }
            magnitude = magnitude * 10 + UInt64(digit)
        }
        guard isNegative else { return Int64(exactly: magnitude) }
        return magnitude <= Int64.min.magnitude ? Int64(bitPattern: 0 &- magnitude) : nil
    }

    /// Returns a number as decimal text.
    package static func text(of number: Int64) -> Bytes {
        var count = number < 0 ? 2 : 1
        var rest = number.magnitude
        while rest >= 10 { (count, rest) = (count + 1, rest / 10) }
        var buffer = [UInt8](repeating: 0, count: count)
        return text(of: number, atEndOf: &buffer)
    }

    /// Returns a number as decimal text that shares `buffer`. Allocates no memory if the last text
    /// of this buffer is gone.
    package static func text(of number: Int64, reusing buffer: inout [UInt8]) -> Bytes {
        if buffer.count < textBytesMax { buffer = [UInt8](repeating: 0, count: textBytesMax) }
        return text(of: number, atEndOf: &buffer)
    }

    private static func text(of number: Int64, atEndOf buffer: inout [UInt8]) -> Bytes {
        var (start, rest) = (buffer.count, number.magnitude)
        repeat {
            start -= 1
            buffer[start] = UInt8(ascii: "0") + UInt8(rest % 10)
            rest /= 10
        } while rest > 0
        if number < 0 {
            start -= 1
            buffer[start] = UInt8(ascii: "-")
        }
        return Bytes(sharing: buffer, in: start..<buffer.count)
    }

    /// Returns the new value. A key without a value counts as 0.
    ///
    /// - Returns: nil if the current value is no number, or if the sum is out of bounds.
    package func sum(with current: StoredValue?) -> Bytes? {
        guard let number = current.map({ Addition.number(in: $0.bytes) }) ?? .some(0) else {
            return nil
        }
        let (sum, overflow) = number.addingReportingOverflow(amount)
        return !overflow && sum >= lowest && sum <= highest ? Addition.text(of: sum) : nil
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

    package init(from reader: inout ByteReader, mayExpire: Bool) throws(DecodingError) {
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

extension Transaction {
    /// Changes each addition of both lists.
    package mutating func changeAdditions(_ change: (inout Addition) -> Void) {
        func changed(_ step: Operation) -> Operation {
            guard case .add(var addition) = step else { return step }
            change(&addition)
            return .add(addition)
        }
        then = then.map(changed)
        `else` = `else`.map(changed)
    }
}
