import TenonSecurity
internal import Glibc
import Logging
internal import NIOCore
internal import NIOPosix
import TenonClient
import TenonCore
import TenonNode
internal import TenonNodeLoop
import TenonWire

/// One link from this node to a peer. The dialer connects, introduces this node, checks the
/// identity of the peer, and sends frames. When a link breaks, the dialer connects again, with
/// growing pauses. It tries all addresses of the peer in turns.
///
/// If a connection stalls, the dialer opens a second one. The second replaces the first only if it
/// gets through while the first is still silent, as after a firewall has lost its table.
///
/// If one end has a new certificate, a second dialer connects while the first still sends.
///
/// `@unchecked Sendable`: only the driver's event loop uses the variables.
final class PeerDialer: SocketOwner, @unchecked Sendable {
    private static let connectTimeout = TimeAmount.seconds(1)
    /// The longest time from a connection to its welcome. Another program may have taken the address.
    private static let welcomeTimeout = TimeAmount.seconds(10)
    private static let pauseMin = TimeAmount.milliseconds(50)
    private static let pauseMax = TimeAmount.seconds(1)
    /// The largest size of unsent messages, in bytes. Further messages are dropped. The node sends
    /// them again later, and newer messages help a slow peer more.
    private static let unsentBytesMax = 64 << 20

    let key: PeerLinkKey
    /// The peer's first address.
    let address: NetworkAddress
    /// The address of the last attempt.
    private var dialled: NetworkAddress
    /// The attempts since the dialer last began with the first address.
    private var attempts = 0
    /// The refused attempts in a row. The peer is gone only if all its addresses refuse.
    private var refusals = 0
    private var isConnecting = false
    /// Whether the peer's host confirms no packets of `socket`.
    private var isStalled = false
    private let driver: NodeDriver
    private var socket: Socket?
    /// Whether the peer has welcomed this node.
    private var isUp = false
    /// Bytes that are not written to the socket yet.
    private var unsentBytes: Int { socket?.backlogBytes ?? 0 }
    private var pause = PeerDialer.pauseMin
    private var isStopped = false
    private var lastProblem = ""
    /// Whether the connection ended because the network has failed. The peer may still run.
    private var isCutOff = false
    /// Whether one end refused the other. The next attempt then waits for the longest pause.
    private var isRefused = false
    /// Whether a working link ends because of a certificate. Usually one end has a new certificate,
    /// so the dialer connects again at once.
    private var isRenewing = false
    /// Injects faults into the link; nil on a node without fault injection.
    private var shaper: LinkShaper?
    /// The timer that sends the frames that `shaper` has delayed.
    private let delivery: LoopTimer
    /// The timer that ends a connection without a welcome.
    private var welcomeTimer: Scheduled<Void>?
    /// The timer of the next attempt; nil if no attempt is scheduled.
    private var nextAttempt: Scheduled<Void>?
    /// Whether the hello is still to be sent, because an injected fault cuts the link.
    private var owesHello = false
    /// The dialer that takes over when it is welcomed, or when this connection ends.
    private var successor: PeerDialer?
    /// The dialer that still carries the link. Meanwhile, the node gets no events from this one.
    private weak var predecessor: PeerDialer?

    init(key: PeerLinkKey, address: NetworkAddress, driver: NodeDriver) {
        self.key = key
        self.address = address
        dialled = address
        self.driver = driver
        delivery = LoopTimer(on: driver.loop, delayMin: .microseconds(100))
    }

    /// Replaces the injected fault of this link. Nil ends the fault.
    func setFault(_ fault: LinkDisorder?) {
        if shaper == nil { shaper = LinkShaper(seed: UInt64.random(in: 0...UInt64.max)) }
        shaper?.change(to: fault, now: driver.now)
        if let due = shaper?.nextDue { deliver(at: due) }
        if owesHello { sayHello() }
        successor?.setFault(fault)
    }

