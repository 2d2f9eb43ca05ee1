import TenonNode
import TenonSecurity
import Logging
internal import NIOCore
import TenonCore
import TenonWire

/// A connection that a client or a peer made to this node. The first eight bytes tell the two
/// apart.
///
/// Invalid bytes, oversized frames and incomplete frames end only this connection. Before the
/// hello, the connection uses little memory, and for at most 10 s.
final class InboundConnection: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    /// The longest time from the connection to the hello.
    private static let helloTimeout = TimeAmount.seconds(10)
    /// The largest hello frame of a client or a peer, in bytes.
    private static let helloBytesMax = 4_096

    private enum Phase {
        case preface
        case clientHello
        case client(ConnectionID)
        case peerHello
        case peer(NodeID, PeerStream)
        case closed
    }

    private let driver: NodeDriver
    private var phase = Phase.preface
    /// The first bytes of the connection, until all eight are there.
    private var preface: [UInt8] = []
    private var decoder = FrameDecoder(frameBytesMax: InboundConnection.helloBytesMax)
    /// The timer that ends the wait for the hello; nil before and after this wait.
    private var timeout: Scheduled<Void>?
    /// Bytes of a client's incomplete frame that ``InboundBounds`` counts.
    private var countedBytes = 0

    /// The certificate of the other end; nil with `--insecure`.
    private let peer: TLSPeer?
    /// The context while the channel is active.
    private var activeContext: ChannelHandlerContext?

    init(driver: NodeDriver, peer: TLSPeer?) {
        self.driver = driver
        self.peer = peer
    }

    func channelActive(context: ChannelHandlerContext) {
        activeContext = context
        if let peer, let problem = driver.security?.admit(self, peer) {
            return refuse(because: problem)
        }
        guard driver.inbound.helloWaitBegan() else {
            return close(context, "is one of too many that have not said hello", .info)
        }
        let bound = NIOLoopBound((self, context), eventLoop: context.eventLoop)
        timeout = context.eventLoop.scheduleTask(in: InboundConnection.helloTimeout) {
            let (handler, context) = bound.value
            handler.close(context, "said nothing of itself for 10 s", .info)
        }
    }

    func channelInactive(context: ChannelHandlerContext) {
        endHelloWait()
        ended(context)
    }

    private func endHelloWait() {
        guard let timeout else { return }
        timeout.cancel()
        self.timeout = nil
        driver.inbound.helloWaitEnded()
    }

    private func ended(_ context: ChannelHandlerContext) {
        switch phase {
        case .client(let connection):
            driver.inbound.incompleteFrameChanged(from: countedBytes, to: 0)
            driver.clientClosed(connection)
        case .peer(let node, let stream):
            driver.peerClosed(PeerLinkKey(node: node, stream: stream), context.channel)
        case .preface, .clientHello, .peerHello, .closed: break
        }
        phase = .closed
        activeContext = nil
        driver.security?.forget(self)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        var buffer = unwrapInboundIn(data)
        guard let bytes = buffer.readBytes(length: buffer.readableBytes) else { return }
        receive(bytes, context)
    }

    /// Stops reading from a client that does not read its answers, and continues when the client
    /// has read enough.
    func channelWritabilityChanged(context: ChannelHandlerContext) {
        let isWritable = context.channel.isWritable
        if isWritable, case .client(let connection) = phase {
            driver.clientBecameWritable(connection)
        }
        context.channel.setOption(.autoRead, value: isWritable).whenFailure { _ in
            // The channel is already closed, so no more bytes arrive.
        }
        context.fireChannelWritabilityChanged()
    }

    /// Closes the connection after an error, which is usually a reset because the other process
    /// ended. The message has the level `debug`: clients often disconnect, and the status reports
    /// broken links to peers.
    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        close(context, "ended: \(error)", .debug)
    }

    private func receive(_ bytes: [UInt8], _ context: ChannelHandlerContext) {
        do {
            switch phase {
            case .preface: try readPreface(bytes, context)
            case .closed: return  // Bytes after the end are dropped.
            case .clientHello, .client, .peerHello, .peer: decoder.append(bytes)
            }
            while let frame = try nextFrame() { try handle(frame, context) }
            countIncompleteFrame(context)
        } catch {
            close(context, "sent what is not ours: \(error)")
        }
    }

    /// Counts the received part of a client's frame, and closes the connection if the frames of all
    /// clients need too much memory.
    private func countIncompleteFrame(_ context: ChannelHandlerContext) {
        guard case .client = phase, decoder.pendingBytes != countedBytes else { return }
        let before = countedBytes
        countedBytes = decoder.pendingBytes
        if !driver.inbound.incompleteFrameChanged(from: before, to: countedBytes) {
            close(context, "sends a large frame, and the node has no memory for it")
        }
    }

    /// Returns the next complete frame. Without a complete preface, and after the end, there are no
    /// frames.
    private func nextFrame() throws(FrameError) -> Frame? {
        switch phase {
        case .preface, .closed: nil
        case .clientHello, .client, .peerHello, .peer: try decoder.next()
        }
    }

    /// Whether the other end has the certificate of a member of the cluster.
    private var isMember: Bool {
        guard case .node(let node) = peer?.credential.holder else { return false }
        return driver.node.cluster.directory.node(node) != nil
    }

    private func readPreface(_ bytes: [UInt8], _ context: ChannelHandlerContext) throws {
        preface.append(contentsOf: bytes)
        guard preface.count >= Preface.byteCount else { return }
        switch Array(preface[..<Preface.byteCount]) {
        case Preface.client:
            // Members connect as clients to write the audit log, which must not wait for a place.
            guard driver.takesClients || isMember else {
                return close(context, "is one client too many")
            }
            phase = .clientHello
        case Preface.peer: phase = .peerHello
        case let first where first[0] == TLSSession.firstByte && peer == nil:
            return distrust(because: "this node runs with --insecure")
        default: return close(context, "is neither a client nor a peer of ours")
        }
        decoder.append(Array(preface[Preface.byteCount...]))
        preface = []
    }

    private func handle(_ frame: Frame, _ context: ChannelHandlerContext) throws {
        switch phase {
        case .client(let connection): driver.clientSent(frame, connection)
        case .peer(let node, let stream): driver.peerSent(frame, from: node, stream)
        case .clientHello:
            guard frame.kind == .clientHello else { throw unexpected(frame) }
            let hello = try ClientHello(from: frame.body)
            // A member with a token is a gateway, and needs a place like any other client.
            guard hello.token == .empty || driver.takesClients else {
                return close(context, "is one client too many")
            }
            endHelloWait()
            decoder.admitLongFrames()
            var credential = peer?.credential ?? .insecure
            if hello.token != .empty { credential.token = hello.token.revealed.sha256 }
            phase = .client(driver.clientOpened(context.channel, hello: hello, as: credential))
        case .peerHello:
            guard frame.kind == .peerHello else { throw unexpected(frame) }
            let hello = try PeerHello(from: frame.body)
            endHelloWait()
            if let problem = peer?.problem(actingAs: hello.identity.node) {
                return refuse(because: problem)
            }
            try welcome(hello, context)
        case .preface, .closed:
            preconditionFailure("a frame in a phase that has none")
        }
    }

    private func welcome(_ hello: PeerHello, _ context: ChannelHandlerContext) throws {
        let refusal = driver.peerHeard(hello)
        var writer = ByteWriter()
        // The welcome names this node even if the peer is refused. A peer with an empty folder
        // learns from the welcome that its folder was wiped (Rule I1).
        let own = driver.hello(to: hello.identity.node, stream: hello.stream)
        writer.frame(.peerWelcome) { own.encode(to: &$0) }
        if let refusal {
            writer.frame(.goodbye) { Goodbye(reason: refusal).encode(to: &$0) }
        }
        context.writeAndFlush(
            wrapOutboundOut(context.channel.allocator.buffer(bytes: writer.take())), promise: nil)
        if let refusal {
            // A refused peer connects again and again, so each reason is a warning only once.
            let isNew = driver.noteRefusal(refusal, of: hello.identity.node)
            return close(
                context, "is node \(hello.identity.node), refused: \(refusal)",
                isNew ? .warning : .debug)
        }
        try SilenceBound.peer.apply(to: context.channel)
        decoder.admitLongFrames()
        phase = .peer(hello.identity.node, hello.stream)
        driver.peerOpened(
            PeerLinkKey(node: hello.identity.node, stream: hello.stream), context.channel)
    }

    private func unexpected(_ frame: Frame) -> DecodingError {
        .unknownKind(field: "first frame", value: UInt64(frame.kind.rawValue))
    }

    /// Closes the connection, and logs the reason.
    private func close(
        _ context: ChannelHandlerContext, _ reason: String, _ level: Logger.Level = .warning
    ) {
        if case .closed = phase { return }
        ended(context)
        endHelloWait()
        let remote = context.remoteAddress.map { "\($0)" } ?? "somebody"
        driver.logger.log(level: level, "closing the connection of \(remote): it \(reason)")
        context.close(promise: nil)
    }
}

extension InboundConnection: SecuredConnection {
    var outlivesCertificate: Bool { if case .peer = phase { true } else { false } }

    /// Tells the other end the reason, and closes the connection. Later bytes are dropped.
    func distrust(because reason: String) {
        guard let context = activeContext else { return }
        ended(context)
        endHelloWait()
        context.channel.close(
            after: ByteBuffer(bytes: Goodbye(reason: reason, isDenial: true).framed()))
    }

    /// Refuses a new connection, and reports the refusal to the log and the audit log.
    private func refuse(because reason: String) {
        if let credential = peer?.credential {
            driver.security?.entrance.reject(
                credential.address, because: "\(credential.holder): \(reason)")
        }
        distrust(because: reason)
    }
}
