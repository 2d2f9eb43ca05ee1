internal import Glibc
internal import Logging
internal import NIOCore
internal import NIOPosix
import TenonCore
internal import TenonDataDirectory
import TenonNode
internal import TenonNodeLoop
internal import TenonNodeSettings
import TenonOperations
import TenonText
internal import TenonRequestGate
import TenonWire

/// Runs one node on one event loop: passes events to the node, and performs the node's effects.
///
/// The first event of a turn schedules a task, which runs after all ready I/O and ends the node's
/// turn. So all requests that arrive together share one log write, and each connection gets one
/// write.
///
/// `@unchecked Sendable`: only `loop` uses the mutable state. Most methods do not check that their
/// caller is on `loop`.
final class NodeDriver: @unchecked Sendable {
    let loop: any EventLoop
    let sockets: SocketLoops
    let logger: Logger
    private let clock: any Clock
    let node: Node
    private let logThread: LogThread
    private let jobThreads: JobThreads

    private var clients: [ConnectionID: any ClientLine] = [:]
    private var peerLinks: [PeerLinkKey: PeerDialer] = [:]
    /// The newest link of each kind that a peer made to this node.
    private var inboundPeers: [PeerLinkKey: Socket] = [:]
    /// The refusals that ``noteRefusal(_:of:)`` has seen, at most ``refusalsToldMax``.
    private var refusalsTold: Set<String> = []
    private static let refusalsToldMax = 256
    private var nextConnection: UInt64 = 1
    private let turns: TurnScheduler
    /// The time at which the last turn was requested.
    private var turnRequestedAt = Instant.zero
    private var meter = TurnMeter()
    private var processor: ProcessorMeter
    private let timer: LoopTimer
    private var counterRounds = Cadence(.milliseconds(100))
    /// Less than the interval of the node's upkeep, so that no round of an idle node is skipped.
    private var healthRounds = Cadence(.milliseconds(90))
    private var backlogRounds = Cadence(.seconds(1))
    /// The reason why the node ended; nil while the node runs. An ended node sends nothing.
    private(set) var haltReason: String?
    private let halted: EventLoopPromise<ServerError?>
    /// Holds the lock that keeps other processes out of the data folder.
    private let folder: DataDirectory
    /// Nil without `--enable-fault-injection`. No request then passes through fault injection.
    let faults: NodeFaults?
    /// Nil without `--enable-fault-injection`.
    let faultyNames: FaultyNames?
    /// Nil with `--insecure`.
    private(set) var security: NodeSecurity?
    let monitoring: NodeMonitoring
    var repairs = RepairTrail()

    init(
        node: consuming Node, in folder: DataDirectory, logThread: LogThread, loop: any EventLoop,
        ioThreads: Int, workers: WorkerThreads?, clock: any Clock,
        logger: Logger, inbound: InboundBounds, faults: NodeFaults?,
        certificates: NodeCertificates?, monitoring: NodeMonitoring
    ) {
        self.node = node
        self.folder = folder
        self.logThread = logThread
        jobThreads = JobThreads(self.node.configuration.laneWidths)
        self.loop = loop
        self.clock = clock
        self.logger = logger
        self.inbound = inbound
        self.faults = faults
        faultyNames = faults == nil ? nil : FaultyNames(dataDirectory: folder.directory)
        self.monitoring = monitoring
        processor = ProcessorMeter(workers: workers)
        turns = TurnScheduler(on: loop)
        timer = LoopTimer(on: loop, delayMin: .milliseconds(1))
        sockets = SocketLoops(threads: ioThreads, beside: loop)
        halted = loop.makePromise(of: ServerError?.self)
        security = certificates.map {
            NodeSecurity($0, dataDirectory: folder.directory, driver: self)
        }
        faults?.linksChanged = { [weak self] in
            guard let self, let faults = self.faults else { return }
            for (key, dialer) in self.peerLinks {
                dialer.setFault(faults.fault(ofLinkTo: key.node))
            }
        }
    }

    /// Completes when the node ends: with the reason if it must end (Rules L6, I1), or with nil if
    /// it ends on request.
    var whenHalted: EventLoopFuture<ServerError?> { halted.futureResult }

    // MARK: Turns

    /// Requests a turn, which runs after the events that the loop is handling now.
    ///
    /// - Parameter endsTask: whether the call is the last step of a task of the loop.
    func wantTurn(endsTask: Bool = false) {
        guard !turns.isScheduled, haltReason == nil else { return }
        loop.preconditionInEventLoop()
        turnRequestedAt = clock.now
        // The input of I/O threads arrives in tasks, which may still wait.
        turns.schedule(atOnce: endsTask && sockets.group === loop) { self.turn() }
    }

