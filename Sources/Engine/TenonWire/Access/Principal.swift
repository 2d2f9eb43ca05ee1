package import TenonCore

/// The person or program behind a credential, with its rights by one version of the rules.
package struct Principal: Sendable {
    /// The name in the audit log: a client's name, the principal of a token, or `node/N`.
    package private(set) var name = ""
    package private(set) var rights = Rights()
    /// The reason why the credential is no longer valid; nil while it is valid.
    package private(set) var problem: String?
    /// The next end date. From then on, this value is out of date.
    package private(set) var validUntil = WallTime.never
    /// Whether this is the follower of the cluster's ``Pairing``.
    package private(set) var isFollower = false

    /// Creates a principal without a name and without rights.
    package init() {}

    /// Finds the principal of a certificate, or of the token that came with the certificate.
    package init(_ credential: Credential, by rules: AccessRules, at time: WallTime) {
        name =
            if case .client(let name) = credential.holder { name } else { "\(credential.holder)" }
        if rules.revocation(of: credential) != nil {
            problem = "certificate \(credential.serial) was revoked"
        } else if let digest = credential.token {
            adopt(token: digest, by: rules, at: time)
        } else if !credential.holder.isNode {
            isFollower = rules.pairing?.isFollower(credential) == true
            var rules = rules
            // Grants would give it the same rights on the primary, whose rules the standby mirrors.
            if isFollower, rules.pairing?.role != .primary {
                rules.grants = AccessRole.builtIn.map { [name] in
                    Grant(principal: name, role: $0.name, until: .never)
                }
            }
            collectRights(by: rules, at: time)
        }
    }

    /// Finds the principal of a service token by the token's SHA-256.
    package init(token digest: Bytes, by rules: AccessRules, at time: WallTime) {
        adopt(token: digest, by: rules, at: time)
    }

    private mutating func adopt(token digest: Bytes, by rules: AccessRules, at time: WallTime) {
        guard let token = rules.tokens.first(where: { $0.digest == digest && time < $0.until })
        else {
            return problem = "the token is unknown, expired or revoked: see `tenon access token`"
        }
        (name, validUntil) = (token.principal, token.until)
        collectRights(by: rules, at: time)
    }

    private mutating func collectRights(by rules: AccessRules, at time: WallTime) {
        rights = Rights(of: name, in: rules, at: time)
        validUntil = min(validUntil, rights.validUntil)
    }
}