    /// Moves a working link to a connection with the current certificates of both ends.
    func renew() {
        guard isUp, successor == nil else { return }
        let next = PeerDialer(key: key, address: address, driver: driver)
        (successor, next.predecessor) = (next, self)
        next.attempts = addresses.firstIndex(of: dialled) ?? 0
        if let faults = driver.faults { next.setFault(faults.fault(ofLinkTo: key.node)) }
        next.connect()
    }

    private func handOver(to next: PeerDialer, isReset: Bool) {
        // The peer closes this connection when it welcomes the successor, which is no reset.
        let mayBeWelcomed = next.socket != nil
        (isStopped, next.predecessor) = (true, nil)
        driver.replaceLink(by: next, isReset: isReset && !mayBeWelcomed)
        next.connectNow()
        guard mayBeWelcomed, key.stream == .consensus else { return }
        driver.logger.info("the link to node \(key.node) moves to a new certificate")
    }

    /// Ends the pause and connects, for example because the peer has just connected to this node.
    /// Does nothing outside of a pause.
    func connectNow() {
        if nextAttempt != nil { connect() }
    }

    private var addresses: [NetworkAddress] {
        [address]
            + driver.node.cluster.addresses.otherAddresses(of: key.node).compactMap {
                try? NetworkAddress(parsing: $0)
            }
    }

    func connect() {
        nextAttempt.take()?.cancel()
        guard !isStopped, !isConnecting, socket == nil || isStalled else { return }
        isConnecting = true
        dialled = addresses[attempts % addresses.count]
        attempts += 1
        guard shaper?.isCut != true else {
            // A cut link answers nothing, so this attempt ends like a timeout.
            driver.loop.scheduleTask(in: PeerDialer.connectTimeout) {
                self.failed(ChannelError.connectTimeout(PeerDialer.connectTimeout))
            }
            return
        }
        let faulty = driver.faultyNames
        let loop = driver.sockets.loop(for: key)
        bootstrap(on: loop)
            .connect(
                to: faulty?.name(of: key.node, at: dialled.host) ?? dialled.host,
                port: dialled.port, within: PeerDialer.connectTimeout, on: loop.eventLoop,
                names: faulty?.resolver ?? .system
            )
            .hop(to: driver.loop).whenFailure { self.failed($0) }
    }