    private func turn() {
        guard haltReason == nil else { return }
        // The effects of this turn can request the next turn, which changes ``turnRequestedAt``.
        let requestedAt = turnRequestedAt
        let (began, ownTime) = (clock.now, clock.wallTime)
        let effects = node.turn(now: began, wallTime: ownTime)
        perform(effects)
        guard haltReason == nil else { return }
        let now = clock.now
        noteTurn(now.since(requestedAt), effects)
        if healthRounds.beginIfDue(now: now) || effects.hasNewRules {
            let moment = ClusterMoment(
                time: node.clusterTime ?? ownTime, isAgreed: node.clusterTime != nil,
                epoch: node.rank, node: node.id)
            monitoring.observer.pulse(unreadyReasons: node.unreadyReasons(now: now), at: moment) {
                clock.now.since(began)
            }
        }
        if backlogRounds.beginIfDue(now: now) { reportBacklogs(now: now) }
        if let percent = processor.measureIfDue(now: now) {
            node.observe(busyPercent: percent, milliCores: processor.usableMilliCores)
        }
        let contested = processor.contestedMilliCores
        if processor.findsSurge(now: now) { node.observeSurge() }
        if processor.contestedMilliCores != contested {
            jobThreads.share(milliCores: processor.contestedMilliCores)
        }
        if node.wantsAnotherTurn { wantTurn() } else { setTimer(now: now) }
    }

    private func noteTurn(_ span: TimeSpan, _ effects: Effects) {
        let bytes =
            effects.peerOutput.reduce(0) { $0 + $1.bytes.count }
            + effects.clientOutput.reduce(0) { $0 + $1.bytes.count }
        node.observe(turn: span, cpuMicroseconds: meter.note(turn: span), bytesSent: bytes)
    }

    /// Schedules the node's next turn. Most deadlines move on before they are due, and the timer
    /// then follows without a turn.
    private func setTimer(now: Instant) {
        let deadline = node.nextDeadline
        timer.cancel(ifLongBefore: deadline)
        timer.set(for: deadline, now: now) {
            let now = self.clock.now
            guard now >= self.node.nextDeadline else { return self.setTimer(now: now) }
            self.wantTurn(endsTask: true)
        }
    }

    // MARK: Effects

    private func perform(_ effects: Effects) {
        for notice in effects.notices { report(notice) }
        if !effects.slowOperations.isEmpty { monitoring.observer.add(effects.slowOperations) }
        if !effects.loadSamples.isEmpty { monitoring.observer.add(effects.loadSamples) }
        if effects.hasNewRules { shareAccessRules() }
        if let reason = effects.halt { return halt(reason, isFinal: effects.isHaltFinal) }
        if let work = effects.logWork {
            logThread.perform(work, then: loop) { result in
                self.node.logFinished(result, now: self.clock.now)
                self.wantTurn(endsTask: true)
            }
        }
        let now = clock.now
        for output in effects.peerOutput {
            let key = PeerLinkKey(node: output.node, stream: output.stream)
            peerLinks[key]?.send(output.bytes, now: now)
        }
        for output in effects.clientOutput {
            if pass(output.bytes, to: output.connection) {
                send(output.bytes, on: output.connection)
            }
        }
        for (connection, span) in effects.clientsToPause { clients[connection]?.pause(for: span) }
        sockets.flush()
        for job in effects.jobs { start(job) }
        security?.perform(effects)
        if let wanted = effects.peersWanted { keepLinks(to: wanted) }
        for (connection, reason) in effects.clientsToClose { closeClient(connection, reason) }
        for (peer, _) in effects.peersToClose {
            for stream in [PeerStream.consensus, .bulk] {
                inboundPeers[PeerLinkKey(node: peer, stream: stream)]?.close()
            }
        }
    }

    private func start(_ job: BackgroundJob) {
        let loop = self.loop
        jobThreads.perform(job, mayPause: node.mayPause(after: job)) { outcome in
            loop.execute {
                self.node.jobFinished(job.id, outcome, now: self.clock.now)
                self.wantTurn()
            }
        }
    }

    private func halt(_ reason: String, isFinal: Bool) {
        guard haltReason == nil else { return }
        haltReason = reason
        logger.critical("\(reason)")
        if isFinal { recordFence() }
        halted.succeed(ServerError(reason, isFinal: isFinal))
    }

    private static let fenceWaitSeconds: Int = 10

    /// Waits for other writers of the identity first. The loop may block: the node has ended.
    private func recordFence() {
        guard jobThreads.awaitNodeFiles(seconds: Self.fenceWaitSeconds) else {
            return logger.error("the disk is busy: a restart learns the reason from a peer again")
        }
        do throws(FileError) {
            try node.recordFence()
        } catch {
            logger.error("the reason for this node's end is not saved in its folder: \(error)")
        }
    }

