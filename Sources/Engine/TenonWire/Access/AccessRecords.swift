package import TenonCore

/// A role that a principal has.
package struct Grant: Hashable, Sendable, WireValue {
    package var principal: String
    package var role: String
    /// The first moment at which the principal no longer has the role.
    package var until: WallTime

    package init(principal: String, role: String, until: WallTime) {
        self.principal = principal
        self.role = role
        self.until = until
    }

    /// Layout: principal · role · until 8.
    package func encode(to writer: inout ByteWriter) {
        writer.lengthPrefixed(principal)
        writer.lengthPrefixed(role)
        writer.time(until)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        principal = try reader.name()
        role = try reader.name()
        until = try reader.time()
    }
}

/// A secret with which a gateway acts as a principal. The cluster stores only its digest.
package struct ServiceToken: Hashable, Sendable, WireValue {
    /// The SHA-256 of the secret.
    package var digest: Bytes
    package var principal: String
    /// The first moment at which the token is refused.
    package var until: WallTime

    package init(digest: Bytes, principal: String, until: WallTime) {
        self.digest = digest
        self.principal = principal
        self.until = until
    }

    /// Layout: digest · principal · until 8.
    package func encode(to writer: inout ByteWriter) {
        writer.lengthPrefixed(digest)
        writer.lengthPrefixed(principal)
        writer.time(until)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        digest = try reader.lengthPrefixedBytes("digest", atMost: AccessRules.digestBytes)
            .compacted()
        principal = try reader.name()
        until = try reader.time()
    }
}

/// A node number that is reserved for a node that will join.
///
/// A record without a name is an operator's consent to a successor of the member with this number.
/// It lets nobody join, ends like an invitation, and older clients can read it.
package struct Invitation: Hashable, Sendable, WireValue {
    package var node: NodeID
    package var name: String
    /// The first moment at which the node can no longer join.
    package var until: WallTime

    package init(node: NodeID, name: String, until: WallTime) {
        self.node = node
        self.name = name
        self.until = until
    }

    /// Creates an operator's consent to a successor of `member`.
    package init(consentFor member: NodeID, until: WallTime) {
        self.init(node: member, name: "", until: until)
    }

    /// Whether this record is an operator's consent to a successor of `member`.
    package func isConsent(for member: NodeID) -> Bool { name.isEmpty && node == member }

    /// Layout: node 4 · name · until 8.
    package func encode(to writer: inout ByteWriter) {
        writer.identifier(node)
        writer.lengthPrefixed(name)
        writer.time(until)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        node = try reader.identifier(NodeID.self)
        name = try reader.name()
        until = try reader.time()
    }
}

/// The requests for data that a keyspace records in the audit log. Denials are always recorded.
package enum AuditMode: UInt8, CaseIterable, Sendable {
    case off
    case writes
    /// Writes and reads.
    case all
    /// Writes and reads. Each answer waits until its event is in the audit log.
    case strict
}

/// The audit mode of a keyspace.
package struct AuditSetting: Hashable, Sendable, WireValue {
    package var keyspace: KeyspaceID
    package var mode: AuditMode

    package init(keyspace: KeyspaceID, mode: AuditMode) {
        self.keyspace = keyspace
        self.mode = mode
    }

    /// Layout: keyspace 4 · mode 1.
    package func encode(to writer: inout ByteWriter) {
        writer.identifier(keyspace)
        writer.uint8(mode.rawValue)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        keyspace = try reader.identifier(KeyspaceID.self)
        mode = try reader.choice("mode")
    }
}
