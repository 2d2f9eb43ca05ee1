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
    /// A version that the tablet must reach before it answers (Rule S8); nil for none.
    package var reaching: Timestamp?
    /// The greatest age of a replica that may accept the request.
    package var staleness = Staleness.within(milliseconds: 5_000)

    package init(from: Bytes, to: Bytes?, after: Timestamp?) {
        self.from = from
        self.to = to
        self.after = after
    }

    /// Layout: from · (flag 1, to) · (flag 1, after 8) · waits 1 · (flag 1, reaching 8) · staleness.
    func encode(to writer: inout ByteWriter) {
        writer.lengthPrefixed(from)
        writer.optional(to)
        writer.optional(after)
        writer.flag(mayWait)
        writer.optional(reaching)
        staleness.encode(to: &writer)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        from = try reader.key()
        to = try reader.flag("to") ? reader.rangeBound() : nil
        after = try reader.optionalTimestamp()
        mayWait = try reader.flag("waits")
        reaching = try reader.optionalTimestamp()
        staleness = try Staleness(from: &reader)
    }
}
