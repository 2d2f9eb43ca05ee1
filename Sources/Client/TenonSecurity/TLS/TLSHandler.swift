package import NIOCore

/// Encrypts and decrypts the bytes of a channel.
///
/// The handler can also run the handshake. Writes wait until `accept` has approved the
/// other end. A failure reaches the next handler as a ``SecurityError``, and closes the channel.
package final class TLSHandler: ChannelDuplexHandler {
    package typealias InboundIn = ByteBuffer
    package typealias InboundOut = ByteBuffer
    package typealias OutboundIn = ByteBuffer
    package typealias OutboundOut = ByteBuffer

    /// Another thread for the computations of a handshake, which take milliseconds (Rule S9).
    package struct Worker {
        fileprivate let loop: any EventLoop
        fileprivate let failedLate: (SecurityError) -> Void

        /// - Parameter failedLate: gets a failure that the worker finds after the end of the
        ///   connection, such as a last alert. It runs on the event loop of the channel.
        package init(_ loop: any EventLoop, failedLate: @escaping (SecurityError) -> Void) {
            self.loop = loop
            self.failedLate = failedLate
        }
    }

    private enum Phase {
        case handshake(accept: () throws(SecurityError) -> Void)
        case open
        case closed
    }

    /// The most bytes that may arrive during one step of the worker.
    private static let heldBytesMax = 256 << 10

    private let session: TLSSession
    private var phase: Phase
    private var worker: Worker?
    /// The bytes that have arrived while the worker has the session; nil at other times.
    private var held: ByteBuffer?
    /// The writes before the end of the handshake. The callers send only their hello so early.
    private var early: [(bytes: ByteBuffer, promise: EventLoopPromise<Void>?)] = []

    /// Creates the handler of a client.
    package init(
        connecting session: TLSSession, worker: Worker? = nil,
        accept: @escaping (TLSPeer) throws(SecurityError) -> Void
    ) {
        self.session = session
        self.worker = worker
        phase = .handshake { () throws(SecurityError) in try accept(session.peer()) }
    }

    /// Creates the handler of a web server's client. The session itself checks the server.
    package init(connectingToWeb session: TLSSession) {
        self.session = session
        phase = .handshake {}
    }

    /// Creates the handler of an HTTP server. `accept` gets nil for a client without a certificate.
    package init(servingHTTP session: TLSSession, accept: @escaping (TLSPeer?) -> Void) {
        self.session = session
        phase = .handshake { () throws(SecurityError) in accept(try session.optionalPeer()) }
    }

    /// Creates the handler of a ``WebIdentity``. `accept` gets the client's verified chain, if any.
    package init(servingWeb session: TLSSession, accept: @escaping ([Certificate]) -> Void) {
        self.session = session
        phase = .handshake { () throws(SecurityError) in accept(try session.verifiedChain()) }
    }

    /// Creates the handler for a session whose other end is already approved.
    package init(established session: TLSSession) {
        self.session = session
        phase = .open
    }

    package func channelActive(context: ChannelHandlerContext) {
        context.fireChannelActive()
        // A client begins the handshake. An established session may already contain data.
        take(ByteBuffer(), context)
    }

    package func channelInactive(context: ChannelHandlerContext) {
        phase = .closed
        for write in early { write.promise?.fail(ChannelError.ioOnClosedChannel) }
        early = []
        context.fireChannelInactive()
    }

    package func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        take(unwrapInboundIn(data), context)
    }

    package func write(
        context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?
    ) {
        send(unwrapOutboundIn(data), promise, context)
    }

    private func take(_ bytes: ByteBuffer, _ context: ChannelHandlerContext) {
        do throws(SecurityError) {
            switch phase {
            case .open: try deliver(bytes, context)
            case .closed: break
            case .handshake where held != nil:
                held?.writeImmutableBuffer(bytes)
                guard held?.readableBytes ?? 0 <= Self.heldBytesMax else {
                    throw SecurityError("the handshake is too long")
                }
            case .handshake:
                session.receive(bytes)
                guard let worker else { return finishStep(Self.step(session), context) }
                held = ByteBuffer()
                worker.loop.submit { [session] in Self.step(session) }
                    .hop(to: context.eventLoop).assumeIsolated()
                    .whenSuccess { self.finishStep($0, context) }
            }
        } catch {
            fail(error, context)
        }
    }

    /// Continues a handshake, and returns whether it is complete.
    private static func step(_ session: TLSSession) -> Result<Bool, SecurityError> {
        Result { () throws(SecurityError) in try session.continueHandshake() }
    }

    private func finishStep(
        _ isComplete: Result<Bool, SecurityError>, _ context: ChannelHandlerContext
    ) {
        let arrived = held.take() ?? ByteBuffer()
        guard case .handshake(let accept) = phase else {
            if case .failure(let error) = isComplete { worker?.failedLate(error) }
            return
        }
        do throws(SecurityError) {
            if try isComplete.get() {
                try accept()
                phase = .open
                let waiting = early
                early = []
                for write in waiting { send(write.bytes, write.promise, context) }
            }
            flushSession(context)
            if session.isEstablished || arrived.readableBytes > 0 { take(arrived, context) }
        } catch {
            fail(error, context)
        }
    }

    private func deliver(_ bytes: ByteBuffer, _ context: ChannelHandlerContext)
        throws(SecurityError)
    {
        var plain = context.channel.allocator.buffer(capacity: bytes.readableBytes)
        let isOpen = try session.decrypt(bytes, into: &plain)
        if plain.readableBytes > 0 { context.fireChannelRead(wrapInboundOut(plain)) }
        if !isOpen { context.close(promise: nil) }
    }

    private func send(
        _ plain: ByteBuffer, _ promise: EventLoopPromise<Void>?, _ context: ChannelHandlerContext
    ) {
        switch phase {
        case .handshake: return early.append((plain, promise))
        case .closed: return promise?.fail(ChannelError.ioOnClosedChannel) ?? ()
        case .open: break
        }
        var output = context.channel.allocator.buffer(
            capacity: TLSSession.encryptedBytesMax(for: plain.readableBytes))
        do throws(SecurityError) {
            try session.encrypt(plain, into: &output)
            context.write(wrapOutboundOut(output), promise: promise)
        } catch {
            promise?.fail(error)
            fail(error, context)
        }
    }

    /// Sends the messages of TLS itself: the handshake, or an alert.
    private func flushSession(_ context: ChannelHandlerContext) {
        var output = ByteBuffer()
        session.takeOutput(into: &output)
        if output.readableBytes > 0 { context.write(wrapOutboundOut(output), promise: nil) }
        context.flush()
    }

    private func fail(_ error: SecurityError, _ context: ChannelHandlerContext) {
        phase = .closed
        if held == nil { flushSession(context) }
        context.fireErrorCaught(error)
        context.close(promise: nil)
    }
}
