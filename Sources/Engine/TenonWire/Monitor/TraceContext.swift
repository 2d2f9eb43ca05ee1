package import TenonCore

/// The place of a request in a distributed trace.
///
/// Source: W3C Trace Context, section 3.2.
package struct TraceContext: Hashable, Sendable {
    package var traceHigh: UInt64 = 0
    package var traceLow: UInt64 = 0
    /// The caller's span, which is the parent of the node's work.
    package var span: UInt64 = 0
    /// The trace flags. Bit 0 means that the caller records the trace.
    package var flags: UInt32 = 0

    /// The context of a request outside of any trace.
    package static let none = TraceContext()
    /// The context that marks the requests of a restore (Rule D2). No header `traceparent` can
    /// express it, because that has only eight flags.
    package static let restore = TraceContext(flags: 1 << 31)

    /// The context of a dry run: the node makes all checks, and changes nothing.
    package static let dryRun = TraceContext(flags: 1 << 29)

    /// Whether the request belongs to a restore, or to the follower of a standby.
    package var isRestore: Bool { flags & Self.restore.flags != 0 }

    /// Whether the request is part of a trace.
    package var exists: Bool { traceHigh | traceLow != 0 }

    /// The context as the value of a header `traceparent`.
    package var text: String {
        "00-\(hexadecimal(traceHigh, digits: 16))\(hexadecimal(traceLow, digits: 16))-"
            + "\(hexadecimal(span, digits: 16))-\(hexadecimal(UInt64(flags & 0xFF), digits: 2))"
    }
}

extension TraceContext: WireValue {
    /// Reads the value of a header `traceparent`; nil if the value is invalid.
    package init?(traceparent text: String) {
        let parts = text.split(separator: "-")
        guard parts.map(\.utf8.count) == [2, 32, 16, 2], parts[0] == "00",
            parts.joined().allSatisfy(\.isHexDigit),
            let high = UInt64(parts[1].prefix(16), radix: 16),
            let low = UInt64(parts[1].suffix(16), radix: 16), high | low != 0,
            let span = UInt64(parts[2], radix: 16), let flags = UInt8(parts[3], radix: 16)
        else { return nil }
        self.init(traceHigh: high, traceLow: low, span: span, flags: UInt32(flags))
    }

    /// Layout: trace 16 · span 8 · flags 4.
    package func encode(to writer: inout ByteWriter) {
        writer.uint64(traceHigh)
        writer.uint64(traceLow)
        writer.uint64(span)
        writer.uint32(flags)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        traceHigh = try reader.uint64()
        traceLow = try reader.uint64()
        span = try reader.uint64()
        flags = try reader.uint32()
    }
}
