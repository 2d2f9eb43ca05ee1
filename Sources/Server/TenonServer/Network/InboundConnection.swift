import TenonNode
import TenonSecurity
import Logging
internal import NIOCore
import TenonCore
internal import TenonNodeLoop
import TenonWire

/// A connection that a client or a peer made to this node. The first eight bytes tell the two
/// apart.
///
/// Invalid bytes, oversized frames and incomplete frames end only this connection. Before the
/// hello, the connection uses little memory, and for at most 10 s.
///
/// `@unchecked Sendable`: only the node's event loop uses the variables.
final class InboundConnection: SocketOwner, @unchecked Sendable {
    /// The longest time from the connection to the hello.
    private static let helloTimeout = TimeAmount.seconds(10)

    private enum Phase {
        case preface
        case clientHello
        case client(ConnectionID)
        case tunnel(Tunnel)
        case peerHello
        case peer(NodeID, PeerStream, nonce: UInt64)
        case closed
    }

    private let driver: NodeDriver
    private var phase = Phase.preface
    /// The time at which the current read reached the node's loop; nil between reads.
    private var readAt: Instant?
    /// The timer that ends the wait for the hello; nil before and after this wait.
    private var timeout: Scheduled<Void>?
    /// Bytes of a client's incomplete frame and tunnel that ``InboundBounds`` counts.
    private var countedBytes = 0
    /// Bytes of the incomplete frame at the end of the last read.
    private var incompleteBytes = 0
    /// Nil unless the connection is a client's.
    private var receipts: UploadReceipts?

    /// The certificate of the other end; nil with `--insecure`.
    private let peer: TLSPeer?
    /// Nil before the start and after the end.
    private var socket: Socket?

    /// The address at which this node has accepted the connection.
    private let localAddress: SocketAddress?

    init(driver: NodeDriver, peer: TLSPeer?, at localAddress: SocketAddress?) {
        self.localAddress = localAddress
        self.driver = driver
        self.peer = peer
    }

    func handle(_ event: Socket.Event, of socket: Socket) {
        switch event {
        case .opened: opened(socket)
        case .preface(let bytes): readPreface(bytes)
        case .frame(let frame):
            do { try receive(frame, socket) } catch { close("sent what is not ours: \(error)") }
        case .readEnded(let incompleteBytes):
            self.incompleteBytes = incompleteBytes
            endRead()
        case .malformed(let error): close("sent what is not ours: \(error)")
        case .sent:
            if case .client(let connection) = phase { driver.clientRead(connection, socket) }
            if case .tunnel(let tunnel) = phase { tunnel.paceMember() }
        // Clients often disconnect with a reset, and the status reports broken links to peers.
        case .failed(let error): close("ended: \(error)", .debug)
        case .closed: ended(socket)
        case .secured, .stalled: break
        }
    }

    private func opened(_ socket: Socket) {
        self.socket = socket
        if let peer, let problem = driver.security?.admit(self, peer) {
            return refuse(because: problem)
        }
        guard driver.inbound.helloWaitBegan() else {
            return close("is one of too many that have not said hello", .info)
        }
        timeout = driver.loop.scheduleTask(in: InboundConnection.helloTimeout) {
            self.close("said nothing of itself for 10 s", .info)
        }
    }

    private func endHelloWait() {
        guard let timeout else { return }
        timeout.cancel()
        self.timeout = nil
        driver.inbound.helloWaitEnded()
    }

    private func ended(_ socket: Socket) {
        endHelloWait()
        switch phase {
        case .client(let connection):
            driver.inbound.incompleteFrameChanged(from: countedBytes, to: 0)
            driver.clientClosed(connection)
        case .tunnel(let tunnel):
            driver.inbound.incompleteFrameChanged(from: countedBytes, to: 0)
            driver.inbound.tunnels -= 1
            tunnel.close()
        case .peer(let node, let stream, _):
            driver.peerClosed(PeerLinkKey(node: node, stream: stream), socket)
        case .preface, .clientHello, .peerHello, .closed: break
        }
        phase = .closed
        self.socket = nil
        driver.security?.forget(self)
    }

    private func endRead() {
        let framesAt = readAt.take()
        if case .tunnel(let tunnel) = phase { tunnel.flush() }
        countHeldBytes()
        guard case .client(let connection) = phase else { return }
        let isDue = receipts?.noteRead(
            hadFrames: framesAt != nil, incompleteBytes: incompleteBytes, at: framesAt ?? driver.now
        )
        if isDue == true, !isCutOff { driver.send(.done, to: Frame.receiptID, on: connection) }
    }

    /// Whether an injected fault separates this node from its clients.
    private var isCutOff: Bool { driver.faults?.clientCut.isActive == true }

    /// Counts the received part of a client's frame, and closes the connection if the frames of all
    /// clients need too much memory.
    private func countHeldBytes() {
        var bytes = incompleteBytes
        switch phase {
        case .client: break
        case .tunnel(let tunnel): bytes += tunnel.heldBytes
        default: return
        }
        guard bytes != countedBytes else { return }
        let before = countedBytes
        countedBytes = bytes
        if !driver.inbound.incompleteFrameChanged(from: before, to: countedBytes) {
            close("sends a large frame, and the node has no memory for it")
        }
    }

    /// Whether the other end has the certificate of a member of the cluster.
    private var isMember: Bool {
        guard case .node(let node) = peer?.credential.holder else { return false }
        return driver.node.cluster.directory.node(node) != nil
    }

    private func readPreface(_ bytes: [UInt8]) {
        switch bytes {
        case Preface.client:
            // Members connect as clients to write the audit log, which must not wait for a place.
            guard driver.takesClients || isMember else {
                return close("is one client too many")
            }
            phase = .clientHello
        case Preface.peer: phase = .peerHello
        case let first where first[0] == TLSSession.firstByte && peer == nil:
            return distrust(because: "this node runs with --insecure")
        default: return close("is neither a client nor a peer of ours")
        }
    }

