import TenonCore
import TenonWaiting
import TenonWire

/// The right that each request needs. Everything that this file does not allow is denied.
///
/// Each function returns the end of a sentence that begins with the principal's name, or nil if the
/// request is allowed. The texts contain no keys.
enum Permission {
    /// Checks the request of a client.
    ///
    /// - Parameter operation: the decoded command, if the request is a write.
    static func denial(
        of body: RequestBody, _ operation: Operation?, in keyspace: KeyspaceID, for caller: Caller
    ) -> String? {
        switch body {
        case .describe: nil
        case .security(.authorize(let request)):
            [Verb.read, .write, .export].first {
                !caller.rights.allows($0, from: Bytes(), to: nil, in: request.keyspace)
            }.map(lacks)
        case .write: operation.map { denial(of: $0, in: keyspace, caller.rights) } ?? lacks(.write)
        case .get(let key, _, _), .lifetime(let key, _):
            caller.rights.allows(.read, key, in: keyspace) ? nil : lacks(.read)
        case .getMany(let keys, _, _):
            !keys.isEmpty && keys.allSatisfy { caller.rights.allows(.read, $0, in: keyspace) }
                || caller.rights.allows(.read, Bytes(), in: keyspace) ? nil : lacks(.read)
        case .scan(let scan):
            caller.rights.allows(.scan, from: scan.from, to: scan.to, in: keyspace)
                ? nil : lacks(.scan)
        case .cut(let cut): denial(of: cut, in: keyspace, caller.rights)
        case .watch(let watch): denial(of: watch, in: keyspace, caller.rights)
        case .backup(let backup)
        where backup.subject == .present && caller.rights.duties.contains(.operator):
            nil
        case .backup(let backup):
            caller.rights.allows(
                .export, from: backup.keys.lower, to: backup.keys.upper, in: keyspace)
                ? nil : lacks(.export)
        case .direct(.backup(.begin)), .direct(.backup(.progress)), .activity, .keys(.forBackup),
            .direct(.key(.enrolAgent)), .direct(.key(.custody(.notePlace))):
            caller.rights.allowsEverywhere(.export)
                ? nil : "may not export all keyspaces: see `tenon access test`"
        case .direct(.backup(.end)) where caller.rights.allowsEverywhere(.export): nil
        case .direct(.standby(let order)): denial(of: order, for: caller)
        case .direct(.key(.custody(.noteOrigin))): needs([.operator], caller)
        case .direct(.key), .keys(.export), .keys(.beginExport), .keys(.confirmExport):
            needs([.security], caller)
        case .keys(.list), .security(.receipt): needs(Duty.allCases, caller)
        case .security(.checkMasterKey): needs(Duty.allCases, caller)
        case .status, .monitor, .security(.showCertificate): needs(Duty.allCases, caller)
        case .accessReport, .security(.auditHead): needs([.security, .auditor], caller)
        case .security(.digest): needs([.auditor], caller)
        case .direct(.access(.safeguard(.approve))), .direct(.access(.safeguard(.withdraw))):
            needs(Duty.allCases, caller)
        case .direct(.access(.safeguard(.breakGlass))):
            caller.credential.certifiedName == BreakGlass.principal
                || isPlanted(.anybodyBreaksGlass)
                ? nil : "has not shown the key of the CA: see `tenon approval break-glass`"
        case .direct(.access(.inviteSuccessor)):
            denial(ofReplacing: "NAME", hasConsent: false, for: caller)
        case .direct(.access(.consentToSuccessor)): needs([.operator], caller)
        case .direct(.access), .security(.createKey), .security(.installCertificate),
            .security(.installAuthorities):
            needs([.security], caller)
        case .direct(.join) where !caller.credential.isInsecure:
            "may not join as a node: see `tenon node invite`"
        case .direct, .transferLeadership, .contentDigest, .compact, .acceptClock, .injectFault,
            .clearFaults:
            needs([.operator], caller)
        }
    }

    private static func denial(of order: StandbyOrder, for caller: Caller) -> String? {
        switch order {
        case .pair, .unpair: needs([.security], caller)
        case .report, .mirror, .step(.admit, _):
            caller.principal.isFollower ? nil : "is not the follower: see `tenon standby status`"
        case .step(let step, _) where step.isOfFollower && caller.principal.isFollower: nil
        case .step, .wish: needs([.operator], caller)
        }
    }

    /// Checks the invitation of a successor, which both issues a certificate and removes a member.
    static func denial(ofReplacing name: String, hasConsent: Bool, for caller: Caller) -> String? {
        let duties = caller.rights.duties
        if duties.contains(.security), hasConsent || duties.contains(.operator) { return nil }
        return "may not replace a node alone: the role operator first runs `tenon node invite "
            + "\(name) --consent`, and the role security then `tenon node invite \(name) --replace`"
    }

    /// Checks a request for the keys of backups against the two-person rule (Rule H2).
    static func denial(ofAgent caller: Caller, _ safeguards: Safeguards) -> String? {
        guard !safeguards.admitsAgent(caller.credential) else { return nil }
        return "gets the keys of backups only with its certificate, and after two persons have run "
            + "`tenon approval give \(GuardedAction(.backup, caller.principal.name))`"
    }

