internal import TenonCore
internal import TenonStore

/// The lifetime of one value, on its way from the source of a merge to the receiver (Rule M8).
struct CopiedLifetime: Hashable, Sendable {
    /// The encoded size without the bytes of the key.
    static let fieldBytes = 28
    /// The largest number in a page. The receiver numbers its rows with 16 bits.
    static let countMax = 1 << 16

    var key: Bytes
    /// The version of the value.
    var version: Timestamp
    var due: Timestamp
    /// The version at which the source has deleted the row; `newest` if the row still exists.
    var endedAt = Timestamp.newest

    var byteCount: Int { CopiedLifetime.fieldBytes + key.count }

    /// Returns the key of the row that only the history has, for a value that is gone:
    ///
    ///     4 · due 8 · 0xFF · ended at 8 · digest of key and version 8
    ///
    /// Each merge chooses the same key, so repeated merges add no row.
    func pastRow(endingAt end: Timestamp) -> StoreKey {
        var (digest, writer) = (Digest(), ByteWriter(capacity: 26))
        digest.combine(key)
        digest.combine(version.rawValue)
        writer.uint8(StateMachine.expiryTag)
        writer.uint64(due.rawValue.byteSwapped)
        writer.uint8(.max)
        writer.uint64(end.rawValue.byteSwapped)
        writer.uint64(digest.value)
        return .system(Bytes(writer.take()))
    }
}

extension CopiedLifetime {
    init(_ expiry: Expiry) {
        self.init(key: expiry.key.compacted(), version: expiry.version, due: expiry.due)
    }

    /// Layout: key · version 8 · due 8 · ended at 8.
    func encode(to writer: inout ByteWriter) {
        writer.lengthPrefixed(key)
        for time in [version, due, endedAt] { writer.identifier(time) }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        self.init(
            key: try reader.key(), version: try reader.identifier(Timestamp.self),
            due: try reader.identifier(Timestamp.self),
            endedAt: try reader.identifier(Timestamp.self))
        guard version > .zero, version < endedAt else {
            throw .malformed("a lifetime from \(version) to \(endedAt)")
        }
    }
}
