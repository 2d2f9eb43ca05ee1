import TenonSecurity
internal import Glibc
import Logging
internal import NIOCore
internal import NIOPosix
import TenonClient
import TenonCore
import TenonWire

/// One link from this node to a peer. The dialer connects, introduces this node, checks the
/// identity of the peer, and sends frames. When a link breaks, the dialer connects again, with
/// growing pauses.
///
/// `@unchecked Sendable`: only the driver's event loop uses this object.
final class PeerDialer: @unchecked Sendable {
    private static let connectTimeout = TimeAmount.seconds(1)
    /// The longest time from a connection to its welcome. Another program may have taken the address.
    private static let welcomeTimeout = TimeAmount.seconds(10)
    private static let pauseMin = TimeAmount.milliseconds(50)
    private static let pauseMax = TimeAmount.seconds(1)
    /// The largest size of unsent messages, in bytes. Further messages are dropped. The node sends
    /// them again later, and newer messages help a slow peer more.
    private static let unsentBytesMax = 64 << 20

    let key: PeerLinkKey
    let address: NetworkAddress
    private let driver: NodeDriver
    private var channel: (any Channel)?
    /// Whether the peer has welcomed this node.
    private var isUp = false
    /// Bytes that are not written to the socket yet.
    private var unsentBytes = 0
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
    private var delivery: Scheduled<Void>?
    /// The timer of the next attempt; nil if no attempt is scheduled.
    private var nextAttempt: Scheduled<Void>?
    /// Whether the hello is still to be sent, because an injected fault cuts the link.
    private var owesHello = false

    init(key: PeerLinkKey, address: NetworkAddress, driver: NodeDriver) {
        self.key = key
        self.address = address
        self.driver = driver
    }

    /// Replaces the injected fault of this link. Nil ends the fault.
    func setFault(_ fault: LinkDisorder?) {
        if shaper == nil { shaper = LinkShaper(seed: UInt64.random(in: 0...UInt64.max)) }
        shaper?.change(to: fault, now: driver.now)
        if let due = shaper?.nextDue {
            delivery?.cancel()
            delivery = nil
            deliver(at: due)
        }
        if let channel, owesHello, shaper?.isCut == false { sayHello(on: channel) }
    }

    /// Ends the pause and connects, for example because the peer has just connected to this node.
    /// Does nothing outside of a pause.
    func connectNow() {
        guard let nextAttempt else { return }
        nextAttempt.cancel()
        connect()
    }

