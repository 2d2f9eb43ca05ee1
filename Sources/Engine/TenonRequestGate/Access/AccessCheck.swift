package import TenonCore
package import TenonKV
package import TenonNodeLoop
package import TenonWaiting
package import TenonWire

/// The check of each request against the access rules, before any other work.
///
/// The check uses the keyspace in the request's header. The node later refuses the request if the
/// tablet belongs to another keyspace.
package final class AccessCheck {
    let loop: NodeLoop
    let cluster: ClusterView
    let clock: NodeClock
    package var copy: RulesCopy
    package let scans: ScanBudgets
    package let audit: AuditQueue
    /// The warnings of the server for the status, for example about certificates.
    package var serverWarnings: [NodeWarning] = []

    /// Creates the check with the rules that the node has at its start.
    ///
    /// - Parameter scanNote: the last note of ``ScanBudgets`` in the log.
    package init(_ loop: NodeLoop, copy: RulesCopy, scanNote: Bytes) {
        self.loop = loop
        cluster = loop.cluster
        clock = loop.clock
        self.copy = copy
        scans = ScanBudgets(note: scanNote)
        audit = AuditQueue(of: loop.id, loop.configuration)
    }

    /// The rules by which this node checks requests.
    package var rules: AccessRules { copy.rules }

    /// Checks a request. Notes in `waiter` which rules have admitted it, and whether the answer
    /// must be recorded. May lower the limit of a scan.
    ///
    /// - Throws: `denied`, or `unavailable` if this node cannot decide yet.
    package func admit(
        _ request: inout Request, _ waiter: inout RequestWaiter, _ signature: SignatureVerdict,
        now: Instant
    )
        throws(Refusal)
    {
        let caller = waiter.client.caller
        let keyspace = request.header.keyspace
        try refresh(caller)
        waiter.rulesVersion = copy.rules.version
        guard request.body.isForData else {
            try requirePermission(request, nil, caller)
            if request.body.isAlwaysAudited, !request.isDryRun {
                noteCommand(request.body, by: caller)
                waiter.followUp = FollowUp(event(for: request.body, by: caller), in: audit)
            }
            return
        }
        guard keyspace <= copy.rules.lastKeyspace || keyspace == .audit else {
            throw Refusal.rulesOutdated
        }
        let isSystem = keyspace.isSystem || request.header.tablet == .directory
        if request.header.trace.isReplay { return try admitReplay(request, caller, isSystem) }
        let mode = copy.rules.audited.mode(of: keyspace)
        let safeguards = copy.safeguards(of: keyspace)
        if mode == .off, !isSystem, case .none = safeguards, caller.mayUseAllData { return }
        let operation = try request.body.decodedOperation()
        try requirePermission(request, operation, caller)
        let covered = safeguards?.coveredAction(of: request.body, operation)
        if let covered { try requireApproval(of: covered, request, operation, caller) }
        var evidence: WriteEvidence?
        if let safeguards, let operation, !operation.onlyReads {
            if let reason = safeguards.denial(of: operation, by: caller.credential, signature) {
                throw deny(request, operation, caller, because: reason)
            }
            evidence = try safeguards.evidence(signature)
        }
        waiter.followUp = try followUp(
            of: &request, operation, evidence == nil ? mode : .strict, caller, evidence, now: now)
    }

    /// Checks a request of the follower. The primary has applied the safeguards to these writes, and
    /// has recorded them.
    private func admitReplay(_ request: Request, _ caller: Caller, _ isSystem: Bool) throws(Refusal)
    {
        guard caller.principal.isFollower, copy.side?.pairing.role == .standby, !isSystem else {
            throw deny(request, nil, caller, because: "only the follower of a standby may replay")
        }
        try requirePermission(request, try request.body.decodedOperation(), caller)
    }

    /// Whether the rules allow each request of a batch, and ask for no record, safeguard or count.
    package func admitsUnrecorded(_ batch: RequestBatch, of caller: Caller) -> Bool {
        let keyspace = batch.header.keyspace
        let mode = copy.rules.audited.mode(of: keyspace)
        guard (try? refresh(caller)) != nil, keyspace <= copy.rules.lastKeyspace,
            !keyspace.isSystem, batch.header.tablet != .directory,
            mode == .off || batch.kind == .gets && mode != .all && mode != .strict,
            case .none = copy.safeguards(of: keyspace)
        else { return false }
        if mode == .off, caller.mayUseAllData { return true }
        return caller.principal.problem == nil
            && batch.members.allSatisfy { member in
                let request = batch.request(of: member)
                let operation = try? request.body.decodedOperation()
                return denial(of: request, operation, caller) == nil
                    && operation?.scannedRanges.isEmpty != false
            }
    }

    /// Checks a request that the server carries out itself.
    ///
    /// - Returns: the event that the server records with the outcome; nil if the request has none.
    package func admit(serverRequest request: Request, of client: ClientConnection?)
        throws(Refusal) -> AuditEvent?
    {
        guard let client, !client.isDismissed else {
            throw Refusal(.unavailable, "the connection is closing")
        }
        guard client.account.takesAnswers else { throw Refusal.answersUnread }
        try refresh(client.caller)
        try requirePermission(request, nil, client.caller)
        guard request.body.isAlwaysAudited else { return nil }
        noteCommand(request.body, by: client.caller)
        return event(for: request.body, by: client.caller)
    }

    /// Returns whether a client may learn of a key, as it could by a scan. A keyspace that is
    /// dropped, or whose exports need an approval, shows no key to anybody.
    package func readableKeys(of client: ClientConnection?) -> @Sendable (Bytes, KeyspaceID) -> Bool
    {
        let rights = client?.caller.rights ?? Rights()
        let living = cluster.directory.keyspaces.filter { !$0.isDropped }.map(\.id)
        let open = Set(living.filter { copy.safeguards(of: $0)?.guardsExports != true })
        return { key, keyspace in
            open.contains(keyspace) && rights.allows(.read, key, in: keyspace)
                && rights.allows(.scan, key, in: keyspace)
        }
    }

    /// Lets the answer to an admitted deletion of a range cause an event, in every audit mode. A
    /// restore needs the time of the deletion, and its author may be unknown.
    package func auditRangeDeletion(_ request: Request, _ waiter: inout RequestWaiter) {
        guard audit.isEnabled, waiter.followUp == nil, request.header.keyspace != .audit,
            let operation = try? request.body.decodedOperation()
        else { return }
        waiter.followUp = FollowUp(
            event(for: request, operation, by: waiter.client.caller), in: audit)
    }

    /// Adds the terms of a keyspace's holds and retention to a checked command.
    package func imposeTerms(
        on command: inout Bytes, _ checked: inout CheckedCommand, in keyspace: KeyspaceID
    ) throws(CommandRefusal) {
        // On a standby, values expire only by the deletions of the primary.
        if copy.side?.pairing.role == .standby, !keyspace.isSystem {
            return command = try checked.impose(LifeCycleTerms(isHeld: true), on: command)
        }
        guard let terms = copy.safeguards(of: keyspace)?.terms, !terms.isEmpty,
            terms.isHeld || !isOfGateway(command, in: keyspace)
        else { return }
        command = try checked.impose(terms, on: command)
    }

    /// Whether a write is a gateway's. Its rows refer to each other, so none of them may expire.
    private func isOfGateway(_ command: Bytes, in keyspace: KeyspaceID) -> Bool {
        cluster.directory.keyspace(keyspace)?.suitsGateway != false
            && (try? RequestBody.write(command: command).decodedOperation()).map(GatewayMark.isOn)
                == true
    }

    /// Brings the rights of a caller up to date.
    private func refresh(_ caller: Caller) throws(Refusal) {
        guard copy.isKnown || caller.credential.isInsecure else {
            throw Refusal.rulesOutdated
        }
        let time = clock.runningTime ?? WallTime(milliseconds: 0)
        if !caller.isCurrent(rulesVersion: copy.rules.version, at: time) {
            caller.refresh(by: rules, at: time)
        }
        guard clock.time != nil || !caller.needsTime else {
            throw Refusal(
                .unavailable, "this node cannot check end dates until it knows the cluster's time",
                retryAfterMilliseconds: 100)
        }
    }

    /// Checks a request that the two-person rule covers, and records a person's use (Rule H4).
    private func requireApproval(
        of kind: GuardedAction.Kind, _ request: Request, _ operation: Operation?, _ caller: Caller
    ) throws(Refusal) {
        let all = rules.safeguards
        let id = request.header.keyspace
        let actor = caller.credential
        if case .backup = request.body, all.admitsAgent(actor) { return }
        if all.permits(kind, in: id, by: actor, at: nil) { return }
        guard let time = clock.runningTime else { throw Refusal.rulesOutdated }
        let name = cluster.directory.keyspace(id)?.name ?? "KEYSPACE"
        guard all.permits(kind, in: id, by: actor, at: time) else {
            throw deny(
                request, operation, caller,
                because: "the two-person rule covers this request: a person needs `tenon approval "
                    + "give \(kind.name) \(name)` from another person, and a program needs `tenon "
                    + "approval give exempt \(name) \(caller.principal.name)` from two")
        }
        // The pages of an export become one event for each second.
        audit.appendUntrusted(event("approval use", by: caller, detail: "\(kind.name) \(name)"))
    }

    /// Denies a request for a hidden keyspace. Records it, unless the client's directory was old.
    private func deny(keyspace name: String, to caller: Caller) -> Refusal {
        if let id = cluster.directory.keyspace(named: name)?.id,
            !caller.rights.rules.contains(where: { $0.rule.concerns(id) })
        {
            loop.counters.requestsDenied += 1
            var event = event("keyspace use", by: caller, detail: name)
            event.outcome = .denied
            event.keyspace = id
            audit.appendUntrusted(event)
        }
        return Refusal(.denied, HiddenKeyspace.denial(of: name))
    }

    private func requirePermission(_ request: Request, _ operation: Operation?, _ caller: Caller)
        throws(Refusal)
    {
        let reason =
            caller.principal.problem
            ?? denial(of: request, operation, caller).map { "\(caller.principal.name) \($0)" }
        guard let reason else { return }
        if let name = HiddenKeyspace.name(in: request) { throw deny(keyspace: name, to: caller) }
        throw deny(request, operation, caller, because: reason)
    }

    private func denial(of request: Request, _ operation: Operation?, _ caller: Caller) -> String? {
        let keyspace = request.header.keyspace
        if request.body.isForData, request.header.tablet == .directory {
            return "may not use the keys of the directory: see tenon node, keyspace, tablet"
        }
        if let node = caller.node {
            let isMember = cluster.directory.node(node) != nil
            guard
                isMember
                    || rules.invitations.contains(where: {
                        $0.node == node && clock.eventTime < $0.until
                    })
            else {
                return "is no member, and its join token has expired: see `tenon node invite`"
            }
            return Permission.denialForNode(
                of: request.body, operation, in: keyspace, isMember: isMember, rules)
        }
        if keyspace == .audit, request.body.isForData {
            return Permission.denialInAudit(of: operation, for: caller, rules)
        }
        let reason = Permission.denial(of: request.body, operation, in: keyspace, for: caller)
        switch request.body {
        case .keys(.forBackup), .direct(.key(.enrolAgent)), .direct(.key(.custody(.notePlace))):
            return reason ?? Permission.denial(ofAgent: caller, rules.safeguards)
        case .direct(.access(.inviteSuccessor(let name))):
            guard let old = cluster.directory.node(named: name) else { return reason }
            let hasConsent = rules.invitations.contains {
                $0.isConsent(for: old.id) && clock.eventTime < $0.until
            }
            return Permission.denial(ofReplacing: old.name, hasConsent: hasConsent, for: caller)
        case .get(let key, _, _) where reason != nil && key == GatewayMark.ownerKey:
            let listed = cluster.directory.keyspace(keyspace)
            return listed.map(caller.rights.maySeekGateway) == true ? nil : reason
        default: return reason
        }
    }

    /// Records a denial, and returns its refusal.
    private func deny(
        _ request: Request, _ operation: Operation?, _ caller: Caller, because reason: String
    ) -> Refusal {
        loop.counters.requestsDenied += 1
        var event = event(for: request, operation, by: caller, keysMax: 1)
        event.outcome = .denied
        audit.appendUntrusted(event)
        return Refusal(.denied, reason)
    }

    /// Returns the work that the answer to an admitted request for data causes; nil for none.
    private func followUp(
        of request: inout Request, _ operation: Operation?, _ mode: AuditMode, _ caller: Caller,
        _ evidence: WriteEvidence?,
        now: Instant
    ) throws(Refusal) -> FollowUp? {
        guard request.header.keyspace != .audit else {
            if operation == nil { recordFirstAuditRead(by: caller) }
            return nil
        }
        // A cut has no data. The reads that follow it are recorded.
        if case .cut = request.body { return nil }
        guard mode != .strict || audit.isEnabled else {
            throw Refusal(
                .denied, "the keyspace needs the audit log: start the node without --insecure")
        }
        let isRecorded = operation == nil ? mode == .all || mode == .strict : mode != .off
        var event = isRecorded ? event(for: request, operation, by: caller) : nil
        event?.evidence = evidence
        if mode == .strict, let event, !audit.hasSpace(for: event) { throw AuditQueue.full }
        try countRanges(of: operation, in: request, caller, now: now)
        let scan = try reserveScan(&request, caller, now: now)
        guard isRecorded || scan != nil else { return nil }
        let readsLifetime = if case .lifetime = request.body { true } else { false }
        return FollowUp(
            event, in: audit,
            holdingAnswerUntil: mode == .strict ? now + AuditQueue.strictWaitMax : nil, scan: scan,
            readsLifetime: readsLifetime, signed: evidence == nil ? nil : operation)
    }

    /// Takes the items of a scan from the principal's budget. Returns nil if there is no limit.
    private func reserveScan(_ request: inout Request, _ caller: Caller, now: Instant)
        throws(Refusal) -> ScanBudgets.Reservation?
    {
        guard case .scan(var scan) = request.body,
            let limit = caller.rights.scanLimit(
                from: scan.from, to: scan.to, in: request.header.keyspace)
        else { return nil }
        let reservation = try reserve(max(1, scan.limit), of: limit, request, caller, now: now)
        scan.limit = min(scan.limit, reservation.items)
        request.body = .scan(scan)
        return reservation
    }

    /// Counts each scanned range of a transaction as one item. The outcome tells whether the range
    /// has a key, so a series of transactions could list keys.
    private func countRanges(
        of operation: Operation?, in request: Request, _ caller: Caller, now: Instant
    ) throws(Refusal) {
        for range in operation?.scannedRanges ?? [] {
            guard
                let limit = caller.rights.scanLimit(
                    from: range.lower, to: range.upper, in: request.header.keyspace)
            else { continue }
            try reserve(1, of: limit, request, caller, now: now).settle(returned: 1)
        }
    }

    private func reserve(
        _ items: Int, of limit: UInt64, _ request: Request, _ caller: Caller, now: Instant
    ) throws(Refusal) -> ScanBudgets.Reservation {
        scans.resume(at: clock.eventTime, now: now)
        switch scans.reserve(items, for: caller.principal.name, limit: limit, now: now) {
        case .granted(let reservation): return reservation
        case .busy:
            throw Refusal(
                .overloaded, "other scans hold the rest of the limit", retryAfterMilliseconds: 20)
        case .spent:
            throw deny(
                request, nil, caller,
                because:
                    "\(caller.principal.name) has scanned its \(limit) items of this hour: wait, or "
                    + "raise --scan-limit of the role")
        }
    }

    /// Returns the directory as far as a caller may see it.
    package func clip(_ directory: Directory, for caller: Caller) -> Directory {
        if caller.node != nil { return directory }
        var copy = directory
        copy.safeguards = self.copy.assumingHolds(copy.safeguards)
        let isAgent =
            caller.rights.allowsEverywhere(.export)
            && rules.safeguards.admitsAgent(caller.credential)
        if !isAgent {
            copy.custody.recipient?.label = .empty
            copy.pairing = copy.pairing?.withoutSecret
        }
        return caller.rights.duties.contains(.operator) ? copy : copy.clipped(to: caller.rights)
    }
}

extension Operation {
    /// The ranges that a transaction or its prepare has as conditions.
    fileprivate var scannedRanges: [KeyInterval] {
        switch self {
        case .transaction(let transaction): transaction.scanned
        case .step(.prepare(let prepare)): prepare.part.scanned
        default: []
        }
    }
}

extension RequestBody {
    /// Returns the operation of a write; nil for any other request.
    func decodedOperation() throws(Refusal) -> Operation? {
        guard case .write(let command) = self else { return nil }
        var reader = ByteReader(command)
        do throws(DecodingError) {
            return try Command(from: &reader).operation
        } catch {
            throw Refusal(CommandRefusal.malformed(error))
        }
    }
}

extension Operation {
    /// Whether the operation is a transaction that changes no key.
    fileprivate var onlyReads: Bool {
        allSteps.allSatisfy { if case .get = $0 { true } else { false } }
    }
}

extension Refusal {
    /// The refusal of a client that must read its answers first.
    package static let answersUnread = Refusal(
        .overloaded, "this connection has too many unread answers: read them first",
        retryAfterMilliseconds: 100)
}
