package import TenonCore

/// A change of the ``AccessRules``, which needs the duty `security`. Each order may be repeated.
package enum AccessOrder: Hashable, Sendable {
    /// Creates a role. With `isReplacing`, replaces the rules of an existing role instead.
    case defineRole(AccessRole, isReplacing: Bool)
    /// Deletes a role, and takes it from all principals.
    case dropRole(String)
    case grant(Grant)
    /// Takes a role from a principal; nil takes all roles.
    case revoke(principal: String, role: String?)
    case addToken(ServiceToken)
    case revokeTokens(principal: String)
    case revokeCertificates(Revocation)
    /// Reserves a new number for the node with this name. An earlier invitation of the name ends.
    case invite(node: String)
    /// Invites a node that replaces the stopped member of this name. This removes the member, so the
    /// order also needs the duty `operator`, or an operator's ``consentToSuccessor(node:)``.
    case inviteSuccessor(node: String)
    case setAudit(keyspace: String, AuditMode)
    /// Allows the deletion of the audit records before this number.
    case trimAudit(before: UInt64)
    /// Changes the safeguards. An approval needs no particular duty.
    case safeguard(SafeguardOrder)
    /// Lets the duty `security` alone invite a successor of this stopped member. This order needs
    /// the duty `operator` instead.
    case consentToSuccessor(node: String)
}

extension AccessOrder: WireValue {
    /// Layout: kind 1 · associated values in the order of the case.
    package func encode(to writer: inout ByteWriter) {
        switch self {
        case .defineRole(let role, let isReplacing):
            writer.uint8(1)
            role.encode(to: &writer)
            writer.flag(isReplacing)
        case .dropRole(let name):
            writer.uint8(2)
            writer.lengthPrefixed(name)
        case .grant(let grant):
            writer.uint8(3)
            grant.encode(to: &writer)
        case .revoke(let principal, let role):
            writer.uint8(4)
            writer.lengthPrefixed(principal)
            writer.optional(role.map { Bytes($0) })
        case .addToken(let token):
            writer.uint8(5)
            token.encode(to: &writer)
        case .revokeTokens(let principal):
            writer.uint8(6)
            writer.lengthPrefixed(principal)
        case .revokeCertificates(let revocation):
            writer.uint8(7)
            revocation.encode(to: &writer)
        case .invite(let node):
            writer.uint8(8)
            writer.lengthPrefixed(node)
        case .setAudit(let keyspace, let mode):
            writer.uint8(9)
            writer.lengthPrefixed(keyspace)
            writer.uint8(mode.rawValue)
        case .trimAudit(let number):
            writer.uint8(10)
            writer.uint64(number)
        case .safeguard(let order):
            writer.uint8(12)
            order.encode(to: &writer)
        case .inviteSuccessor(let node):
            writer.uint8(11)
            writer.lengthPrefixed(node)
        case .consentToSuccessor(let node):
            writer.uint8(13)
            writer.lengthPrefixed(node)
        }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        let kind = try reader.uint8()
        switch kind {
        case 1:
            self = .defineRole(
                try AccessRole(from: &reader), isReplacing: try reader.flag("replacing"))
        case 2: self = .dropRole(try reader.name())
        case 3: self = .grant(try Grant(from: &reader))
        case 4:
            self = .revoke(
                principal: try reader.name(), role: try reader.flag("role") ? reader.name() : nil)
        case 5: self = .addToken(try ServiceToken(from: &reader))
        case 6: self = .revokeTokens(principal: try reader.name())
        case 7: self = .revokeCertificates(try Revocation(from: &reader))
        case 8: self = .invite(node: try reader.name())
        case 9: self = .setAudit(keyspace: try reader.name(), try reader.choice("audit mode"))
        case 10: self = .trimAudit(before: try reader.uint64())
        case 11: self = .inviteSuccessor(node: try reader.name())
        case 12: self = .safeguard(try SafeguardOrder(from: &reader))
        case 13: self = .consentToSuccessor(node: try reader.name())
        default: throw .unknownKind(field: "access order", value: UInt64(kind))
        }
    }
}
