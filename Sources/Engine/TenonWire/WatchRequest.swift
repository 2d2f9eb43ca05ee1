package import TenonCore

/// A request for the next changes of a key range within one tablet (Rule S11).
///
/// A watch is a series of these requests. A replica keeps no state between them, so any replica
/// can answer the next request.
package struct WatchRequest: Hashable, Sendable {
    /// The longest time for which a replica waits for a change. It then answers with its progress.
    package static let waitMax = TimeSpan.seconds(5)

    package var from: Bytes
    /// The exclusive end of the range; nil for the end of all keys.
    package var to: Bytes?
    /// The version up to which the client has all changes; nil for the history floor.
    package var after: Timestamp?
    /// Whether the replica waits if it has no change to report.
    package var mayWait = true
    /// Whether the answer names the tablets that share its transactions (Rule D5).
    package var asksForPartners = false
    /// A version that the tablet must reach before it answers (Rule S8); nil for none.
    package var reaching: Timestamp?
    /// The greatest age of a replica that may accept the request.
    package var staleness = Staleness.within(milliseconds: 5_000)

    package init(from: Bytes, to: Bytes?, after: Timestamp?) {
        self.from = from
        self.to = to
        self.after = after
    }

    /// Layout: from · (flag 1, to) · (flag 1, after 8) · flags 1 · (flag 1, reaching 8) ·
    /// staleness. The flag 1 allows a wait, and the flag 2 asks for the partners.
    func encode(to writer: inout ByteWriter) {
        writer.lengthPrefixed(from)
        writer.optional(to)
        writer.optional(after)
        writer.uint8((mayWait ? 1 : 0) | (asksForPartners ? 2 : 0))
        writer.optional(reaching)
        staleness.encode(to: &writer)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        from = try reader.key()
        to = try reader.flag("to") ? reader.rangeBound() : nil
        after = try reader.optionalTimestamp()
        let flags = try reader.uint8()
        guard flags < 4 else { throw .unknownKind(field: "watch flags", value: UInt64(flags)) }
        mayWait = flags & 1 != 0
        asksForPartners = flags & 2 != 0
        reaching = try reader.optionalTimestamp()
        staleness = try Staleness(from: &reader)
    }
}
