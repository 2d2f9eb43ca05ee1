package import TenonCore

/// A change of the ``EncryptionPlan``, which needs the duty `security`.
package enum KeyOrder: Hashable, Sendable {
    /// Turns encryption on. With another cipher than before, the order also rotates all keys.
    case enable(Cipher)
    /// Replaces the keys of a keyspace; nil replaces all keys.
    case rotate(keyspace: String?)
    /// Lets each node protect its keys with the present master key.
    case rewrap
    /// Allows the sender a ``KeyRequest/export``, and records this.
    case export
    /// Drops a keyspace and destroys its keys. Because of the number, a repeated order never hits
    /// a new keyspace of the same name.
    case destroy(keyspace: String, KeyspaceID)
    /// Allows the sender each later ``KeyRequest/forBackup``, and records this once. The order needs
    /// the rights of that request instead of a duty.
    case enrolAgent
    /// Changes the ``KeyCustody``.
    case custody(CustodyOrder)
}

extension KeyOrder: WireValue {
    /// Layout: kind 1 · associated values in the order of the case.
    package func encode(to writer: inout ByteWriter) {
        switch self {
        case .enable(let cipher):
            writer.uint8(1)
            writer.uint8(cipher.rawValue)
        case .rotate(let keyspace):
            writer.uint8(2)
            writer.optional(keyspace.map { Bytes($0) })
        case .rewrap: writer.uint8(3)
        case .export: writer.uint8(4)
        case .destroy(let name, let keyspace):
            writer.uint8(5)
            writer.lengthPrefixed(name)
            writer.identifier(keyspace)
        case .enrolAgent: writer.uint8(6)
        case .custody(let order):
            writer.uint8(10)
            order.encode(to: &writer)
        }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        let kind = try reader.uint8()
        switch kind {
        case 1: self = .enable(try reader.choice("cipher"))
        case 2: self = .rotate(keyspace: try reader.flag("keyspace") ? reader.name() : nil)
        case 3: self = .rewrap
        case 4: self = .export
        case 5:
            self = .destroy(keyspace: try reader.name(), try reader.identifier(KeyspaceID.self))
        case 6: self = .enrolAgent
        case 10: self = .custody(try CustodyOrder(from: &reader))
        default: throw .unknownKind(field: "key order", value: UInt64(kind))
        }
    }
}

/// A request for the keys of backups. The directory's leader answers with a list of ``KeyRecord``.
package enum KeyRequest: UInt8, Hashable, Sendable {
    /// All keys without their material, including destroyed keys.
    case list = 1
    /// The keys for a custodian, directly after its ``KeyOrder/export``.
    case export = 2
    /// The keys for the agent of a backup, after its ``KeyOrder/enrolAgent``.
    case forBackup = 3
    /// As ``export``, but the keys do not count as exported yet.
    case beginExport = 10
    /// Marks the keys of the sender's ``beginExport`` as exported, because their file is durable.
    case confirmExport = 11
}
