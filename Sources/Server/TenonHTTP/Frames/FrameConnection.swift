import NIOCore
import NIOHTTP1
import TenonClient
import TenonCore
import TenonOperations

/// A connection after its upgrade to frames. It runs any number of requests at the same time.
///
/// Its client runs on the connection's own event loop, and reaches the node without a socket. So a
/// request changes threads only to enter the node's loop, and to leave it.
///
/// `@unchecked Sendable`: only the server's loop uses the variables. The tasks run there, too.
final class FrameConnection: ChannelDuplexHandler, @unchecked Sendable {
    typealias InboundIn = ByteBuffer
    typealias OutboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    /// The value of the header `Upgrade`.
    static let protocolName = "tenon-frames"
    /// The size of the unsent answers from which the connection reads no further request.
    private static let unsentBytesMax = 256 << 10
    /// The size of the unsent answers from which large ones are withheld. So one connection leaves
    /// most of the memory to the others.
    private static let heldBytesMax = HTTPBounds.bytesMax / 4
    private static let noMemory = Response.busy("the node holds too many bytes of other requests")
    /// The size of the collected answers from which they leave at once.
    private static let batchBytes = 64 << 10
    private static let reads = AdaptiveRecvByteBufferAllocator(
        minimum: 1_024, initial: 4_096, maximum: 64 << 10)

    private let number: Int
    private let server: HTTPServer
    private let entry: GatewayClients.Entry
    private let principal: String
    /// Throws if the token or the certificate of the upgrade is no longer valid.
    private let admit: () throws(Response) -> Void
    private let deadline: ConnectionDeadline
    /// Nil after the connection has closed, or has sent its last answer.
    private var context: ChannelHandlerContext?
    private var reader = FrameReader()
    /// The bytes that ``HTTPBounds`` counts for the incomplete frame.
    private var pendingBytes = 0
    private var running = 0
    /// The answers that the channel has not got yet.
    private var output = ByteBuffer()
    /// The size of all answers that have not left the process.
    private var unsentBytes = 0
    private var isFlushScheduled = false
    private var isReadDue = false
    /// The start of the incomplete frame, and the last progress of the unsent answers.
    private var frameBegan: NIODeadline?
    private var lastSent: NIODeadline?

    /// - Parameter entry: the client of the connection's token. The connection gives it back.
    init(
        _ number: Int, of server: HTTPServer, using entry: GatewayClients.Entry,
        as principal: String,
        _ deadline: ConnectionDeadline, admit: @escaping () throws(Response) -> Void
    ) {
        self.number = number
        self.server = server
        self.entry = entry
        self.principal = principal
        self.deadline = deadline
        self.admit = admit
    }