    /// Returns the time for the frames of a read. The clock is read once, after all of them have
    /// arrived, so no promise or lease counts from a time before its message (Rule C3).
    private func timeRead() -> Instant {
        let time = readAt ?? driver.now
        readAt = time
        return time
    }

    private func receive(_ frame: Frame, _ socket: Socket) throws {
        switch phase {
        case .client(let connection):
            if readAt == nil { driver.refreshCounters(now: timeRead()) }
            if frame.kind == .request, Request.mayBeSigned(frame.body), let peer,
                driver.security?.signatures.take(frame, from: connection, peer) == true
            {
                return
            }
            driver.clientSent(frame, connection, now: timeRead())
        case .peer(let node, let stream, let nonce):
            guard driver.node.isSpeaker(nonce, of: node) else {
                return close("no longer speaks for node \(node)", .debug)
            }
            driver.peerSent(frame, from: node, stream, now: timeRead())
        case .tunnel(let tunnel):
            guard frame.kind == .tunnelData else { throw unexpected(frame) }
            guard !isCutOff else { return close("is cut off by an injected fault", .debug) }
            tunnel.carry(frame.body)
        case .clientHello where frame.kind == .tunnelRequest:
            openTunnel(to: try TunnelRequest(from: frame.body).target, socket)
        case .clientHello:
            guard frame.kind == .clientHello else { throw unexpected(frame) }
            let hello = try ClientHello(from: frame.body)
            // A member with a token is a gateway, and needs a place like any other client.
            guard hello.token == .empty || driver.takesClients else {
                return close("is one client too many")
            }
            endHelloWait()
            receipts = UploadReceipts()
            var credential = peer?.credential ?? .insecure
            if hello.token != .empty { credential.token = hello.token.revealed.sha256 }
            phase = .client(driver.clientOpened(socket, hello: hello, as: credential))
        case .peerHello:
            guard frame.kind == .peerHello else { throw unexpected(frame) }
            let hello = try PeerHello(from: frame.body)
            endHelloWait()
            if let problem = peer?.problem(actingAs: hello.identity.node) {
                return refuse(because: problem)
            }
            welcome(hello, socket)
        case .preface, .closed:
            preconditionFailure("a frame in a phase that has none")
        }
    }

    private func openTunnel(to target: NodeID, _ socket: Socket) {
        guard driver.takesClients else { return close("is one client too many") }
        endHelloWait()
        // A load balancer can choose the target itself as the entry.
        let address = target == driver.nodeID ? localAddress : driver.provenAddress(of: target)
        guard let address, !isCutOff else {
            let reason = "node \(driver.nodeID) reaches no member with the number \(target)"
            return socket.close(after: Goodbye(reason: reason).framed())
        }
        let holder = (peer?.credential ?? .insecure).holder
        let ends = InboundBounds.TunnelEnds(holder: holder, target: target)
        guard driver.inbound.tunnelWaitBegan(ends) else {
            let reason = "too many tunnels of \(holder) wait for node \(target): try again later"
            return socket.close(after: Goodbye(reason: reason).framed())
        }
        let tunnel = Tunnel(
            for: socket, drained: { self.countHeldBytes() },
            waitEnded: { self.driver.inbound.tunnelWaitEnded(ends) })
        phase = .tunnel(tunnel)
        driver.inbound.tunnels += 1
        if let peer { driver.node.recordTunnel(of: peer.credential, to: target) }
        tunnel.connect(to: address, on: driver.loop)
    }

    private func welcome(_ hello: PeerHello, _ socket: Socket) {
        let refusal = driver.peerHeard(hello, isAnswer: false)
        var writer = ByteWriter()
        // The welcome names this node even if the peer is refused. A peer with an empty folder
        // learns from the welcome that its folder was wiped (Rule I1).
        let own = driver.hello(to: hello.identity.node, stream: hello.stream)
        writer.frame(.peerWelcome) { own.encode(to: &$0) }
        if let refusal {
            writer.frame(.goodbye) { Goodbye(reason: refusal).encode(to: &$0) }
        }
        socket.send(writer.take())
        if let refusal {
            // A refused peer connects again and again, so each reason is a warning only once.
            let isNew = driver.noteRefusal(refusal, of: hello.identity.node)
            return close(
                "is node \(hello.identity.node), refused: \(refusal)",
                isNew ? .warning : .debug)
        }
        socket.becomePeerLink()
        // A failed write has already ended the connection.
        guard case .peerHello = phase else { return }
        phase = .peer(hello.identity.node, hello.stream, nonce: hello.identity.nonce)
        driver.peerOpened(
            PeerLinkKey(node: hello.identity.node, stream: hello.stream), socket)
    }

    private func unexpected(_ frame: Frame) -> DecodingError {
        .unknownKind(field: "first frame", value: UInt64(frame.kind.rawValue))
    }

    /// Closes the connection, and logs the reason.
    private func close(_ reason: String, _ level: Logger.Level = .warning) {
        guard let socket else { return }
        let remote = socket.remoteAddress.map { "\($0)" } ?? "somebody"
        driver.logger.log(level: level, "closing the connection of \(remote): it \(reason)")
        socket.close()
    }
}

extension InboundConnection: SecuredConnection {
    var outlivesCertificate: Bool { if case .peer = phase { true } else { false } }

    /// Tells the other end the reason, and closes the connection. Later bytes are dropped.
    func distrust(because reason: String) {
        socket?.close(after: Goodbye(reason: reason, isDenial: true).framed())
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