    /// Ends the node without an error.
    func stopGracefully() {
        guard haltReason == nil else { return }
        haltReason = "stopped"
        halted.succeed(nil)
    }

    // MARK: Start and end

    func start() {
        jobThreads.start()
        logThread.start()
    }

    /// Zeroes the log's reserved space step by step, so that a disk that fills up later does not
    /// stop the log (Rule L6).
    func prepareLogAhead() { logThread.beginZeroing() }

    /// Ends the threads, even if the node never served.
    func stop() {
        loop.execute {
            self.stopGracefully()
            self.timer.cancel()
        }
        security?.signatures.stop()
        jobThreads.stop()
        logThread.stop()
    }

    /// Connects to the given nodes, and closes the links to all others.
    func keepLinks(to nodes: [(node: NodeID, address: String)]) {
        loop.preconditionInEventLoop()
        let gone = peerLinks.filter { key, _ in !nodes.contains { $0.node == key.node } }
        for (key, dialer) in gone {
            dialer.stop()
            peerLinks.removeValue(forKey: key)
            linkDown(key, problem: "the node has no address", isReset: false)
        }
        for (node, text) in nodes {
            do {
                keepLinks(to: node, at: try NetworkAddress(parsing: text))
            } catch {
                logger.error("node \(node) cannot be reached: \(error)")
            }
        }
    }

    private func keepLinks(to node: NodeID, at address: NetworkAddress) {
        for stream in [PeerStream.consensus, .bulk] {
            let key = PeerLinkKey(node: node, stream: stream)
            if peerLinks[key]?.address == address { continue }
            if let old = peerLinks[key] {
                old.stop()
                linkDown(key, problem: "not at \(old.address); trying \(address)", isReset: false)
            }
            let dialer = PeerDialer(key: key, address: address, driver: self)
            peerLinks[key] = dialer
            if let faults { dialer.setFault(faults.fault(ofLinkTo: node)) }
            dialer.connect()
        }
    }

    var links: [PeerDialer] { Array(peerLinks.values) }

    /// Sends further messages through the successor of a link.
    func replaceLink(by dialer: PeerDialer, isReset: Bool) {
        peerLinks[dialer.key] = dialer
        linkDown(dialer.key, problem: "a certificate is being renewed", isReset: isReset)
    }

    /// The other nodes in this node's copy of the directory.
    var otherNodes: [(node: NodeID, address: String)] { node.cluster.addresses.wanted }

    func prepareToStop() {
        loop.preconditionInEventLoop()
        node.prepareToStop(now: clock.now)
        wantTurn()
    }

    var leadsNothing: Bool { node.leadsNothing }
    var nodeID: NodeID { node.id }
    var now: Instant { clock.now }
    var wallTime: WallTime { clock.wallTime }

    // MARK: Clients

    /// Bounds for the connections of clients, and for connections before their hello.
    var inbound: InboundBounds
    var takesClients: Bool { clients.count + 2 * inbound.tunnels < inbound.clientsMax }

    /// Returns the address at which a member has proved its identity; nil unless it answers there.
    func provenAddress(of member: NodeID) -> SocketAddress? {
        guard node.carriesTunnels(to: member, now: now) else { return nil }
        return peerLinks[PeerLinkKey(node: member, stream: .consensus)]?.provenAddress
    }

    func clientOpened(_ socket: any ClientLine, hello: ClientHello, as credential: Credential)
        -> ConnectionID
    {
        loop.preconditionInEventLoop()
        let connection = ConnectionID(nextConnection)
        nextConnection += 1
        clients[connection] = socket
        node.clientOpened(connection, hello: hello, as: credential, now: clock.now)
        wantTurn()
        return connection
    }

    func clientSent(
        _ frame: Frame, _ connection: ConnectionID, signature: SignatureVerdict = .unchecked,
        now: Instant
    ) {
        if handleServerRequest(frame, connection) || !passFrame(on: connection) { return }
        wantTurn()
        node.received(frame, from: connection, signature: signature, now: now)
    }

    func isOpen(_ connection: ConnectionID) -> Bool { clients[connection] != nil }

    /// Sends an answer of the server itself.
    func send(_ answer: Answer, to request: RequestID, on connection: ConnectionID) {
        var writer = ByteWriter()
        if let bytes = writer.frameIfFits(.answer, id: request, { answer.encode(to: &$0) }) {
            let refusal = Refusal(.tooLarge, "the answer has \(bytes) B, which no frame can hold")
            return send(.refusal(refusal), to: request, on: connection)
        }
        send(writer.take(), on: connection)
    }

    private func send(_ bytes: [UInt8], on connection: ConnectionID) {
        guard let socket = clients[connection] else { return }
        socket.send(bytes)
        if socket.backlogBytes > 0 {
            node.clientUnread(connection, bytes: socket.backlogBytes, now: clock.now)
        }
    }

