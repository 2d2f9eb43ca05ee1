import TenonCore
import TenonWire

/// The words with which the audit log describes a request. The verbs are those of the commands, and
/// the details contain no keys.
extension RequestBody {
    /// The keys of a read. A scan names its first key.
    var auditKeys: [Bytes] {
        switch self {
        case .get(let key, _, _), .lifetime(let key, _): [key]
        case .getMany(let keys, _, _): keys
        case .scan(let scan): [scan.from]
        case .cut(let cut): cut.keys + cut.ranges.map(\.lower)
        case .watch(let watch): [watch.from]
        case .backup(let backup): [backup.keys.lower]
        default: []
        }
    }

    /// Whether the request changes a node or reveals a secret, and is not an order. The event of an
    /// order is part of its transaction.
    var isAlwaysAudited: Bool {
        switch self {
        // The server records a login with the name of the gateway's client.
        case .security(.authorize): false
        case .security(.showCertificate), .security(.auditHead), .security(.checkMasterKey): false
        case .keys, .security(.receipt): false
        case .transferLeadership, .acceptClock, .injectFault, .clearFaults, .security, .compact:
            true
        case .write, .get, .lifetime, .getMany, .scan, .describe, .status, .contentDigest, .direct,
            .accessReport, .activity, .monitor, .watch, .backup, .cut:
            false
        }
    }

    var auditText: (verb: String, detail: String) {
        switch self {
        case .write: ("write", "")
        case .get, .lifetime, .getMany: ("get", "")
        case .scan: ("scan", "")
        case .cut(let cut): (cut.keys.isEmpty ? "scan" : "get", "")
        case .watch: ("watch", "")
        case .backup, .activity: ("backup", "")
        case .describe: ("describe", "")
        case .status, .monitor: ("status", "")
        case .transferLeadership(let node): ("tablet lead", "to node \(node)")
        case .contentDigest: ("verify", "")
        case .compact(let keyspace): ("keyspace compact", "keyspace \(keyspace)")
        case .direct(let order): order.auditText
        case .injectFault: ("drill inject", "")
        case .clearFaults: ("drill heal", "")
        case .acceptClock: ("clock accept", "")
        case .accessReport: ("access list", "")
        case .security(.authorize): ("gateway login", "")
        case .keys(.list), .security(.receipt): ("key status", "")
        case .keys(.export), .keys(.beginExport), .keys(.confirmExport): ("key export", "")
        case .keys(.forBackup): ("key export", "to a backup agent")
        case .security(.showCertificate): ("cert show", "")
        case .security(.createKey): ("cert renew", "new key")
        case .security(.installCertificate): ("cert renew", "new certificate")
        case .security(.installAuthorities): ("cert ca", "new list of authorities")
        case .security(.checkMasterKey): ("key status", "")
        case .security(.auditHead): ("audit head", "")
        case .security(.digest): ("audit list", "by key")
        }
    }
}

extension Operation {
    var auditVerb: String {
        switch self {
        case .put: "put"
        case .delete: "delete"
        case .deleteRange: "delete range"
        case .transaction, .step: "transaction"
        case .get, .raiseHistoryFloor, .raiseRulesFloor, .raiseSessionFloor, .contentDigest,
            .expire, .add,
            .putExpiring, .append:
            "write"
        }
    }

    var auditDetail: String { steps?.deletesRange == true ? "with delete range" : "" }
}

