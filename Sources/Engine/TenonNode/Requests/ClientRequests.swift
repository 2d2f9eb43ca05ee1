import TenonControl
import TenonCore
import TenonDataDirectory
import TenonNodeLoop
import TenonNodeSettings
import TenonPeerWire
import TenonPeers
import TenonRaft
import TenonReplica
import TenonReplicaHost
import TenonRequestGate
import TenonWaiting
import TenonWire

/// Takes the requests of clients through the checks, and into their tablets.
///
/// `RequestChecks.swift` has the list of checks, and `Tablet+WritePath.swift` the further way.
final class ClientRequests {
    let loop: NodeLoop
    let configuration: NodeConfiguration
    let cluster: ClusterView
    let peers: Peers
    let gate: RequestGate
    let access: AccessCheck
    let tablets: TabletTable
    let space: SharedSpace
    let replicas: ReplicaLifeCycle
    private let control: Control
    private let reporter: StatusReporter

    /// The load of the tablets that are led here, by which the directory balances (Rule D1).
    var loads = LoadReporter()

    init(
        _ loop: NodeLoop, _ peers: Peers, _ gate: RequestGate, _ control: Control,
        _ reporter: StatusReporter, _ host: ReplicaHost
    ) {
        self.loop = loop
        configuration = loop.configuration
        cluster = loop.cluster
        self.peers = peers
        self.gate = gate
        access = gate.access
        self.control = control
        self.reporter = reporter
        tablets = host.tablets
        space = host.space
        replicas = host.replicas
    }

    /// Handles a frame of a client. An unreadable request ends the connection, because the
    /// client's other requests may be wrong as well.
    func received(
        _ frame: Frame, from client: ClientConnection, _ signature: SignatureVerdict, now: Instant
    ) {
        gate.meter.now = now
        // A client that has written here must know the term, or an older primary could win it back.
        if let side = access.copy.side, side.term != client.toldTerm {
            welcomeAgain(client, now: now)
        }
        do {
            switch frame.kind {
            case .request:
                try begin(frame.id, bytes: frame.body.count, of: client, signature, now: now) {
                    try Request(from: frame.body)
                }
                gate.sampler.count(frame.body, of: client.account)
            case .requestBatch:
                let batch = try RequestBatch(from: frame.body)
                // The checks find the principal.
                defer { gate.sampler.count(batch, of: client.account) }
                if beginTogether(batch, of: client, now: now) { return }
                for member in batch.members {
                    begin(member.id, bytes: member.countedBytes, of: client, .unchecked, now: now) {
                        batch.request(of: member)
                    }
                }
            default:
                throw DecodingError.unknownKind(
                    field: "frame of a client", value: UInt64(frame.kind.rawValue))
            }
        } catch {
            gate.dismiss(client, "malformed request: \(error)")
        }
    }

    /// Tells a client the present time and term, unless its connection is closed.
    func welcomeAgain(_ client: ClientConnection?, now: Instant) {
        guard let client else { return }
        gate.welcome(client, (peers.formation.cluster, peers.identity.epoch), now: now)
    }

    /// Starts all requests of a batch, or returns false and starts none.
    private func beginTogether(_ batch: RequestBatch, of client: ClientConnection, now: Instant)
        -> Bool
    {
        let members = batch.members
        let bytes = batch.members.countedBytes
        var whole = WholeBatch(batch, of: client)
        guard gate.hasMemory(for: members.count, bytes: bytes, of: client),
            let tablet = try? findTablet(for: &whole), (try? check(&whole, at: tablet)) != nil,
            !whole.isWrite || tablet.makeRoom(for: batch, reading: whole.reads),
            let ticket = gate.admission.start(batch, of: client)
        else { return false }
        var waiter = client.began(members[0].id, count: members.count, bytes: bytes, now: now)
        waiter.members = members
        waiter.ticket = ticket
        waiter.rulesVersion = access.copy.rules.version
        gate.meter.began(batch.request(of: members[0]), &waiter)
        loop.counters.requests += UInt64(members.count)
        tablet.countRequests(members.count, now: now)
        if configuration.balanceAboveRate > 0 { loads.count(batch, on: tablet, now: now) }
        if whole.isWrite {
            space.accept(members.payloadBytes)
            tablet.submit(batch, reading: whole.reads, for: waiter, now: now)
        } else {
            let timeout = members.reduce(TimeSpan.zero) { max($0, $1.timeout) }
            tablet.submit(.batch(batch.body), .none, for: waiter, deadline: now + timeout, now: now)
        }
        return true
    }