    /// Tells the node that answers have left, so that the client's reads can continue.
    func clientRead(_ connection: ConnectionID, _ socket: any ClientLine) {
        node.clientUnread(connection, bytes: socket.backlogBytes, now: clock.now)
        if node.wantsAnotherTurn { wantTurn() }
    }

    /// Reports all backlogs, also empty ones. Otherwise a quiet client would seem to have stalled
    /// long ago, as soon as a large answer waits for an I/O thread.
    private func reportBacklogs(now: Instant) {
        for (connection, socket) in clients {
            node.clientUnread(connection, bytes: socket.backlogBytes, now: now)
        }
    }

    func clientClosed(_ connection: ConnectionID) {
        clients.removeValue(forKey: connection)
        faults?.clientCut.closed(connection)
        node.clientClosed(connection)
    }

    private func closeClient(_ connection: ConnectionID, _ reason: String) {
        guard let socket = clients[connection] else { return }
        logger.warning("closing client connection \(connection): \(reason)")
        socket.close()
    }

    /// Updates the counters that need system calls, before a request or a reading can see them.
    /// Does so at most ten times per second.
    func refreshCounters(now: Instant) {
        guard counterRounds.beginIfDue(now: now) else { return }
        node.counters.cpuMicroseconds = ProcessResources.cpuMicroseconds()
        node.counters.memoryResidentBytes = ProcessMemory()?.residentBytes ?? 0
        if let faults { node.counters.faultInjection = UInt64(1 + faults.count) }
    }

    /// Returns false if an injected fault keeps `output` from its client. The welcome passes,
    /// because without it no client could connect and end the fault.
    private func pass(_ output: [UInt8], to connection: ConnectionID) -> Bool {
        let kindAt = 8
        return output.count <= kindAt || output[kindAt] == FrameKind.serverWelcome.rawValue
            || passFrame(on: connection)
    }

    private func passFrame(on connection: ConnectionID) -> Bool {
        let verdict = faults?.clientCut.judge(on: connection) ?? .pass
        if verdict == .close { closeClient(connection, "an injected fault has dropped its frames") }
        return verdict == .pass
    }

    // MARK: Peers

    /// Passes a peer's hello to the node. Returns the reason if the node refuses the peer,
    /// otherwise nil.
    func peerHeard(_ hello: PeerHello, isAnswer: Bool) -> String? {
        let refusal = node.heard(hello, isAnswer: isAnswer, now: clock.now)
        wantTurn()
        return refusal
    }

    /// Registers the connection of a peer that the node has welcomed. An older connection of the
    /// same kind is closed, because a newer boot of the peer may have replaced its process (Rule
    /// I2).
    ///
    /// Answers to the peer use this node's own link, so that link connects at once.
    func peerOpened(_ key: PeerLinkKey, _ socket: Socket) {
        inboundPeers.updateValue(socket, forKey: key)?.close()
        peerLinks[key]?.connectNow()
    }

    func peerClosed(_ key: PeerLinkKey, _ socket: Socket) {
        if inboundPeers[key] === socket { inboundPeers.removeValue(forKey: key) }
    }

    func hello(to receiver: NodeID, stream: PeerStream) -> PeerHello {
        node.hello(to: receiver, stream: stream)
    }

    func peerSent(_ frame: Frame, from peer: NodeID, _ stream: PeerStream, now: Instant) {
        node.received(frame, from: peer, stream, now: now)
        wantTurn()
    }

    /// Whether the log does not contain this refusal of `node` yet. Remembers the refusal, so the
    /// next call returns false.
    func noteRefusal(_ refusal: String, of node: NodeID) -> Bool {
        if refusalsTold.count >= NodeDriver.refusalsToldMax { refusalsTold.removeAll() }
        return refusalsTold.insert("\(node) \(refusal)").inserted
    }

    func linkUp(_ key: PeerLinkKey) {
        node.linkUp(key.node, key.stream, now: now)
        wantTurn()
    }

    /// Tells the node how many bytes of a link are not written to the socket yet.
    func linkHolds(_ key: PeerLinkKey, unwrittenBytes: Int) {
        node.linkHolds(key.node, key.stream, unwrittenBytes: unwrittenBytes)
        if node.wantsAnotherTurn { wantTurn() }
    }

    func linkDown(_ key: PeerLinkKey, problem: String, isReset: Bool) {
        node.linkDown(
            key.node, key.stream, problem: problem, isReset: isReset, now: clock.now)
        wantTurn()
    }
}

/// Identifies a link by the other node and the kind of its messages.
struct PeerLinkKey: Hashable {
    var node: NodeID
    var stream: PeerStream
}
