internal import Glibc
internal import Logging
internal import NIOCore
internal import NIOPosix
import TenonCore
import TenonNode
import TenonOperations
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
    let logger: Logger
    private let clock: any Clock
    let node: Node
    private let logThread: LogThread
    private let jobThreads: JobThreads

    private var clients: [ConnectionID: any Channel] = [:]
    /// Clients whose sockets had not taken all answers at the last check.
    private var slowClients: Set<ConnectionID> = []
    private var peerLinks: [PeerLinkKey: PeerDialer] = [:]
    /// The newest link of each kind that a peer made to this node.
    private var inboundPeers: [PeerLinkKey: any Channel] = [:]
    /// The refusals that ``noteRefusal(_:of:)`` has seen, at most ``refusalsToldMax``.
    private var refusalsTold: Set<String> = []
    private static let refusalsToldMax = 256
    private var nextConnection: UInt64 = 1
    private let turns: TurnScheduler
    /// The time at which the last turn was requested.
    private var turnRequestedAt = Instant.zero
    /// The processor time of the event loop's thread at the end of the last turn, in microseconds.
    private var cpuAtLastTurn: UInt64 = 0
    private var timer: Scheduled<Void>?
    private var timerDue = Instant.distantFuture
    private var resources = ProcessResources()
    /// The reason why the node ended; nil while the node runs. An ended node sends nothing.
    private(set) var haltReason: String?
    private let halted: EventLoopPromise<ServerError?>
    /// Holds the lock that keeps other processes out of the data folder.
    private let folder: NodeFolder
    /// Nil without `--enable-fault-injection`. No request then passes through fault injection.
    let faults: NodeFaults?
    /// Nil without `--enable-fault-injection`.
    let faultyNames: FaultyNames?
    /// Nil with `--insecure`.
    private(set) var security: NodeSecurity?
    let monitoring: NodeMonitoring

    init(
        node: consuming Node, in folder: NodeFolder, logThread: LogThread, loop: any EventLoop,
        clock: any Clock,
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
        faultyNames = faults == nil ? nil : FaultyNames(dataFolder: folder.directory)
        self.monitoring = monitoring
        turns = TurnScheduler(on: loop)
        halted = loop.makePromise(of: ServerError?.self)
        security = certificates.map { NodeSecurity($0, dataFolder: folder.directory, driver: self) }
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
    func wantTurn() {
        loop.preconditionInEventLoop()
        guard !turns.isScheduled, haltReason == nil else { return }
        turnRequestedAt = clock.now
        turns.schedule { self.turn() }
    }

    private func turn() {
        guard haltReason == nil else { return }
        // The effects of this turn can request the next turn, which changes ``turnRequestedAt``.
        let requestedAt = turnRequestedAt
        let effects = node.turn(now: clock.now, wallTime: clock.wallTime)
        perform(effects)
        guard haltReason == nil else { return }
        noteTurn(since: requestedAt, effects)
        refreshCounters()
        if node.wantsAnotherTurn { wantTurn() }
        scheduleTimer()
    }

    private func noteTurn(since requestedAt: Instant, _ effects: Effects) {
        // Between two turns, the loop sleeps or reads the input of the next turn.
        let cpu = ProcessResources.threadCPUMicroseconds
        let bytes =
            effects.peerOutput.reduce(0) { $0 + $1.bytes.count }
            + effects.clientOutput.reduce(0) { $0 + $1.bytes.count }
        node.observe(
            turn: clock.now.since(requestedAt), cpuMicroseconds: cpu - cpuAtLastTurn,
            bytesSent: bytes)
        cpuAtLastTurn = cpu
    }

    /// Schedules the node's next turn. One timer is enough: if the timer fires too early, the turn
    /// finds no work.
    private func scheduleTimer() {
        let due = node.nextDeadline
        guard due < timerDue else { return }
        timer?.cancel()
        timerDue = due
        let delay = max(1_000_000, due.since(clock.now).nanoseconds)
        timer = loop.scheduleTask(in: .nanoseconds(Int64(clamping: delay))) {
            self.timerDue = .distantFuture
            self.wantTurn()
        }
    }

    // MARK: Effects

    private func perform(_ effects: Effects) {
        for notice in effects.notices { report(notice) }
        if !effects.slowOperations.isEmpty { monitoring.observer.add(effects.slowOperations) }
        if effects.hasNewRules { shareAccessRules() }
        if let reason = effects.halt { return halt(reason, isFinal: effects.isHaltFinal) }
        if let work = effects.logWork {
            logThread.perform(work, then: loop) { result in
                self.node.logFinished(result, now: self.clock.now)
                self.wantTurn()
            }
        }
        for output in effects.peerOutput {
            peerLinks[PeerLinkKey(node: output.node, stream: output.stream)]?.send(output.bytes)
        }
        for output in effects.clientOutput {
            if pass(output.bytes, to: output.connection) {
                send(output.bytes, on: output.connection)
            }
        }
        for job in effects.jobs { start(job) }
        security?.perform(effects)
        if let wanted = effects.peersWanted { keepLinks(to: wanted) }
        for (connection, reason) in effects.clientsToClose { closeClient(connection, reason) }
        for (peer, _) in effects.peersToClose {
            for stream in [PeerStream.consensus, .bulk] {
                inboundPeers[PeerLinkKey(node: peer, stream: stream)]?.close(promise: nil)
            }
        }
    }

    private func start(_ job: BackgroundJob) {
        let loop = self.loop
        jobThreads.perform(job) { outcome in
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
        do throws(FileError) {
            // The event loop may wait for the disk here, because the node has ended.
            try node.recordFence()
        } catch {
            logger.error("that a recovery ended this node's epoch is not written down: \(error)")
        }
        halted.succeed(ServerError(reason, isFinal: isFinal))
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

    /// The pause between two steps of zeroing, as a multiple of the last step's duration. The
    /// duration includes the wait for earlier log work, so zeroing slows down under load. Steps of
    /// up to 50 ms take at most a fifth of the log thread's time.
    private static let prepareAheadRest = 4
    /// The shortest and the longest pause.
    private static let prepareAheadPauses =
        TimeAmount.milliseconds(5)...TimeAmount.milliseconds(200)

    /// Zeroes the log's reserved space step by step, so that a disk that fills up later does not
    /// stop the log (Rule L6).
    func prepareLogAhead() {
        let begin = clock.now
        logThread.prepareAhead(then: loop) { hasMore in
            guard hasMore, self.haltReason == nil else { return }
            let took = self.clock.now.since(begin)
            let rest = TimeAmount.nanoseconds(
                Int64(took.nanoseconds) * Int64(NodeDriver.prepareAheadRest))
            let pauses = NodeDriver.prepareAheadPauses
            self.loop.scheduleTask(in: min(max(rest, pauses.lowerBound), pauses.upperBound)) {
                self.prepareLogAhead()
            }
        }
    }

    /// Ends the threads, even if the node never served.
    func stop() {
        loop.execute {
            self.stopGracefully()
            self.timer?.cancel()
        }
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
            do throws(SettingError) {
                keepLinks(to: node, at: try NetworkAddress(parsing: text, setting: "address"))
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
    var takesClients: Bool { clients.count < inbound.clientsMax }

    func clientOpened(_ channel: any Channel, hello: ClientHello, as credential: Credential)
        -> ConnectionID
    {
        loop.preconditionInEventLoop()
        let connection = ConnectionID(nextConnection)
        nextConnection += 1
        clients[connection] = channel
        node.clientOpened(connection, hello: hello, as: credential, now: clock.now)
        wantTurn()
        return connection
    }

    func clientSent(_ frame: Frame, _ connection: ConnectionID) {
        if handleServerRequest(frame, connection) || !passFrame(on: connection) { return }
        wantTurn()
        // All requests of a turn get the time at which the turn was requested, so the clock is read
        // only once.
        node.received(frame, from: connection, now: turnRequestedAt)
    }

    func channel(of connection: ConnectionID) -> (any Channel)? { clients[connection] }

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
        guard let channel = clients[connection] else { return }
        channel.writeAndFlush(channel.allocator.buffer(bytes: bytes), promise: nil)
        if !channel.isWritable { reportUnread(connection, channel) }
    }

    /// Resumes a client whose socket takes more, because the client has read answers.
    func clientBecameWritable(_ connection: ConnectionID) {
        guard let channel = clients[connection] else { return }
        reportUnread(connection, channel)
        if node.wantsAnotherTurn { wantTurn() }
    }

    /// Tells the node how many bytes of answers the client's socket has not taken.
    private func reportUnread(_ connection: ConnectionID, _ channel: any Channel) {
        do {
            let bytes = try channel.syncOptions?.getOption(.bufferedWritableBytes) ?? 0
            node.clientUnread(connection, bytes: bytes, now: clock.now)
            if bytes == 0 {
                slowClients.remove(connection)
            } else {
                slowClients.insert(connection)
            }
        } catch {
            // The channel is closed, and ``clientClosed(_:)`` follows.
            slowClients.remove(connection)
        }
    }

    func clientClosed(_ connection: ConnectionID) {
        clients.removeValue(forKey: connection)
        slowClients.remove(connection)
        faults?.clientCut.closed(connection)
        node.clientClosed(connection)
    }

    private func closeClient(_ connection: ConnectionID, _ reason: String) {
        guard let channel = clients[connection] else { return }
        logger.warning("closing client connection \(connection): \(reason)")
        channel.close(promise: nil)
    }

    /// Updates the health and the counters that need system calls, at most ten times per second.
    private func refreshCounters() {
        guard resources.isDue(now: turnRequestedAt) else { return }
        monitoring.observer.pulse(unreadyReasons: node.unreadyReasons(now: clock.now), at: time)
        for connection in slowClients {
            if let channel = clients[connection] { reportUnread(connection, channel) }
        }
        node.counters.cpuMicroseconds = resources.cpuMicroseconds()
        node.counters.memoryResidentBytes = resources.residentBytes()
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
    func peerHeard(_ hello: PeerHello) -> String? {
        let refusal = node.heard(hello, now: clock.now)
        wantTurn()
        return refusal
    }

    /// Registers the connection of a peer that the node has welcomed. An older connection of the
    /// same kind is closed, because a newer boot of the peer may have replaced its process (Rule
    /// I2).
    ///
    /// Answers to the peer use this node's own link, so that link connects at once.
    func peerOpened(_ key: PeerLinkKey, _ channel: any Channel) {
        inboundPeers.updateValue(channel, forKey: key)?.close(promise: nil)
        peerLinks[key]?.connectNow()
    }

    func peerClosed(_ key: PeerLinkKey, _ channel: any Channel) {
        if inboundPeers[key] === channel { inboundPeers.removeValue(forKey: key) }
    }

    func hello(to receiver: NodeID, stream: PeerStream) -> PeerHello {
        node.hello(to: receiver, stream: stream)
    }

    func peerSent(_ frame: Frame, from peer: NodeID, _ stream: PeerStream) {
        node.received(frame, from: peer, stream, now: clock.now)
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
