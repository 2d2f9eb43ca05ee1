package import TenonCore
import TenonKV
package import TenonWire

/// The check of each request against the access rules, before any other work.
///
/// The check uses the keyspace in the request's header. The node later refuses the request if the
/// tablet belongs to another keyspace.
extension Node {
    /// Checks a request. Notes in `waiter` which rules have admitted it, and whether the answer
    /// must be recorded. May lower the limit of a scan.
    ///
    /// - Throws: `denied`, or `unavailable` if this node cannot decide yet.
    func admit(
        _ request: inout Request, _ waiter: inout RequestWaiter, _ signature: SignatureVerdict,
        now: Instant
    )
        throws(Refusal)
    {
        let (caller, keyspace) = (waiter.connection.caller, request.header.keyspace)
        try refresh(caller)
        waiter.rulesVersion = access.copy.rules.version
        guard request.body.isForData else {
            try requirePermission(request, nil, caller)
            if request.body.isAlwaysAudited {
                noteCommand(request.body, by: caller)
                waiter.followUp = FollowUp(event(for: request.body, by: caller), in: access.audit)
            }
            return
        }
        guard keyspace <= access.copy.rules.lastKeyspace || keyspace == .audit else {
            throw Tablet.rulesOutdated
        }
        let mode = access.copy.rules.audited.mode(of: keyspace)
        let isSystem = keyspace.isSystem || request.header.tablet == .directory
        let safeguards = access.copy.safeguards(of: keyspace)
        if mode == .off, !isSystem, case .none = safeguards, caller.mayUseAllData { return }
        let operation = try request.body.decodedOperation()
        try requirePermission(request, operation, caller)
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

    /// Checks a request that the server carries out itself.
    ///
    /// - Returns: the event that the server records with the outcome; nil if the request has none.
    package func admit(serverRequest request: Request, from connection: ConnectionID)
        throws(Refusal) -> AuditEvent?
    {
        guard let client = clients[connection], !client.isDismissed else {
            throw Refusal(.unavailable, "the connection is closing")
        }
        guard client.takesAnswers else { throw Node.answersUnread }
        try refresh(client.caller)
        try requirePermission(request, nil, client.caller)
        guard request.body.isAlwaysAudited else { return nil }
        noteCommand(request.body, by: client.caller)
        return event(for: request.body, by: client.caller)
    }

    /// Brings the rights of a caller up to date.
    private func refresh(_ caller: Caller) throws(Refusal) {
        guard access.copy.isKnown || caller.credential.isInsecure else {
            throw Tablet.rulesOutdated
        }
        let time = clock.runningTime ?? WallTime(milliseconds: 0)
        if !caller.isCurrent(rulesVersion: access.copy.rules.version, at: time) {
            caller.refresh(by: accessRules, at: time)
        }
        guard clock.time != nil || !caller.needsTime else {
            throw Refusal(
                .unavailable, "this node cannot check end dates until it knows the cluster's time",
                retryAfterMilliseconds: 100)
        }
    }

    private func requirePermission(_ request: Request, _ operation: Operation?, _ caller: Caller)
        throws(Refusal)
    {
        let reason =
            caller.principal.problem
            ?? denial(of: request, operation, caller).map { "\(caller.principal.name) \($0)" }
        if let reason { throw deny(request, operation, caller, because: reason) }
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
                    || accessRules.invitations.contains(where: {
                        $0.node == node && clock.eventTime < $0.until
                    })
            else {
                return "is no member, and its join token has expired: see `tenon node invite`"
            }
            return Permission.denialForNode(
                of: request.body, operation, in: keyspace, isMember: isMember, accessRules)
        }
        if keyspace == .audit, request.body.isForData {
            return Permission.denialInAudit(of: operation, for: caller, accessRules)
        }
        let reason = Permission.denial(of: request.body, operation, in: keyspace, for: caller)
        switch request.body {
        case .keys(.forBackup), .direct(.key(.enrolAgent)):
            return reason ?? Permission.denial(ofAgent: caller, accessRules.safeguards)
        default: return reason
        }
    }

    /// Records a denial, and returns its refusal.
    private func deny(
        _ request: Request, _ operation: Operation?, _ caller: Caller, because reason: String
    ) -> Refusal {
        counters.requestsDenied += 1
        var event = event(for: request, operation, by: caller, keysMax: 1)
        event.outcome = .denied
        access.audit.appendUntrusted(event)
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
        guard mode != .strict || access.audit.isEnabled else {
            throw Refusal(
                .denied, "the keyspace needs the audit log: start the node without --insecure")
        }
        let isRecorded = operation == nil ? mode == .all || mode == .strict : mode != .off
        var event = isRecorded ? event(for: request, operation, by: caller) : nil
        event?.evidence = evidence
        if mode == .strict, let event, !access.audit.hasSpace(for: event) { throw AuditQueue.full }
        let scan = try reserveScan(&request, caller, now: now)
        guard isRecorded || scan != nil else { return nil }
        let readsLifetime = if case .lifetime = request.body { true } else { false }
        return FollowUp(
            event, in: access.audit,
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
        switch access.scans.reserve(
            max(1, scan.limit), for: caller.principal.name, limit: limit, now: now)
        {
        case .granted(let reservation):
            scan.limit = min(scan.limit, reservation.items)
            request.body = .scan(scan)
            return reservation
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

    /// Returns the status as far as a caller may see it.
    ///
    /// A caller could guess the value in a small tablet from its content digest. So without the
    /// right to scan a tablet, the caller gets a digest that it can only compare between replicas.
    func status(for caller: Caller, now: Instant) -> NodeStatus {
        var status = status(now: now)
        for (place, shown) in status.tablets.enumerated() where shown.contentDigest != 0 {
            if let tablet = tablets.peek(shown.tablet), caller.mayScan(tablet) { continue }
            status.tablets[place].contentDigest = SipHash.hash(
                shown.contentDigest, key: accessRules.auditSecret)
        }
        return status
    }

    /// Returns the directory as far as a caller may see it.
    func describe(for caller: Caller) -> Directory {
        if caller.node != nil { return describe() }
        return caller.rights.duties.contains(.operator)
            ? describe() : describe().clipped(to: caller.rights)
    }
}

extension RequestBody {
    /// Whether the request reads or writes keys.
    var isForData: Bool {
        switch self {
        case .write, .get, .lifetime, .getMany, .scan, .watch, .backup: true
        case .describe, .status, .transferLeadership, .contentDigest, .compact, .direct,
            .injectFault,
            .clearFaults, .acceptClock, .accessReport, .keys, .security, .monitor:
            false
        }
    }

    /// Returns the operation of a write; nil for any other request.
    fileprivate func decodedOperation() throws(Refusal) -> Operation? {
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