    func connect() {
        nextAttempt = nil
        guard !isStopped else { return }
        guard shaper?.isCut != true else {
            // A cut link answers nothing, so this attempt ends like a timeout.
            driver.loop.scheduleTask(in: PeerDialer.connectTimeout) {
                self.failed(ChannelError.connectTimeout(PeerDialer.connectTimeout))
            }
            return
        }
        let faulty = driver.faultyNames
        ClientBootstrap(group: driver.loop)
            .channelOption(.tcpOption(.tcp_nodelay), value: 1)
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try SilenceBound.peer.apply(to: channel)
                    try self.addTLS(to: channel)
                    try channel.pipeline.syncOperations.addHandler(
                        PeerLinkHandler(dialer: self))
                }
            }
            .connect(
                to: faulty?.name(of: key.node, at: address.host) ?? address.host,
                port: address.port, within: PeerDialer.connectTimeout, on: driver.loop,
                names: faulty?.resolver ?? .system
            )
            .whenComplete { result in
                if case .failure(let error) = result { self.failed(error) }
            }
    }

    private func addTLS(to channel: any Channel) throws {
        guard let security = driver.security else { return }
        let worker = TLSHandler.Worker(security.entrance.loop) { self.noteRefusal("\($0)") }
        let handler = TLSHandler(connecting: try security.newClientSession(), worker: worker) {
            peer throws(SecurityError) in
            if let problem = peer.problem(actingAs: self.key.node) ?? security.admit(self, peer) {
                throw SecurityError(problem)
            }
        }
        try channel.pipeline.syncOperations.addHandler(handler)
    }

    /// Ends the link. The node gets no further events, because another dialer may replace this one.
    func stop() {
        isStopped = true
        channel?.close(promise: nil)
    }

    /// Sends whole frames. Drops them if the link is down, or if too many bytes are unsent.
    func send(_ bytes: [UInt8]) {
        guard isUp else { return driver.linkHolds(key, unwrittenBytes: unsentBytes) }
        switch shaper?.accept(bytes, now: driver.now) ?? .pass {
        case .pass: write(bytes)
        case .wait(let due): deliver(at: due)
        case .drop: break
        }
        driver.linkHolds(key, unwrittenBytes: unsentBytes)
    }

    /// Schedules the sending of delayed frames.
    private func deliver(at due: Instant) {
        guard delivery == nil else { return }
        let delay = Int64(clamping: due.since(driver.now).nanoseconds)
        delivery = driver.loop.scheduleTask(in: .nanoseconds(max(delay, 100_000))) {
            self.delivery = nil
            for bytes in self.shaper?.takeDue(at: self.driver.now) ?? [] { self.write(bytes) }
            if let next = self.shaper?.nextDue { self.deliver(at: next) }
        }
    }

    private func write(_ bytes: [UInt8]) {
        guard let channel, unsentBytes + bytes.count <= PeerDialer.unsentBytesMax else { return }
        unsentBytes += bytes.count
        let count = bytes.count
        let promise = channel.eventLoop.makePromise(of: Void.self)
        promise.futureResult.whenComplete { result in
            self.unsentBytes -= count
            // A write can fail before the handler of the link learns of the error.
            if case .failure(let error) = result { self.noteCutOff(error) }
            self.driver.linkHolds(self.key, unwrittenBytes: self.unsentBytes)
        }
        channel.writeAndFlush(channel.allocator.buffer(bytes: bytes), promise: promise)
    }

    func connected(_ channel: any Channel) {
        // The dialer was stopped while it was connecting.
        guard !isStopped else { return channel.close(promise: nil) }
        guard driver.security != nil || channel.remoteAddress?.isLoopback == true else {
            noteRefusal("with --insecure, a node connects only to this machine")
            return channel.close(promise: nil)
        }
        self.channel = channel
        closeUnlessWelcomed(channel)
        owesHello = shaper?.isCut ?? false
        if !owesHello { sayHello(on: channel) }
    }

    private func closeUnlessWelcomed(_ channel: any Channel) {
        let timer = driver.loop.scheduleTask(in: PeerDialer.welcomeTimeout) { [self] in
            guard self.channel === channel, !isUp else { return }
            lastProblem = "\(address) accepts connections, but does not answer"
            channel.close(promise: nil)
        }
        channel.closeFuture.whenComplete { _ in timer.cancel() }
    }

    private func sayHello(on channel: any Channel) {
        owesHello = false
        var writer = ByteWriter()
        writer.raw(Preface.peer)
        let hello = driver.hello(to: key.node, stream: key.stream)
        writer.frame(.peerHello) { hello.encode(to: &$0) }
        channel.writeAndFlush(channel.allocator.buffer(bytes: writer.take()), promise: nil)
    }

    func received(_ frame: Frame) throws {
        guard !isStopped else { return }
        switch frame.kind {
        case .peerWelcome:
            let hello = try PeerHello(from: frame.body)
            guard hello.identity.node == key.node else {
                throw SettingError(
                    setting: "cluster",
                    problem: "at \(address) answers node \(hello.identity.node), not \(key.node)")
            }
            if let refusal = driver.peerHeard(hello) {
                throw SettingError(setting: "node \(key.node)", problem: refusal)
            }
            isUp = true
            pause = PeerDialer.pauseMin
            lastProblem = ""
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
    func noteFailure(_ error: any Error) {
        if error is SecurityError { return noteRefusal("\(error)") }
        guard !isRefused else { return }
        lastProblem = "\(error)"
        noteCutOff(error)
    }

    private func noteCutOff(_ error: any Error) {
        guard let error = error as? IOError else { return }
        isCutOff = isCutOff || [ETIMEDOUT, EHOSTUNREACH, ENETUNREACH].contains(error.errnoCode)
    }

    /// Notes that one end refused the other. The dialer continues to try, but slowly, and logs each
    /// reason only once.
    func noteRefusal(_ problem: String) {
        lastProblem = problem
        isRefused = true
        guard key.stream == .consensus, driver.noteRefusal("link: " + problem, of: key.node) else {
            return
        }
        driver.logger.warning("no link to node \(key.node) at \(address): \(problem)")
    }

    /// Handles a closed connection: the peer's process ended, or one end refused the other.
    func disconnected() {
        // A failed handshake, a renewal and a failed network say nothing about the
        // peer's process. If they counted as a reset, followers would forget a healthy leader
        // (Rule C1).
        let isReset = isUp && !isRenewing && !isCutOff
        let isUrgent = isRenewing
        channel = nil
        (isUp, isRenewing, isCutOff, owesHello) = (false, false, false, false)
        shaper?.reset()
        driver.security?.forget(self)
        guard !isStopped else { return }
        driver.linkDown(
            key, problem: lastProblem.isEmpty ? "the connection was closed" : lastProblem,
            isReset: isReset)
        if isUrgent { connect() } else { again() }
    }

    private func failed(_ error: any Error) {
        guard !isStopped else { return }
        // Only a refused connection proves that the peer's process is gone. A peer that does not
        // answer may still run (Rule C1).
        let isRefused = PeerDialer.isRefusal(error)
        let reason =
            isRefused ? "connection refused, so the node probably does not run" : "\(error)"
        driver.linkDown(key, problem: "\(address): \(reason)", isReset: isRefused)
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
        nextAttempt = driver.loop.scheduleTask(in: pause) { self.connectNow() }
        let doubled = TimeAmount.nanoseconds(pause.nanoseconds * 2)
        pause = min(doubled, PeerDialer.pauseMax)
    }
}

extension PeerDialer: SecuredConnection {
    var outlivesCertificate: Bool { true }

    func distrust(because reason: String) {
        lastProblem = reason
        isRenewing = true
        channel?.close(promise: nil)
    }
}

/// Decodes the frames of a link, and passes them to the dialer.
private final class PeerLinkHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private let dialer: PeerDialer
    private var decoder = FrameDecoder(frameBytesMax: 64 << 10)

    init(dialer: PeerDialer) { self.dialer = dialer }

    func channelActive(context: ChannelHandlerContext) { dialer.connected(context.channel) }

    func channelInactive(context: ChannelHandlerContext) { dialer.disconnected() }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        var buffer = unwrapInboundIn(data)
        guard let bytes = buffer.readBytes(length: buffer.readableBytes) else { return }
        decoder.append(bytes)
        do {
            while let frame = try decoder.next() { try dialer.received(frame) }
        } catch {
            dialer.noteRefusal("\(error)")
            context.close(promise: nil)
        }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        dialer.noteFailure(error)
        context.close(promise: nil)
    }
}
