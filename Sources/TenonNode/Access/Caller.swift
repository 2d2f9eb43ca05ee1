import TenonKV
import TenonCore
import TenonWire

/// The principal behind a client connection, with its rights by the node's current rules.
final class Caller {
    let credential: Credential
    /// The name in the audit log: a client's name, the principal of a token, or `node/N`.
    private(set) var principal = ""
    private(set) var rights = Rights()
    /// The reason why the certificate or the token is no longer valid; nil while both are valid.
    private(set) var problem: String?
    /// Whether the audit log has recorded that this connection reads it.
    var hasReadAudit = false
    /// The rules from which the fields were computed, and the time until which they hold.
    private var basis: (version: Timestamp, until: WallTime)?

    init(_ credential: Credential) { self.credential = credential }

    /// Whether the rights depend on an end date.
    var needsTime: Bool { basis.map { $0.until < .never } ?? true }

    /// Whether ``refresh(by:at:)`` would change nothing. - Complexity: O(1).
    func isCurrent(rulesVersion: Timestamp, at time: WallTime) -> Bool {
        basis.map { $0.version == rulesVersion && time < $0.until } ?? false
    }

    /// Computes the principal and its rights.
    func refresh(by rules: AccessRules, at time: WallTime) {
        (rights, problem, basis) = (Rights(), nil, (rules.version, .never))
        guard case .client(let name) = credential.holder else {
            principal = "\(credential.holder)"
            return checkCertificate(by: rules)
        }
        principal = name
        checkCertificate(by: rules)
        var until = WallTime.never
        if let digest = credential.token {
            guard let token = rules.tokens.first(where: { $0.digest == digest && time < $0.until })
            else {
                return problem =
                    "the token is unknown, expired or revoked: see `tenon access token`"
            }
            (principal, until) = (token.principal, token.until)
        }
        guard problem == nil else { return }
        rights = Rights(of: principal, in: rules, at: time)
        basis = (rules.version, min(until, rights.validUntil))
    }

    /// Whether the principal may read all data of a tablet.
    func mayScan(_ tablet: Tablet) -> Bool {
        let (keyspace, bounds) = (tablet.record.keyspace, tablet.machine.bounds)
        guard keyspace != .audit else { return rights.duties.contains(.auditor) }
        return rights.allows(.scan, from: bounds.lower, to: bounds.upper, in: keyspace)
    }

    private func checkCertificate(by rules: AccessRules) {
        if rules.revocation(of: credential) != nil {
            problem = "certificate \(credential.serial) was revoked"
        }
    }
}
