package import TenonCore

/// Everything that decides about access to a cluster. Tablet 1 stores this value as one record, and
/// every node keeps a copy on disk.
///
///     certificate ─▶ principal ─ Grant ─▶ AccessRole ─▶ AccessRule: keyspace, prefix, verbs
///     token ───────────┘                      └───────▶ Duty: operator, security, auditor, …
package struct AccessRules: Hashable, Sendable {
    /// Rises with each change; 0 for the rules of a new cluster.
    package var version = Timestamp.zero
    /// The version of the last change that took a right away. Every tablet must stop serving by
    /// older rules (Rule P1).
    package var floor = Timestamp.zero
    /// The newest keyspace that these rules know. A node serves a newer keyspace only when it has
    /// newer rules, so a new tablet needs no floor (Rule P1).
    package var lastKeyspace = KeyspaceID.default
    /// The roles besides ``AccessRole/builtIn``.
    package var roles: [AccessRole] = []
    package var grants: [Grant] = []
    package var tokens: [ServiceToken] = []
    /// At most one revocation for each name.
    package var revocations: [Revocation] = []
    package var invitations: [Invitation] = []
    /// The keyspaces whose mode is not ``AuditMode/off``.
    package var audited: [AuditSetting] = []
    /// The number of the first audit record that must stay. Earlier records may be deleted.
    package var auditStart: UInt64 = 1
    /// The key of the HMAC that hides keys in the audit log; empty until the audit log exists.
    package var auditSecret = Secret.empty
    /// Clients get the safeguards with the directory, because older clients could not read them here.
    package var safeguards = Safeguards()
    /// The cluster's part in a pair. Clients get it with the directory, too.
    package var pairing: Pairing?

    /// The largest size of the encoded rules, in bytes. Nodes send the rules in one message.
    package static let bytesMax = 256 << 10
    /// The size of a SHA-256 digest, and of a secret, in bytes.
    package static let digestBytes = 32
    /// The principal that has all built-in roles in a new cluster.
    package static let firstPrincipal = "admin"

    /// The rules of a new cluster.
    package static let founding = AccessRules(
        grants: AccessRole.builtIn.map {
            Grant(principal: firstPrincipal, role: $0.name, until: .never)
        })

    /// Returns a built-in role or a role of this cluster.
    package func role(named name: String) -> AccessRole? {
        AccessRole.builtIn.first { $0.name == name } ?? roles.first { $0.name == name }
    }

    /// Returns the revocation that covers a certificate; nil if the certificate is not revoked.
    package func revocation(of credential: Credential) -> Revocation? {
        revocations.first { $0.covers(credential) }
    }

    /// - Complexity: O(audited keyspaces).
    package func auditMode(of keyspace: KeyspaceID) -> AuditMode {
        audited.mode(of: keyspace)
    }

    /// The principals that combine a duty with another role, sorted by name. An auditor may also
    /// have roles that do not write, as a supervisor does.
    package var principalsWithMixedDuties: [String] {
        // The role `monitor` adds no right to another duty, and endangers no data.
        let grants = grants.filter { $0.role != Duty.monitor.rawValue }
        let withDuty = grants.filter { Duty(rawValue: $0.role) != nil }
        let mixed = withDuty.filter { duty in
            grants.contains { other in
                guard other.principal == duty.principal, other.role != duty.role else {
                    return false
                }
                return duty.role != Duty.auditor.rawValue
                    || role(named: other.role)?.rules.contains { $0.permits(.write) } == true
            }
        }
        return Set(mixed.map(\.principal)).sorted()
    }
}

extension AccessRules: WireValue {
    /// The bound for each list. ``bytesMax`` is reached earlier.
    private static let itemsMax = 64 << 10
    /// The bit of the encoded version that announces safeguards.
    private static let safeguardsBit: UInt64 = 1 << 63
    /// The same for their later part.
    private static let laterPartBit: UInt64 = 1 << 62
    /// The bit of the encoded floor that announces a pairing.
    private static let pairingBit: UInt64 = 1 << 63

    /// Layout:
    ///
    ///     version 8 · floor 8 · last keyspace 4 · roles · grants · tokens · revocations ·
    ///     invitations · audited keyspaces · audit start 8 · audit secret · pairing, if any ·
    ///     safeguards, if any
    package func encode(to writer: inout ByteWriter) {
        let laterBit = safeguards.hasLaterPart ? Self.laterPartBit : 0
        writer.uint64(version.rawValue | laterBit | (safeguards.isEmpty ? 0 : Self.safeguardsBit))
        writer.uint64(floor.rawValue | (pairing == nil ? 0 : Self.pairingBit))
        writer.identifier(lastKeyspace)
        writer.list(roles)
        writer.list(grants)
        writer.list(tokens)
        writer.list(revocations)
        writer.list(invitations)
        writer.list(audited)
        writer.uint64(auditStart)
        writer.lengthPrefixed(auditSecret.revealed)
        pairing?.encode(to: &writer)
        if !safeguards.isEmpty { safeguards.encode(to: &writer) }
        if laterBit != 0 { safeguards.encodeLaterPart(to: &writer) }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        let first = try reader.uint64()
        let bits = first & Self.safeguardsBit == 0 ? 0 : Self.safeguardsBit | Self.laterPartBit
        version = Timestamp(first & ~bits)
        let second = try reader.uint64()
        floor = Timestamp(second & ~Self.pairingBit)
        lastKeyspace = try reader.identifier(KeyspaceID.self)
        guard floor <= version, version.rawValue < Limits.numberBound, !lastKeyspace.isSystem else {
            throw .malformed("rules of version \(version) with floor \(floor)")
        }
        roles = try reader.list("roles", atMost: Self.itemsMax)
        grants = try reader.list("grants", atMost: Self.itemsMax)
        tokens = try reader.list("tokens", atMost: Self.itemsMax)
        revocations = try reader.list("revocations", atMost: Self.itemsMax)
        invitations = try reader.list("invitations", atMost: Self.itemsMax)
        audited = try reader.list("audited keyspaces", atMost: Self.itemsMax)
        auditStart = try reader.uint64()
        auditSecret = Secret(
            try reader.lengthPrefixedBytes("secret", atMost: Self.digestBytes).compacted())
        if second & Self.pairingBit != 0 { pairing = try Pairing(from: &reader) }
        guard first & Self.safeguardsBit != 0 else { return }
        safeguards = try Safeguards(from: &reader)
        guard !safeguards.isEmpty else { throw .malformed("empty safeguards") }
        if first & Self.laterPartBit != 0 { try safeguards.readLaterPart(from: &reader) }
    }
}

extension [AuditSetting] {
    /// Returns the mode of a keyspace. A call through ``AccessRules`` would copy all rules.
    package func mode(of keyspace: KeyspaceID) -> AuditMode {
        first { $0.keyspace == keyspace }?.mode ?? .off
    }
}