    /// Starts or refuses a single request. `decode` runs only if the client has memory for it.
    @inline(__always)
    private func begin(
        _ id: RequestID, bytes: Int, of client: ClientConnection, _ signature: SignatureVerdict,
        now: Instant, decode: () throws -> Request
    ) rethrows {
        loop.counters.requests += 1
        let hasMemory = gate.hasMemory(for: 1, bytes: bytes, of: client)
        var waiter = client.began(id, bytes: hasMemory ? bytes : 0, now: now)
        guard hasMemory else { return gate.answer(waiter, .refusal(Self.tooManyRequests)) }
        let request = try decode()
        gate.meter.began(request, &waiter)
        var single = SingleRequest(consume request, consume waiter, signature: signature, now: now)
        run(&single)
    }

    private static let tooManyRequests = Refusal(
        .overloaded, "too many requests of this connection wait for an answer, or too many bytes",
        retryAfterMilliseconds: 20)

    /// Checks a single request, and passes it to its tablet.
    private func run(_ single: inout SingleRequest) {
        do throws(Stop) {
            let tablet = try findTablet(for: &single)
            try check(&single, at: tablet)
            submit(single, to: tablet)
        } catch {
            if case .answer(let answer) = error { gate.answer(single.waiter, answer) }
        }
    }

    private func submit(_ single: SingleRequest, to tablet: Tablet) {
        let now = single.now
        let deadline = now + .milliseconds(Int(single.header.timeoutMilliseconds))
        if single.isWrite {
            space.accept(single.command.count)
            return tablet.submit(
                single.command, reading: single.keysRead, for: single.waiter, deadline: deadline,
                now: now)
        }
        let waiter = single.waiter
        func read(_ question: PendingRead.Question, _ staleness: Staleness) {
            tablet.submit(question, staleness, for: waiter, deadline: deadline, now: now)
        }
        switch single.request.body {
        case .get(let key, let at, let staleness): read(.get(key, at: at), staleness)
        case .lifetime(let key, let staleness): read(.lifetime(key, at: single.mark), staleness)
        case .getMany(let keys, let at, let staleness): read(.getMany(keys, at: at), staleness)
        case .scan(let scan): read(.scan(scan), scan.staleness)
        case .cut(let cut): read(.cut(cut), cut.staleness)
        case .watch(let watch): read(.watch(watch), watch.staleness)
        case .backup(let backup): read(.backup(backup), single.request.body.staleness)
        case .accessReport:
            let refusal = control.replica.refusalUnlessLed(tablet)
            gate.answer(
                waiter, refusal.map(Answer.refusal) ?? .document(control.rules.report().encoded()))
        case .keys(let asked):
            gate.answer(
                waiter,
                control.keys.answer(asked, of: waiter.client.caller, on: tablet, now: now)
            )
        case .direct(let order):
            control.orders.submit(order, in: single.request, for: waiter, to: tablet, now: now)
        case .transferLeadership(let node):
            let isDryRun = single.request.isDryRun
            gate.answer(waiter, tablet.transferLeadership(to: node, isDryRun: isDryRun, now: now))
        case .contentDigest: gate.answer(waiter, tablet.orderContentDigest())
        case .write, .describe, .status, .activity, .injectFault, .clearFaults, .acceptClock,
            .security,
            .monitor, .compact:
            preconditionFailure("request \(waiter.request) has passed no check for a tablet")
        }
    }

    // MARK: Requests for the node