    private func bootstrap(on loop: SocketLoop) -> ClientBootstrap {
        let newSession = driver.security?.clientSessionMaker()
        let entrance = driver.security?.entrance
        return ClientBootstrap(group: loop.eventLoop)
            .channelOption(.tcpOption(.tcp_nodelay), value: 1)
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try SilenceBound.peer.apply(to: channel)
                    let handler = SocketHandler(
                        .outgoing, session: try newSession?(), owner: self, on: loop)
                    if let entrance {
                        let worker = TLSHandler.Worker(entrance.loop) { error in
                            self.driver.loop.execute { self.noteRefusal("\(error)") }
                        }
                        try handler.addHandshake(to: channel, worker: worker)
                    }
                    try channel.pipeline.syncOperations.addHandler(handler)
                }
            }
    }

    /// The address of the peer; nil while the link is down.
    var provenAddress: SocketAddress? { isUp ? socket?.remoteAddress : nil }

    /// Ends the link. The node gets no further events, because another dialer may replace this one.
    func stop() {
        isStopped = true
        successor.take()?.stop()
        socket?.close()
    }

    /// Sends whole frames. Drops them if the link is down, or if too many bytes are unsent.
    ///
    /// - Parameter now: the end of the turn. So equally delayed links share a wake-up.
    func send(_ bytes: [UInt8], now: Instant) {
        guard isUp else { return driver.linkHolds(key, unwrittenBytes: unsentBytes) }
        switch shaper?.accept(bytes, now: now) ?? .pass {
        case .pass: write(bytes)
        case .wait(let due): deliver(at: due)
        case .drop: break
        }
        driver.linkHolds(key, unwrittenBytes: unsentBytes)
    }

    /// Schedules the sending of delayed frames.
    private func deliver(at due: Instant) {
        delivery.set(for: due, now: driver.now) {
            for bytes in self.shaper?.takeDue(at: self.driver.now) ?? [] { self.write(bytes) }
            if let next = self.shaper?.nextDue { self.deliver(at: next) }
        }
    }

    private func write(_ bytes: [UInt8]) {
        if unsentBytes + bytes.count <= PeerDialer.unsentBytesMax { socket?.send(bytes) }
    }

    func handle(_ event: Socket.Event, of socket: Socket) {
        if case .opened = event {
            (isConnecting, refusals) = (false, 0)
            if isStalled {
                (lastProblem, isCutOff) = ("the connection went silent", true)
                self.socket?.close()
            }
        }
        // A name with several addresses can open a second connection, which has lost the race.
        guard self.socket == nil || self.socket === socket else { return socket.close() }
        switch event {
        case .opened: connected(socket)
        case .secured(let peer):
            let problem = peer.problem(actingAs: key.node) ?? driver.security?.admit(self, peer)
            if let problem { refuse(socket, because: problem) } else { sayHello() }
        case .frame(let frame):
            do { try received(frame) } catch { refuse(socket, because: "\(error)") }
        case .malformed(let error): refuse(socket, because: "\(error)")
        case .sent: if predecessor == nil { driver.linkHolds(key, unwrittenBytes: unsentBytes) }
        case .failed(let error): noteFailure(error)
        case .stalled(let isStalled):
            self.isStalled = isStalled
            if isStalled { connect() }
        case .closed: disconnected()
        case .preface, .readEnded: break
        }
    }

    private func refuse(_ socket: Socket, because problem: String) {
        noteRefusal(problem)
        socket.close()
    }

    private func connected(_ socket: Socket) {
        // The dialer was stopped while it was connecting.
        guard !isStopped else { return socket.close() }
        guard driver.security != nil || socket.remoteAddress?.isLoopback == true else {
            return refuse(socket, because: "with --insecure, a node connects only to this machine")
        }
        self.socket = socket
        welcomeTimer = driver.loop.scheduleTask(in: PeerDialer.welcomeTimeout) { [self] in
            guard self.socket === socket, !isUp else { return }
            lastProblem = "\(dialled) accepts connections, but does not answer"
            socket.close()
        }
        if driver.security == nil { sayHello() }
    }

    private func sayHello() {
        owesHello = shaper?.isCut ?? false
        guard !owesHello else { return }
        var writer = ByteWriter()
        writer.raw(Preface.peer)
        let hello = driver.hello(to: key.node, stream: key.stream)
        writer.frame(.peerHello) { hello.encode(to: &$0) }
        socket?.send(writer.take())
    }

    private func received(_ frame: Frame) throws {
        guard !isStopped else { return }
        switch frame.kind {
        case .peerWelcome:
            let hello = try PeerHello(from: frame.body)
            guard hello.identity.node == key.node else {
                throw SettingError(
                    setting: "cluster",
                    problem: "at \(dialled) answers node \(hello.identity.node), not \(key.node)")
            }
            predecessor?.socket?.close()
            if let refusal = driver.peerHeard(hello, isAnswer: true) {
                throw SettingError(setting: "node \(key.node)", problem: refusal)
            }
            isUp = true
            pause = PeerDialer.pauseMin
            lastProblem = ""
            if dialled != address, key.stream == .consensus {
                driver.logger.info("the link to node \(key.node) uses its address \(dialled)")
            }
            driver.linkUp(key)
        case .goodbye:
            let goodbye = try Goodbye(from: frame.body)
            if isUp, goodbye.isDenial { return distrust(because: goodbye.reason) }
            throw SettingError(
                setting: "node \(key.node)", problem: "it refuses us: \(goodbye.reason)")
        default:
            throw DecodingError.unknownKind(
                field: "answer of a peer", value: UInt64(frame.kind.rawValue))
        }
    }

    /// Notes the error that ends the connection.
    private func noteFailure(_ error: any Error) {
        if error is SecurityError { return noteRefusal("\(error)") }
        guard !isRefused else { return }
        lastProblem = "\(error)"
        guard let error = error as? IOError else { return }
        isCutOff = isCutOff || [ETIMEDOUT, EHOSTUNREACH, ENETUNREACH].contains(error.errnoCode)
    }

    /// Notes that one end refused the other. The dialer continues to try, but slowly, and logs each
    /// reason only once.
    private func noteRefusal(_ problem: String) {
        lastProblem = problem
        isRefused = true
        guard key.stream == .consensus, driver.noteRefusal("link: " + problem, of: key.node) else {
            return
        }
        let link = predecessor == nil ? "link" : "link with the new certificate"
        driver.logger.warning("no \(link) to node \(key.node) at \(dialled): \(problem)")
    }

    /// Handles a closed connection: the peer's process ended, or one end refused the other.
    private func disconnected() {
        // A failed handshake, a renewal and a failed network say nothing about the
        // peer's process. If they counted as a reset, followers would forget a healthy leader
        // (Rule C1).
        let isReset = isUp && !isRenewing && !isCutOff
        let isUrgent = isRenewing
        if isUp, !isCutOff, !isRefused { attempts = 0 }
        (socket, isStalled) = (nil, false)
        welcomeTimer.take()?.cancel()
        (isUp, isRenewing, isCutOff, owesHello) = (false, false, false, false)
        shaper?.reset()
        driver.security?.forget(self)
        guard !isStopped else { return }
        if let next = successor.take() { return handOver(to: next, isReset: isReset) }
        guard predecessor == nil else { return again() }
        driver.linkDown(
            key, problem: lastProblem.isEmpty ? "the connection was closed" : lastProblem,
            isReset: isReset)
        if isUrgent { connect() } else { again() }
    }

    private func failed(_ error: any Error) {
        isConnecting = false
        // The failure of a second connection says nothing about the first.
        guard !isStopped, socket == nil, predecessor == nil else { return again() }
        // Only a refused connection proves that the peer's process is gone. A peer that does not
        // answer may still run (Rule C1).
        let isRefused = PeerDialer.isRefusal(error)
        refusals = isRefused ? refusals + 1 : 0
        let reason =
            isRefused ? "connection refused, so the node probably does not run" : "\(error)"
        driver.linkDown(key, problem: "\(dialled): \(reason)", isReset: refusals >= addresses.count)
        again()
    }

    private static func isRefusal(_ error: any Error) -> Bool {
        if let error = error as? IOError { return error.errnoCode == ECONNREFUSED }
        if let error = error as? NIOConnectionError {
            return !error.connectionErrors.isEmpty
                && error.connectionErrors.allSatisfy { isRefusal($0.error) }
        }
        return false
    }

    private func again() {
        guard !isStopped else { return }
        // A peer can welcome this node and then refuse it. The welcome has shortened the pause.
        if isRefused { pause = PeerDialer.pauseMax }
        isRefused = false
        // A task that is already due still runs after its cancellation. It must not open a second
        // connection, because the peer would close each connection in favor of the other for ever.
        let hasTriedAll = attempts % addresses.count == 0
        nextAttempt?.cancel()
        nextAttempt = driver.loop.scheduleTask(in: hasTriedAll ? pause : PeerDialer.pauseMin) {
            self.connectNow()
        }
        guard hasTriedAll else { return }
        let doubled = TimeAmount.nanoseconds(pause.nanoseconds * 2)
        pause = min(doubled, PeerDialer.pauseMax)
    }
}

extension PeerDialer: SecuredConnection {
    var outlivesCertificate: Bool { true }

    func distrust(because reason: String) {
        lastProblem = reason
        isRenewing = true
        socket?.close()
    }
}