extension DirectoryOrder {
    fileprivate var auditText: (verb: String, detail: String) {
        switch self {
        case .join(let name, let address, _, _, _): ("node join", "\(name) at \(address)")
        case .drain(let node): ("node drain", node)
        case .undrain(let node): ("node undrain", node)
        case .site(let order): (order.action.verb, order.arguments)
        case .remove(let node, nil): ("node remove", node)
        case .remove(let node, let replacement?): ("node replace", "\(node) by \(replacement)")
        case .createKeyspace(let name, _): ("keyspace create", name)
        case .alterKeyspace(let name, .lift): ("keyspace alter", "\(name) --ack majority --force")
        case .alterKeyspace(let name, let settings):
            ("keyspace alter", name + (settings.acknowledgement.map { " --ack \($0.name)" } ?? ""))
        case .dropKeyspace(let name): ("keyspace drop", name)
        case .repair(let order): order.auditText
        case .forced(let order): (order.auditText.verb, order.auditText.detail + " --force")
        case .moveReplica(let tablet, let from, let to):
            ("tablet move", "\(tablet) from \(from) to \(to)")
        case .mergeTablet(let tablet): ("tablet merge", "\(tablet)")
        case .abandonTablet(let tablet): ("tablet abandon", "\(tablet)")
        case .splitTablet(let tablet, _): ("tablet split", "\(tablet)")
        case .access(let order): order.auditText
        case .recordDrill(let record, let report):
            (DrillRecord.auditVerb, record.auditDetail + (report?.auditDetail ?? ""))
        case .recordVerification(let record): (VerificationRecord.auditVerb, record.auditDetail)
        case .key(.enable(let cipher)): ("key enable", cipher.name)
        case .key(.rotate(let keyspace)): ("key rotate", keyspace ?? "all keys")
        case .key(.rewrap): ("key rewrap", "")
        case .key(.export): ("key export", "")
        case .key(.enrolAgent): ("key export", "to a backup agent")
        case .key(.custody(.setRecipient(let key))): ("key recovery", key.fingerprint)
        case .key(.custody(.notePlace(let place))): ("backup location", place.agent)
        case .key(.custody(.noteOrigin(let name, let source))):
            ("restore", "\(name) from \(source.name) in \(source.location)")
        case .key(.destroy(let name, _)): ("keyspace destroy", name)
        case .raiseLogic(let version): ("upgrade finish", "logic version \(version)")
        case .backup(.begin(let record)), .backup(.progress(let record)):
            ("backup run", "\(record.name) by \(record.agent)")
        case .backup(.end(let name)): ("backup end", name)
        case .beginUndo(let notice): ("undo", notice.auditDetail)
        case .standby(let order): order.auditText
        }
    }
}

extension AccessOrder {
    fileprivate var auditText: (verb: String, detail: String) {
        switch self {
        case .defineRole(let role, let isReplacing):
            (isReplacing ? "role alter" : "role create", role.auditText)
        case .dropRole(let name): ("role drop", name)
        case .grant(let grant): ("access grant", "\(grant.role) to \(grant.principal)")
        case .revoke(let principal, let role):
            ("access revoke", "\(role ?? "all roles") from \(principal)")
        case .addToken(let token): ("token create", token.principal)
        case .revokeTokens(let principal): ("token revoke", principal)
        case .revokeCertificates(let revocation): ("cert revoke", "\(revocation.holder)")
        case .invite(let node): ("node invite", node)
        case .inviteSuccessor(let node): ("node invite", "\(node) --replace")
        case .consentToSuccessor(let node): ("node invite", "\(node) --consent")
        case .setAudit(let keyspace, let mode): ("audit mode", "\(keyspace): \(mode)")
        case .trimAudit(let number): (AuditEvent.trimVerb, "\(number)")
        case .safeguard(let order): order.auditText
        }
    }
}

extension SafeguardOrder {
    fileprivate var auditText: (verb: String, detail: String) {
        switch self {
        case .setDefaultLifetime(let keyspace, nil): ("keyspace lifetime", "\(keyspace): none")
        case .setDefaultLifetime(let keyspace, let lifetime?):
            ("keyspace lifetime", "\(keyspace): \(lifetime.wholeMilliseconds) ms")
        case .hold(let keyspace, let name): ("keyspace hold", "\(keyspace): \(name)")
        case .release(let keyspace, let name): ("keyspace release", "\(keyspace): \(name)")
        case .requireSignatures(let keyspace, let isRequired):
            ("keyspace signatures", "\(keyspace): \(isRequired ? "on" : "off")")
        case .setPersons(let persons):
            (persons.isEmpty ? "approval off" : "approval on", persons.joined(separator: ", "))
        case .approve(let action, _): ("approval give", "\(action)")
        case .withdraw(let action): ("approval withdraw", "\(action)")
        case .cover(let kind, let keyspace):
            ("approval cover", kind == .prune ? kind.name : "\(kind.name) \(keyspace)")
        case .breakGlass(let reason):
            ("approval break-glass", BreakGlass.isReason(reason) ? reason : "")
        }
    }
}

extension AccessRole {
    /// The name, and the keyspaces and verbs of the first rules. Prefixes are parts of keys.
    fileprivate var auditText: String {
        let parts = rules.prefix(16).map {
            "\($0.keyspaceName) \($0.verbs.map(\.name).joined(separator: ","))"
        }
        return "\(name): \(parts.joined(separator: "; "))"
    }
}