    /// A cut needs the rights of the reads that it prepares. It has no keys for a scan limit to count.
    private static func denial(of cut: CutRequest, in keyspace: KeyspaceID, _ rights: Rights)
        -> String?
    {
        guard cut.keys.allSatisfy({ rights.allows(.read, $0, in: keyspace) }) else {
            return lacks(.read)
        }
        return cut.ranges.allSatisfy {
            rights.allows(.scan, from: $0.lower, to: $0.upper, in: keyspace)
        } ? nil : lacks(.scan)
    }

    /// A watch returns the same data as scans do. No scan limit could count its changes.
    private static func denial(of watch: WatchRequest, in keyspace: KeyspaceID, _ rights: Rights)
        -> String?
    {
        if watch.to == watch.from.successor, rights.allows(.read, watch.from, in: keyspace) {
            return nil
        }
        guard rights.allows(.scan, from: watch.from, to: watch.to, in: keyspace) else {
            return lacks(.scan)
        }
        return rights.scanLimit(from: watch.from, to: watch.to, in: keyspace) == nil
            ? nil : "has a scan limit, and may watch only single keys"
    }

    private static func denial(of operation: Operation, in keyspace: KeyspaceID, _ rights: Rights)
        -> String?
    {
        switch operation {
        case .put(let key, _, let condition), .delete(let key, let condition):
            guard rights.allows(.write, key, in: keyspace) else { return lacks(.write) }
            return condition == .none || rights.allows(.read, key, in: keyspace) ? nil : lacksRead
        case .get(let key): return rights.allows(.read, key, in: keyspace) ? nil : lacks(.read)
        case .deleteRange(let from, let to):
            return rights.allows(.write, from: from, to: to, in: keyspace) ? nil : lacks(.write)
        case .transaction(let transaction):
            for range in transaction.scanned
            where !rights.allows(.scan, from: range.lower, to: range.upper, in: keyspace) {
                return lacks(.scan)
            }
            // Even an empty transaction is a log entry.
            guard
                transaction.operationCount + transaction.scanned.count > 0
                    || rights.allows(.write, Bytes(), in: keyspace)
            else { return lacks(.write) }
            guard transaction.conditions.allSatisfy({ rights.allows(.read, $0.key, in: keyspace) })
            else { return lacksRead }
            // A transaction contains no transactions, so the recursion ends here.
            return (transaction.then + transaction.else).lazy.compactMap {
                denial(of: $0, in: keyspace, rights)
            }.first
        case .putExpiring(let key, _, _):
            return rights.allows(.write, key, in: keyspace) ? nil : lacks(.write)
        case .append(let key, _):
            let keys = key.sequence
            guard rights.allows(.write, from: keys.lower, to: keys.upper, in: keyspace) else {
                return lacks(.write)
            }
            // The client reads the template to learn that the tablet has applied the commit.
            return rights.allows(.read, key.template, in: keyspace) ? nil : lacks(.read)
        case .add(let addition):
            return denial(of: .delete(key: addition.key, condition: .present), in: keyspace, rights)
        case .step(.prepare(let prepare)):
            return denial(of: .transaction(prepare.part), in: keyspace, rights)
        case .raiseSessionFloor:
            return denial(of: .deleteRange(from: Bytes(), to: nil), in: keyspace, rights)
        case .raiseHistoryFloor, .raiseRulesFloor, .contentDigest, .expire, .step:
            return lacks(.write)
        }
    }

    /// Checks a client's request for data in the keyspace `audit`.
    static func denialInAudit(of operation: Operation?, for caller: Caller, _ rules: AccessRules)
        -> String?
    {
        guard let operation else { return needs([.auditor], caller) }
        guard operation == .transaction(AuditKeys.trim(before: rules.auditStart)) else {
            return "may not change the audit log"
        }
        return needs([.security], caller)
    }

    /// Checks the request of a node that acts as a client.
    static func denialForNode(
        of body: RequestBody, _ operation: Operation?, in keyspace: KeyspaceID, isMember: Bool,
        _ rules: AccessRules
    ) -> String? {
        let isAllowed =
            switch body {
            case .describe, .direct(.join): true
            case .monitor(.report), .monitor(.slowClients), .monitor(.hotspots), .monitor(.minutes):
                isMember
            case .scan: isMember && keyspace == .audit
            case .write: isMember && keyspace == .audit && isAppend(operation, rules)
            default: false
            }
        return isAllowed ? nil : "is a node, and may only join, report and write the audit log"
    }

    private static func isAppend(_ operation: Operation?, _ rules: AccessRules) -> Bool {
        guard case .transaction(let transaction) = operation,
            case .put(let key, let record, _) = transaction.then.first,
            let number = AuditKeys.number(of: key),
            // The first record has no predecessor that could prove its place after a trim.
            number > 1 || rules.auditStart == 1
        else { return false }
        return transaction == AuditKeys.append(record, as: number)
    }

    private static let lacksRead = "may not read the key of a condition: see `tenon access test`"

    private static func lacks(_ verb: Verb) -> String {
        "may not \(verb.name) these keys: see `tenon access test`"
    }

    private static func needs(_ duties: [Duty], _ caller: Caller) -> String? {
        guard !duties.contains(where: caller.rights.duties.contains) else { return nil }
        return
            "lacks the role \(duties.map(\.rawValue).joined(separator: " or ")): see `tenon "
            + "access grant`"
    }
}
