package import TenonCore
package import TenonWire

/// A message between nodes about the keys of backups. Any message can be lost.
package enum BackupKeyMessage: Sendable, WireValue {
    case have(digest: UInt64)
    case keys([KeyRecord])

    /// Layout: has keys 1 · digest 8, or keys.
    package func encode(to writer: inout ByteWriter) {
        switch self {
        case .have(let digest):
            writer.flag(false)
            writer.uint64(digest)
        case .keys(let records):
            writer.flag(true)
            writer.list(records)
        }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        self =
            try reader.flag("keys")
            ? .keys(reader.list("keys", atMost: KeyRecord.listMax))
            : .have(digest: reader.uint64())
    }
}
