package import TenonCore

/// A change of the ``KeyCustody``. Each order may be repeated.
package enum CustodyOrder: Hashable, Sendable {
    /// Sets or replaces the recovery key. It is guarded like ``KeyOrder/export``.
    case setRecipient(RecoveryRecipient)
    /// Records the place of a backup. The order needs the rights of an agent.
    case notePlace(BackupPlace)
    /// Records the source of a keyspace before its restore. The order needs the duty `operator`.
    case noteOrigin(keyspace: String, KeyspaceSource)
}

extension CustodyOrder: WireValue {
    /// Layout: kind 1 · associated values in the order of the case.
    package func encode(to writer: inout ByteWriter) {
        switch self {
        case .setRecipient(let recipient):
            writer.uint8(1)
            recipient.encode(to: &writer)
        case .notePlace(let place):
            writer.uint8(2)
            place.encode(to: &writer)
        case .noteOrigin(let keyspace, let source):
            writer.uint8(3)
            writer.lengthPrefixed(keyspace)
            source.encode(to: &writer)
        }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        switch try reader.uint8() {
        case 1: self = .setRecipient(try RecoveryRecipient(from: &reader))
        case 2: self = .notePlace(try BackupPlace(from: &reader))
        case 3: self = .noteOrigin(keyspace: try reader.name(), try KeyspaceSource(from: &reader))
        case let kind: throw .unknownKind(field: "custody order", value: UInt64(kind))
        }
    }
}
