import TenonCore
import TenonKV
import TenonWire

/// One request, which the checks can refuse, queue or record.
struct SingleRequest: Arrival {
    private(set) var request: Request
    private(set) var waiter: RequestWaiter
    /// The checked command of a write, with the terms of its keyspace.
    private(set) var write: (command: Bytes, checked: CheckedCommand)?
    /// Nil if the rights were checked before the request waited for its turn.
    private let signature: SignatureVerdict?
    let now: Instant

    init(_ request: Request, _ waiter: RequestWaiter, signature: SignatureVerdict?, now: Instant) {
        (self.request, self.waiter, self.signature, self.now) = (request, waiter, signature, now)
    }

    var header: RequestHeader { request.header }
    var logicVersion: LogicVersion { request.body.logicVersion }
    var isWrite: Bool { if case .write = request.body { true } else { false } }

    mutating func checkRights(_ requests: ClientRequests) throws(Stop) {
        guard let signature else { return }
        do throws(Refusal) {
            try requests.access.admit(&request, &waiter, signature, now: now)
        } catch {
            throw .answer(.refusal(error))
        }
    }

    func checkDestination(_ requests: ClientRequests) throws(Stop) {
        guard !request.body.isForData else { return }
        if let answer = try requests.answerWithoutTablet(self) { throw .answer(answer) }
    }

    func checkKeyspace(of tablet: Tablet, _ requests: ClientRequests) throws(Stop) {
        try Stop.ifRefused(tablet.keyspaceGate.refusal(of: request, by: waiter.connection.caller))
        guard case .scan = request.body else { return }
        try Stop.ifRefused(
            requests.owner.merges.keepBorders(
                of: tablet, for: request.body, of: waiter.connection, now: now))
    }

    mutating func awaitTurn(at tablet: Tablet, _ requests: ClientRequests) throws(Stop) {
        let staleness: Staleness = waiter.kind.isWrite ? .none : request.body.staleness
        let isStale = if case .none = staleness { false } else { true }
        // A request that the tablet will only redirect uses no quota.
        if tablet.isLeader || isStale {
            let tenant = waiter.kind == .scan ? tablet.tenant(of: request) : header.keyspace
            switch requests.gate.awaitTurn(for: request, of: tenant, &waiter, now: now) {
            case .now: break
            case .queued: throw .leftToGate
            case .refused:
                requests.noteRefusal(of: request)
                throw .leftToGate
            }
        }
        tablet.countRequests(1, now: now)
        // Stale reads would not follow the leadership to another node.
        if tablet.isLeader, !isStale, requests.configuration.balanceAboveRate > 0 {
            requests.loads.count(request.body, on: tablet, now: now)
        }
    }

    mutating func checkCommand(for tablet: Tablet, _ requests: ClientRequests) throws(Stop) {
        guard case .write(var command) = request.body else { return }
        var checked: CheckedCommand
        do throws(CommandRefusal) {
            checked = try StateMachine.validate(command, bounds: tablet.bounds)
            try requests.access.imposeTerms(on: &command, &checked, in: tablet.keyspace)
        } catch {
            throw .answer(.refusal(Refusal(error)))
        }
        try Stop.ifRefused(
            checked.logicVersion.flatMap(requests.refusal(needing:))
                ?? tablet.adoptionRefusal(of: checked))
        write = (command, checked)
    }

    func checkSpace(of tablet: Tablet, _ requests: ClientRequests) throws(Stop) {
        guard let command = write?.command,
            let refusal = requests.space.refusal(of: command, on: tablet, now: now)
        else { return }
        if refusal.reason == .diskFull { tablet.noteRefusal(of: command) }
        throw .answer(.refusal(refusal))
    }

    func checkParticipants(beside tablet: Tablet, _ requests: ClientRequests) throws(Stop) {
        guard let participants = write?.checked.participants, !participants.isEmpty else { return }
        try Stop.ifRefused(requests.participantRefusal(of: participants, on: tablet))
    }

    func checkQuotas(of tablet: Tablet, _ requests: ClientRequests) throws(Stop) {
        let admission = requests.gate.admission
        guard tablet.isLeader, tablet.sharesSessions || admission.limitsBytes, let write,
            let refusal = tablet.sessionRefusal(of: write.checked.session, by: waiter, now: now)
                ?? admission.quotaRefusal(
                    of: write.command, in: tablet.keyspace, by: waiter.connection.caller)
        else { return }
        tablet.noteRefusal(of: write.command)
        reached(.quotaRefused)
        throw .answer(.refusal(refusal))
    }
}