    deinit { entry.giveBack() }

    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
        // This fails only on a closed channel.
        try? context.channel.syncOptions?.setOption(.recvAllocator, value: Self.reads)
        server.bounds.note(number, isBusy: false)
        moveDeadline()
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        deadline.stop()
        endInput()
        flush()
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if case ChannelEvent.inputClosed = event { context.close(promise: nil) }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        context.close(promise: nil)
    }

    // MARK: Requests

    func read(context: ChannelHandlerContext) {
        if unsentBytes < Self.unsentBytesMax { context.read() } else { isReadDue = true }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard self.context != nil else { return }
        do { try admit() } catch { return end(with: error) }
        reader.append(unwrapInboundIn(data))
        let moment = server.site.observer.moment
        server.bounds.release(exchange(&pendingBytes, with: 0))
        while let event = reader.next() {
            frameBegan = nil
            switch event {
            case .request(let request): run(request, at: moment)
            case .refused(0, _):
                return end(with: .malformed("a frame needs an ID above 0, and a whole head"))
            case .refused(let id, let fault): send(.json(Self.refusal(for: fault)), to: id)
            }
        }
        if server.bounds.reserve(frame: reader.pendingBytes) {
            pendingBytes = reader.pendingBytes
        } else if let id = reader.dropPending() {
            send(.json(Self.noMemory), to: id)
        }
        frameBegan = reader.isInFrame ? frameBegan ?? .now() : nil
        moveDeadline()
    }

    private static func refusal(for fault: FrameReader.Fault) -> Response {
        switch fault {
        case .tooLong:
            let message = "a frame has at most \(FrameReader.lengthMax) bytes"
            return Response(.payloadTooLarge, error: "tooLarge", message)
        case .malformed:
            return .malformed("the kind of the frame is unknown, or its lengths do not fit")
        }
    }

    private func run(_ request: RequestFrame, at moment: ClusterMoment) {
        guard request.kind != .ping else { return send(.json(.alive), to: request.id) }
        guard server.bounds.reserve(frame: request.length) else {
            return send(.json(Self.noMemory), to: request.id)
        }
        guard server.bounds.begin(.data) else {
            server.bounds.release(request.length)
            let busy = Response.busy("\(server.bounds.runningMax(of: .data)) requests are running")
            return send(.json(busy), to: request.id)
        }
        running += 1
        if running == 1 { server.bounds.note(number, isBusy: true) }
        Task(executorPreference: entry.client.taskExecutor) { [self] in
            let answer = await server.site.gateway.answer(
                request, by: entry.client, for: principal, at: moment)
            finish(request, with: answer, at: moment)
        }
    }

    private func finish(_ request: RequestFrame, with answer: AnswerFrame, at moment: ClusterMoment)
    {
        server.loop.preconditionInEventLoop()
        running -= 1
        server.bounds.end(.data)
        server.bounds.release(request.length)
        if running == 0 { server.bounds.note(number, isBusy: false) }
        let leader =
            request.key.isEmpty
            ? nil : entry.client.leader(of: request.key, inKeyspace: request.keyspace)
        send(answer, to: request.id, hint: leader?.node == moment.node ? nil : leader)
        // No other answer can join this one.
        if running == 0 { flush() }
    }

    /// Sends a last answer, and closes the connection when the client has had time to read it.
    private func end(with response: Response) {
        send(.json(response), to: 0)
        flush()
        context?.close(mode: .output, promise: nil)
        endInput()
        deadline.set(in: .seconds(1))
    }

    private func endInput() {
        context = nil
        reader = FrameReader()
        server.bounds.release(exchange(&pendingBytes, with: 0))
    }

    // MARK: Answers

    private func send(_ answer: AnswerFrame, to id: UInt32, hint: AnswerFrame.Hint? = nil) {
        guard context != nil else { return }
        let start = output.writerIndex
        answer.write(id: id, at: server.site.observer.moment, hint: hint, to: &output)
        let size = output.writerIndex - start
        guard size <= HTTPBounds.smallAnswerBytes || unsentBytes < Self.heldBytesMax,
            server.bounds.reserve(answer: size)
        else {
            output = ByteBuffer(bytes: output.readableBytesView.dropLast(size))
            // A small answer always fits. Only a read has a large answer that is not JSON.
            return send(.json(answer.isJSON ? .withheld : Self.noMemory), to: id)
        }
        unsentBytes += size
        server.countAnswer(status: answer.status)
        if output.readableBytes >= Self.batchBytes { return flush() }
        guard !exchange(&isFlushScheduled, with: true) else { return }
        server.loop.execute { [self] in
            isFlushScheduled = false
            flush()
        }
    }

    private func flush() {
        let count = output.readableBytes
        guard count > 0 else { return }
        let answers = exchange(&output, with: ByteBuffer())
        guard let context else { return sent(count) }
        lastSent = lastSent ?? .now()
        moveDeadline()
        context.writeAndFlush(wrapOutboundOut(answers)).whenComplete { [self] _ in sent(count) }
    }

    private func sent(_ count: Int) {
        server.bounds.release(count)
        unsentBytes -= count
        lastSent = unsentBytes > output.readableBytes ? .now() : nil
        // The client could not complete its frame while the connection did not read.
        if isReadDue { frameBegan = frameBegan.map { _ in .now() } }
        moveDeadline()
        if unsentBytes < Self.unsentBytesMax, exchange(&isReadDue, with: false) { context?.read() }
    }

    /// Bounds an unfinished transfer, or else the wait for a request. Calls have their own timeouts.
    private func moveDeadline() {
        guard context != nil else { return }
        if let start = [frameBegan, lastSent].lazy.compactMap(\.self).min() {
            deadline.set(in: start + server.deadlines.transfer - .now())
        } else if running > 0 {
            deadline.suspend()
        } else {
            deadline.set(in: server.deadlines.nextHead)
        }
    }
}
