package import TenonCore

/// A problem that a node reports in its status. Programs decide by the ``kind``, never by the text.
package struct NodeWarning: Hashable, Sendable {
    /// The subject of a warning. New cases must be added at the end.
    package enum Kind: UInt8, CaseIterable, Sendable {
        /// The node's release states no kind, or a kind that this program does not know.
        case unknown
        case predictedFailure, diskFull, diskStalled, memory, quota, transaction, acknowledgement
        case masterKey, backupKey, plainBackups, certificate, coreDumps
        case duties, lockout, assumedHold, auditLog, volatileDisk
    }

    package var kind: Kind
    /// The problem with its remedy.
    package var text: String
    /// The keyspace of a ``Kind/quota``; otherwise nil.
    package var keyspace: KeyspaceID?

    package init(_ kind: Kind, _ text: String, keyspace: KeyspaceID? = nil) {
        (self.kind, self.text, self.keyspace) = (kind, text, keyspace)
    }

    /// Layout: kind 1 · (flag 1, keyspace 4). The text has its own place in a status.
    func encodeSubject(to writer: inout ByteWriter) {
        writer.uint8(kind.rawValue)
        writer.flag(keyspace != nil)
        if let keyspace { writer.identifier(keyspace) }
    }

    mutating func readSubject(from reader: inout ByteReader) throws(DecodingError) {
        kind = Kind(rawValue: try reader.uint8()) ?? .unknown
        if try reader.flag("keyspace") { keyspace = try reader.identifier(KeyspaceID.self) }
    }
}

extension NodeStatus {
    /// The texts of the ``problems``.
    package var warnings: [String] { problems.map(\.text) }

    /// Adds a warning, unless `text` is nil.
    package mutating func warn(_ kind: NodeWarning.Kind, _ text: String?) {
        if let text { problems.append(NodeWarning(kind, text)) }
    }
}
