package import TenonCore

/// The newest value of a key, and the time until the value is due (Rule S12).
package struct LifetimeAnswer: Hashable, Sendable, WireValue {
    /// Nil if the key has no value.
    package var value: StoredValue?
    /// Nil if the value does not expire; 0 if the value is due.
    package var remainingMilliseconds: UInt64?
    package var point: ReadPoint

    package init(_ value: StoredValue?, remainingMilliseconds: UInt64?, at point: ReadPoint) {
        self.value = value
        self.remainingMilliseconds = remainingMilliseconds
        self.point = point
    }

    /// Layout: read point · (found 1, value) · (flag 1, milliseconds 8).
    package func encode(to writer: inout ByteWriter) {
        point.encode(to: &writer)
        value.encode(to: &writer)
        writer.flag(remainingMilliseconds != nil)
        if let remainingMilliseconds { writer.uint64(remainingMilliseconds) }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        point = try ReadPoint(from: &reader)
        value = try StoredValue?.decode(from: &reader)
        remainingMilliseconds = try reader.flag("lifetime") ? reader.uint64() : nil
        guard remainingMilliseconds ?? 0 < Limits.numberBound else { throw .malformed("lifetime") }
    }
}