    /// Returns the answer to a request that needs no tablet; nil for all other requests.
    func answerWithoutTablet(_ single: SingleRequest) throws(Stop) -> Answer? {
        let body = single.request.body
        let client = single.waiter.client
        let now = single.now
        switch body {
        case .describe, .status, .activity, .accessReport, .keys:
            try Stop.ifRefused(surveyRefusal(of: body, for: client, now: now))
        default: break
        }
        switch body {
        case .describe:
            return .directory(access.clip(control.directory.describe(), for: client.caller))
        case .status: return .status(reporter.status(for: client.caller, now: now))
        case .activity:
            try checkEpoch(of: single)
            let time = loop.clock.runningTime.map(Timestamp.init) ?? .zero
            let replicas = tablets.all.compactMap(\.status.activity)
            return .document(NodeActivity(at: time, replicas).encoded())
        case .injectFault, .clearFaults: return .refusal(Self.faultsDenied)
        case .security(.checkMasterKey): return control.keys.checkMasterKey()
        case .security: return .refusal(Self.noCertificates)
        case .monitor: return .refusal(Refusal(.invalid, "only a server keeps observations"))
        case .acceptClock where single.request.isDryRun:
            return control.time.rehearseAcceptance(now: now)
        case .acceptClock: return control.time.acceptClock(now: now)
        case .compact(let keyspace):
            try checkEpoch(of: single)
            guard !single.request.isDryRun else { return .done }
            space.purgeFully(tablets.all.filter { $0.keyspace == keyspace })
            return .done
        default: return nil
        }
    }

    /// The answer to an order that injects or clears faults. A server with fault injection carries
    /// out such orders itself, and does not pass them to the node.
    private static let faultsDenied = Refusal(
        .denied,
        "fault injection is disabled on this node; to enable it for tests, start it with "
            + "`tenon serve --enable-fault-injection`")

    private static let noCertificates = Refusal(
        .invalid, "this node runs with --insecure, and has no certificates and no audit log")

    /// Returns a refusal if a client may not get a status or a directory now.
    private func surveyRefusal(of body: RequestBody, for client: ClientAccount, now: Instant)
        -> Refusal?
    {
        guard client.takesAnswers else { return .answersUnread }
        let records = cluster.directory.tablets.count + cluster.directory.keyspaces.count
        // The estimated work, in microseconds.
        let work =
            if case .describe = body { 10 + records / 4 } else {
                50 + tablets.count * 2
            }
        return gate.admission.surveyRefusal(
            costing: .microseconds(work), by: client.caller, now: now)
    }

    // MARK: Requests that wait

    /// Returns held reads to their tablets, if their clients have read other answers meanwhile.
    /// Then starts the requests whose turn has come.
    func resumeWaiting(now: Instant) {
        for held in gate.takeHeldReads() {
            _ = tablets.prepare(held.waiter.tablet)
            if let refusal = held.resume(now) { gate.answer(held.waiter, .refusal(refusal)) }
        }
        guard gate.admission.hasWaiting else { return }
        gate.startQueued(now: now, refused: noteRefusal) {
            var single = SingleRequest($0.request, $0.waiter, signature: nil, now: now)
            run(&single)
        }
    }

    /// Runs all checks of a request again, including those of its rights.
    func runAgain(_ request: Request, for waiter: RequestWaiter, now: Instant) {
        var single = SingleRequest(request, waiter, signature: .unchecked, now: now)
        run(&single)
    }

    /// Tells a tablet that the gate has refused a part of a transaction.
    func noteRefusal(of request: Request) {
        guard case .write(let command) = request.body, Command.isPrepare(command) else { return }
        tablets.peek(request.header.tablet)?.perform(.noteRefusal(of: command))
    }

    /// Reports the load of the tablets that are led here, if that is due (Rule D1).
    func reportLoad(now: Instant) {
        let leader = cluster.leader
        guard cluster.hasLiveDirectory,
            let load = loads.takeReport(
                for: leader, of: tablets, in: cluster.versionInForce, now: now)
        else { return }
        peers.tell(.load(load), to: leader)
    }

    /// Refuses late requests, and reports this node's use of the quotas.
    func runUpkeep(now: Instant) {
        let lag = peers.heartbeats.roundTrips.lag(toMajorityOf: peers.heartbeats.peers.count + 1)
        gate.refuseLate(now: now, lag: lag, refused: noteRefusal)
        let use = gate.admission.reportUse(now: now) {
            tablets.peek($0)?.status.sizeForQuota
        }
        for piece in use.pieces {
            peers.sendToAll(.cluster(.quotaUse(piece)))
        }
        for id in gate.admission.takeTabletsToFlush(now: now) {
            guard let tablet = tablets.peek(id), tablet.servesAsLeader else { continue }
            tablet.perform(.flush)
            tablets.touch(tablet)
            loop.wantTurn()
        }
    }
}
