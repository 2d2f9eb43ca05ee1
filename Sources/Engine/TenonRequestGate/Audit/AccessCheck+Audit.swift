package import TenonCore
import TenonNodeLoop
import TenonNodeSettings
package import TenonWaiting
package import TenonWire

/// The events of the audit log. The node decides about them, and the server signs and writes them.
extension AccessCheck {
    /// The time that a record may take before the status shows a warning.
    private static let auditDelayMax = TimeSpan.seconds(10)

    /// Queues an event that the server has seen, such as a refused connection.
    package func record(_ event: AuditEvent) {
        if event.outcome == .denied {
            audit.appendUntrusted(event)
        } else {
            audit.append(event)
        }
    }

    /// Starts the next record, if it is due.
    func continueAudit(now: Instant) {
        guard audit.isBatchDue(now: now, isUrgent: loop.isStopping) else { return }
        guard !copy.rules.auditSecret.revealed.isEmpty, !isAuditTabletNew else { return }
        loop.effects.auditEvents = audit.takeBatch(
            now: now, time: clock.eventTime, isUrgent: loop.isStopping)
    }

    /// Whether the tablet of the audit log waits for its first replicas. Each attempt to write
    /// would then fetch the directory, which can be large.
    private var isAuditTabletNew: Bool {
        let all = cluster.directory.tablets
        return all.indices.last.map { all[$0].keyspace == .audit && all[$0].voters.isEmpty } == true
    }

    /// Records the address of a tunnel's client. The target sees only the address of this node.
    package func recordTunnel(of credential: Credential, to target: NodeID) {
        recordLogin(of: Caller(credential), tunnelTo: target)
    }

    /// Records a new connection of a client. Nodes connect only to join and to write the audit log.
    func recordLogin(of caller: Caller, tunnelTo target: NodeID? = nil) {
        guard audit.isEnabled, caller.node == nil else { return }
        caller.refresh(by: rules, at: clock.runningTime ?? WallTime(milliseconds: 0))
        var event = event("login", by: caller, detail: "certificate \(caller.credential.serial)")
        if caller.credential.token != nil {
            event.detail += " of \(caller.credential.holder), with a token"
        }
        if let target { event.detail += ", tunnel to \(Holder.node(target))" }
        if caller.principal.problem != nil { event.outcome = .denied }
        if caller.rights.isEmpty {
            audit.appendUntrusted(event)
        } else {
            audit.append(event)
        }
    }

    /// Records that a connection reads the audit log. An event for each read would keep a reader
    /// that follows the log busy with its own events.
    func recordFirstAuditRead(by caller: Caller) {
        guard !caller.hasReadAudit, caller.node == nil else { return }
        caller.hasReadAudit = true
        audit.append(event("audit read", by: caller))
    }

    /// Returns an event of a caller, at the present time.
    func event(_ verb: String, by caller: Caller, detail: String = "") -> AuditEvent {
        let source = caller.source
        return AuditEvent(
            verb, by: source.principal, from: source.address, at: clock.eventTime, detail: detail)
    }

    /// Returns the event of a request, without keys.
    package func event(for body: RequestBody, by caller: Caller) -> AuditEvent {
        let (verb, detail) = body.auditText
        return event(verb, by: caller, detail: detail)
    }

    /// Returns the event of a request, with its keyspace and its first `keysMax` keys.
    func event(
        for request: Request, _ operation: Operation?, by caller: Caller, keysMax: Int = .max
    ) -> AuditEvent {
        var event =
            operation.map { self.event($0.auditVerb, by: caller, detail: $0.auditDetail) }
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
    package func reportAccess(in status: inout NodeStatus, now: Instant) {
        if !loop.configuration.assumedHolds.isEmpty {
            status.warn(
                .assumedHold,
                "holds: the node runs with --assume-hold; run `tenon keyspace hold`, and restart "
                    + "the node without the option")
        }
        guard audit.isEnabled else { return }
        status.warn(.lockout, rules.lockoutWarning(at: clock.eventTime))
        status.security = NodeStatus.mutualTLS
        status.problems += serverWarnings
        status.counters.auditBytesWaiting = UInt64(audit.bytes)
        status.counters.auditEventsLost = audit.lostCount
        let mixed = rules.principalsWithMixedDuties
        if !mixed.isEmpty {
            status.warn(
                .duties, "duties: not separated (\(mixed.prefix(5).joined(separator: ", ")))")
        }
        if audit.delay(now: now) > Self.auditDelayMax {
            status.warn(
                .auditLog, "audit: the log is not writable; see the tablet of the keyspace audit")
        }
    }

    /// Writes an operator's command to the log. The details of access rules are only for auditors.
    package func noteCommand(_ body: RequestBody, by caller: Caller) {
        // Operators must not learn that an auditor searches the audit log.
        if case .security(.digest) = body { return }
        var (verb, detail) = body.auditText
        if case .direct(.access) = body { detail = "" }
        if case .direct(.recordDrill(let record, _)) = body { detail = record.auditDetail }
        if !detail.isEmpty { verb += " \(detail)" }
        loop.notice(.info, .command, "\(caller.principal.name) orders: \(verb)")
    }
}
