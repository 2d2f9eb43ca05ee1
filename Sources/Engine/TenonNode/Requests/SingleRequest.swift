import TenonCore
import TenonKV
import TenonNodeLoop
import TenonNodeSettings
import TenonReplica
import TenonRequestGate
import TenonWaiting
import TenonWire

/// One request, which the checks can refuse, queue or record.
struct SingleRequest: Arrival {
    private(set) var request: Request
    private(set) var waiter: RequestWaiter
    /// The checked command of a write, with the terms of its keyspace; empty for other requests.
    private(set) var command = Bytes()
    /// The keys that the command reads when it is applied.
    private(set) var keysRead: [KeyRead] = []
    /// The version at which a standby reads; nil on a primary (Rule B9).
    private(set) var mark: Timestamp?
    private var participants: [Participant] = []
    private var session: Session?
    /// Nil if the rights were checked before the request waited for its turn.
    private let signature: SignatureVerdict?
    let now: Instant

    init(
        _ request: consuming Request, _ waiter: consuming RequestWaiter,
        signature: SignatureVerdict?, now: Instant
    ) {
        self.request = request
        self.waiter = waiter
        self.signature = signature
        self.now = now
    }

    var header: RequestHeader { request.header }
    var clusterVersion: ClusterVersion { request.body.clusterVersion }
    var isWrite: Bool { if case .write = request.body { true } else { false } }

    var isForData: Bool { request.body.isForData }
    var isGet: Bool { if case .get = request.body { true } else { false } }

    mutating func checkRights(_ requests: ClientRequests) throws(Stop) {
        guard let signature else { return }
        do throws(Refusal) {
            try requests.access.admit(&request, &waiter, signature, now: now)
        } catch {
            throw .answer(.refusal(error))
        }
    }

    func checkDestination(_ requests: ClientRequests) throws(Stop) {
        guard !isForData else { return }
        if let answer = try requests.answerWithoutTablet(self) { throw .answer(answer) }
    }

    mutating func check(_ side: SideCheck, _ requests: ClientRequests) throws(Stop) {
        if !side.isPrimary {
            mark = requests.cluster.directory.standby?.mark(in: request.header.epoch)
        }
        let time = requests.loop.clock.time
        guard let answer = side.answer(to: &request, readAt: mark ?? .zero, at: time) else {
            return
        }
        switch answer {
        case .refusal: requests.noteRefusal(of: request)
        // The welcome corrects the client's estimate of the time.
        case .outcome: requests.welcomeAgain(requests.gate[waiter.client.id], now: now)
        default: break
        }
        throw .answer(answer)
    }

    func checkKeyspace(of tablet: Tablet, _ requests: ClientRequests) throws(Stop) {
        try Stop.ifRefused(tablet.keyspaceGate.refusal(of: request, by: waiter.client.caller))
    }

    mutating func awaitTurn(at tablet: Tablet, _ requests: ClientRequests) throws(Stop) {
        let staleness: Staleness = waiter.kind.isWrite ? .none : request.body.staleness
        let isStale = if case .none = staleness { false } else { true }
        // A request that the tablet will only redirect uses no quota.
        if tablet.isLeader || isStale {
            var tenant = waiter.kind == .scan ? tablet.tenant(of: request) : header.keyspace
            // The primary has applied the quotas to the writes of a follower.
            if header.trace.isReplay { tenant = .streams }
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
        if case .write(let sent) = request.body { command = sent }
        var checked: CheckedCommand
        do throws(CommandRefusal) {
            checked = try StateMachine.validate(command, bounds: tablet.bounds)
            try requests.access.imposeTerms(on: &command, &checked, in: tablet.keyspace)
            if requests.awaitsSafeDefaults { command = try checked.askToKeepLifetimes(in: command) }
        } catch {
            throw .answer(.refusal(Refusal(error)))
        }
        try Stop.ifRefused(tablet.adoptionRefusal(of: checked))
        if checked.deletesRange { requests.access.auditRangeDeletion(request, &waiter) }
        keysRead = checked.keysRead
        participants = checked.participants
        session = checked.session
    }

    func checkSpace(of tablet: Tablet, _ requests: ClientRequests) throws(Stop) {
        guard let refusal = requests.space.refusal(of: command, on: tablet, now: now)
        else { return }
        if refusal.reason == .diskFull { tablet.perform(.noteRefusal(of: command)) }
        throw .answer(.refusal(refusal))
    }

    func checkParticipants(beside tablet: Tablet, _ requests: ClientRequests) throws(Stop) {
        guard !participants.isEmpty else { return }
        try Stop.ifRefused(requests.participantRefusal(of: participants, on: tablet))
    }

    func checkQuotas(of tablet: Tablet, _ requests: ClientRequests) throws(Stop) {
        let admission = requests.gate.admission
        guard tablet.isLeader, tablet.sharesSessions || admission.limitsBytes,
            !header.trace.isReplay,
            let refusal = tablet.sessionRefusal(of: session, by: waiter, now: now)
                ?? admission.quotaRefusal(
                    of: command, in: tablet.keyspace, by: waiter.client.caller)
        else { return }
        tablet.perform(.noteRefusal(of: command))
        reached(.quotaRefused)
        throw .answer(.refusal(refusal))
    }
}
