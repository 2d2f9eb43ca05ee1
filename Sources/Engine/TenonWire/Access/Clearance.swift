package import TenonCore

/// The question of `tenon-gateway` for the rights of one of its clients.
package struct ClearanceRequest: Hashable, Sendable, WireValue {
    /// The keyspace that the gateway serves. The gateway needs all rights in it.
    package var keyspace: KeyspaceID
    /// The client's certificate, with the digest of a token if the client has shown one.
    package var credential: Credential
    /// Whether the client has just connected. The audit log records no repeated question.
    package var isLogin: Bool

    package init(keyspace: KeyspaceID, _ credential: Credential, isLogin: Bool) {
        (self.keyspace, self.credential, self.isLogin) = (keyspace, credential, isLogin)
    }

    /// Layout: keyspace 4 · holder · serial · issued at 8 · address · digest or nothing · login 1.
    package func encode(to writer: inout ByteWriter) {
        writer.identifier(keyspace)
        credential.holder.encode(to: &writer)
        credential.serial.encode(to: &writer)
        writer.time(credential.issuedAt)
        credential.address.encode(to: &writer)
        writer.lengthPrefixed(credential.token ?? Bytes())
        writer.flag(isLogin)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        keyspace = try reader.identifier(KeyspaceID.self)
        credential = Credential(
            try Holder(from: &reader), serial: try reader.name(), issuedAt: try reader.time())
        credential.address = try reader.name()
        let digest = try reader.lengthPrefixedBytes("token", atMost: AccessRules.digestBytes)
        credential.token = digest.isEmpty ? nil : digest
        isLogin = try reader.flag("login")
    }
}

/// The rights of a gateway's client in the gateway's keyspace.
package struct Clearance: Hashable, Sendable, WireValue {
    /// The principal; empty if its certificate or token is not valid.
    package var principal: String
    /// The prefixes and verbs that are in force now. The rules name no keyspace.
    package var rules: [AccessRule]

    package init(principal: String = "", rules: [AccessRule]) {
        (self.principal, self.rules) = (principal, rules)
    }

    /// Answers a request.
    package init(for request: ClearanceRequest, by all: AccessRules, at time: WallTime) {
        let found = Principal(request.credential, by: all, at: time)
        principal = found.problem == nil ? found.name : ""
        let mayExport =
            !all.safeguards[request.keyspace].guardsExports
            || all.safeguards.permits(
                .export, in: request.keyspace, by: request.credential, at: time)
        rules = found.rights.rules.filter { $0.rule.concerns(request.keyspace) }.map {
            AccessRule(
                keyspaceName: AccessRule.everyKeyspace, prefix: $0.rule.prefix,
                verbs: $0.rule.verbs.filter { mayExport || $0 == .read || $0 == .write }
            )
        }
    }

    /// The rules, prepared for checks in any keyspace.
    package var rights: Rights {
        let all = AccessRules(
            roles: [AccessRole(name: "", rules: rules)],
            grants: [Grant(principal: principal, role: "", until: .never)])
        return Rights(of: principal, in: all, at: WallTime(milliseconds: 0))
    }

    /// Layout: principal · rules.
    package func encode(to writer: inout ByteWriter) {
        principal.encode(to: &writer)
        writer.list(rules)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        principal = try String(from: &reader)
        rules = try reader.list("rules", atMost: AccessRules.bytesMax)
    }
}
