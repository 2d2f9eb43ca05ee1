internal import Glibc
internal import NIOCore
import TenonSecurity
import TenonWire

/// A connection at the ``Entrance``, until its handshake ends. Tenon's own code reads one byte of
/// it.
final class HandshakeHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    /// The longest time for a handshake.
    private static let timeout = TimeAmount.seconds(5)
    /// The most bytes that the other end may send during the handshake.
    private static let bytesMax = 64 << 10

    /// The name under which the ``HandshakeGate`` counts the connection.
    let source: String
    private let address: String
    private let entrance: Entrance
    private let admit: (Entrance.Arrival) -> Void
    /// Nil after the handshake has ended in any way.
    private var channel: (any Channel)?
    private var number = 0
    private var timer: Scheduled<Void>?
    /// Nil until the first step, so that a silent connection needs little memory.
    private var session: TLSSession?
    private var waiting = ByteBuffer()
    private var receivedBytes = 0
    private var isRefused = false

    init(_ channel: any Channel, at entrance: Entrance, admit: @escaping (Entrance.Arrival) -> Void)
    {
        source = channel.remoteAddress?.source ?? ""
        address = channel.remoteAddress?.ipAddress ?? ""
        self.entrance = entrance
        self.admit = admit
    }

    func channelActive(context: ChannelHandlerContext) {
        channel = context.channel
        timer = context.eventLoop.assumeIsolated().scheduleTask(in: Self.timeout) {
            self.drop(because: "the handshake took more than 5 s")
        }
        number = entrance.opened(self)
        if channel == nil { entrance.closed(number) }
    }

    func channelInactive(context: ChannelHandlerContext) { end() }

    /// Ends the connection after a reset. Port scanners and health checks cause many of them.
    func errorCaught(context: ChannelHandlerContext, error: any Error) { end() }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        var bytes = unwrapInboundIn(data)
        let isFirst = receivedBytes == 0
        receivedBytes += bytes.readableBytes
        guard receivedBytes <= Self.bytesMax else {
            return drop(because: "the handshake is too long")
        }
        guard !isRefused else { return }
        if isFirst, bytes.readableBytesView.first != TLSSession.firstByte {
            return refuse(
                ByteBuffer(bytes: Goodbye.plaintext.framed()), because: "the other end uses no TLS")
        }
        waiting.writeBuffer(&bytes)
        entrance.received(on: number)
    }

    /// Continues the handshake, because the gate has given this connection its turn.
    func step() {
        guard let channel, !isRefused else { return }
        var output = ByteBuffer()
        do {
            let session = try session ?? entrance.newSession()
            self.session = session
            session.receive(waiting)
            waiting = ByteBuffer()
            if try session.continueHandshake() { return try handOver(channel, session) }
            session.takeOutput(into: &output)
            channel.writeAndFlush(output, promise: nil)
        } catch {
            refuse(lastBytes(saying: "\(error)"), because: "\(error)")
        }
    }

    /// Returns the alert of a failed handshake, or a goodbye if only the checks after it have
    /// failed.
    private func lastBytes(saying reason: String) -> ByteBuffer {
        var output = ByteBuffer()
        if let session, session.isEstablished {
            // If even this fails, the other end sees a closed connection.
            try? session.encrypt(
                ByteBuffer(bytes: Goodbye(reason: reason, isDenial: true).framed()), into: &output)
        }
        session?.takeOutput(into: &output)
        return output
    }

    /// Passes the socket to the ``SocketLoops``. A channel cannot change its loop, so the node
    /// gets a second descriptor of the socket.
    private func handOver(_ channel: any Channel, _ session: TLSSession) throws {
        var peer = try session.peer()
        peer.credential.address = address
        let descriptor = try channel.pipeline.syncOperations.withUnsafeTransportIfAvailable(
            of: NIOBSDSocket.Handle.self
        ) { fcntl($0, F_DUPFD_CLOEXEC, 0) }
        guard let descriptor, descriptor >= 0 else {
            return drop(because: "the node has no free file descriptor")
        }
        end()
        admit(Entrance.Arrival(descriptor: descriptor, session: session, peer: peer))
    }

    private func refuse(_ lastBytes: ByteBuffer, because reason: String) {
        (isRefused, session) = (true, nil)
        entrance.reject(address, because: reason)
        channel?.close(after: lastBytes)
    }

    /// Closes the connection without a message.
    func drop(because reason: String) {
        if !isRefused, channel != nil { entrance.reject(address, because: reason) }
        end()
    }

    private func end() {
        guard let channel else { return }
        (self.channel, session) = (nil, nil)
        timer?.cancel()
        entrance.closed(number)
        channel.close(promise: nil)
    }
}

extension Channel {
    /// Sends last bytes, and closes the connection within a second.
    ///
    /// If the kernel closes a socket with unread input, it resets the connection, and the other end
    /// may never see the bytes. So at first only the sending direction ends.
    func close(after lastBytes: ByteBuffer) {
        writeAndFlush(lastBytes).whenComplete { _ in self.close(mode: .output, promise: nil) }
        let timer = eventLoop.scheduleTask(in: .seconds(1)) { self.close(promise: nil) }
        closeFuture.whenComplete { _ in timer.cancel() }
    }
}
