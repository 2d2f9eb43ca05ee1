package import TenonCore
package import TenonWire

/// The events of the audit log. The node decides about them, and the server signs and writes them.
extension Node {
    /// The time that a record may take before the status shows a warning.
    private static let auditDelayMax = TimeSpan.seconds(10)

    /// Whether the audit log has all events of this node.
    package var isAuditDrained: Bool { access.audit.isDrained }

    /// The time of the cluster; nil while unknown (Rule S2).
    package var clusterTime: WallTime? { clock.runningTime }

    /// Notes that the events of ``Effects/auditEvents`` are committed.
    package func auditRecorded() { access.audit.batchRecorded() }

    /// Queues an event that the server has seen, such as a refused connection.
    package func record(_ event: AuditEvent) {
        if event.outcome == .denied {
            access.audit.appendUntrusted(event)
        } else {
            access.audit.append(event)
        }
    }

    /// Sends the answers that waited for the audit log, and starts the next record.
    func continueAudit(now: Instant) {
        let audit = access.audit
        while let (waiter, held) = audit.takeAnswer(now: now) { answer(waiter, held) }
        guard !access.copy.rules.auditSecret.revealed.isEmpty, !isAuditTabletNew else { return }
        effects.auditEvents = audit.takeBatch(
            now: now, time: clock.eventTime, isUrgent: stopping.isUnderWay)
    }

    /// Whether the tablet of the audit log waits for its first replicas. Each attempt to write would
    /// then fetch the directory, which can be large.
    private var isAuditTabletNew: Bool {
        let all = cluster.directory.tablets
        return all.indices.last.map { all[$0].keyspace == .audit && all[$0].voters.isEmpty } == true
    }

    /// Records a new connection of a client. Nodes connect only to join and to write the audit log.
    func recordLogin(of caller: Caller) {
        guard access.audit.isEnabled, caller.node == nil else { return }
        caller.refresh(by: accessRules, at: clock.runningTime ?? WallTime(milliseconds: 0))
        var event = event("login", by: caller, detail: "certificate \(caller.credential.serial)")
        if caller.credential.token != nil {
            event.detail += " of \(caller.credential.holder), with a token"
        }
        if caller.principal.problem != nil { event.outcome = .denied }
        if caller.rights.isEmpty {
            access.audit.appendUntrusted(event)
        } else {
            access.audit.append(event)
        }
    }

    /// Records that a connection reads the audit log. An event for each read would keep a reader
    /// that follows the log busy with its own events.
    func recordFirstAuditRead(by caller: Caller) {
        guard !caller.hasReadAudit, caller.node == nil else { return }
        caller.hasReadAudit = true
        access.audit.append(event("audit read", by: caller))
    }

    private func event(_ verb: String, by caller: Caller, detail: String = "") -> AuditEvent {
        // The gateway records the address of its own client, in the event `login`.
        let (holder, address) = (caller.credential.holder, caller.credential.address)
        let source = holder.isNode && caller.node == nil ? "HTTP at \(holder)" : address
        return AuditEvent(
            verb, by: caller.principal.name, from: source, at: clock.eventTime,
            detail: detail)
    }

    /// Returns the event of a request, without keys.
    func event(for body: RequestBody, by caller: Caller) -> AuditEvent {
        let (verb, detail) = body.auditText
        return event(verb, by: caller, detail: detail)
    }

    /// Returns the event of a request, with its keyspace and its first `keysMax` keys.
    func event(
        for request: Request, _ operation: Operation?, by caller: Caller, keysMax: Int = .max
    ) -> AuditEvent {
        var event =
            operation.map { self.event($0.auditVerb, by: caller) }
            ?? event(for: request.body, by: caller)
        guard request.body.isForData else { return event }
        event.keyspace = request.header.keyspace
        // Without a copy, each key would keep all bytes that arrived with it in memory.
        event.keys = (operation?.auditKeys ?? request.body.auditKeys).prefix(keysMax).map {
            $0.compacted()
        }
        return event
    }

    /// Adds the state of duties and audit to a status.
    func reportAccess(in status: inout NodeStatus, now: Instant) {
        guard access.audit.isEnabled else { return }
        status.security = NodeStatus.mutualTLS
        status.warnings += access.serverWarnings
        status.counters.auditBytesWaiting = UInt64(access.audit.bytes)
        status.counters.auditEventsLost = access.audit.lostCount
        let mixed = accessRules.principalsWithMixedDuties
        if !mixed.isEmpty {
            status.warnings.append(
                "duties: not separated (\(mixed.prefix(5).joined(separator: ", ")))")
        }
        if access.audit.delay(now: now) > Node.auditDelayMax {
            status.warnings.append(
                "audit: the log is not writable; see the tablet of the keyspace audit")
        }
    }

    /// Replaces the server's warnings in the status, for example about certificates.
    package func setServerWarnings(_ warnings: [String]) { access.serverWarnings = warnings }
}
