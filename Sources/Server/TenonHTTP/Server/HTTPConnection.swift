import NIOCore
import NIOHTTP1
import TenonCore
import TenonOperations
import TenonSecurity
import TenonText

/// A connection to the HTTP address. It serves one request after the other.
///
///     idle ─ head ─▶ reading ─ end ─▶ running ─ answer ─▶ sending ─ sent ─▶ idle
///       └──────────────┴── a refusal before the end of a body ──▶ closing
///
/// Each phase has a deadline, except `running`, whose calls have timeouts of their own. A watch
/// stays in `running` while its ``EventStream`` sends. After an upgrade, a ``FrameConnection`` takes
/// the channel over.
///
/// `@unchecked Sendable`: only the server's loop uses a connection. Tasks just carry it back there.
final class HTTPConnection: ChannelInboundHandler, RequestConsumer, @unchecked Sendable {
    typealias InboundIn = HTTPServerRequestPart
    typealias OutboundOut = HTTPServerResponsePart

    private enum Phase {
        case idle
        /// The request is in ``request``.
        case reading
        case running
        case sending
        /// The last answer is sent, and further bytes are dropped.
        case closing
    }

    /// The source of the requests; nil after the connection has closed.
    var reader: RequestReader?
    private let number: Int
    private let server: HTTPServer
    /// Nil after the connection has closed.
    private var context: ChannelHandlerContext?
    private var transport: Transport
    private var phase = Phase.idle
    private let deadline: ConnectionDeadline
    private var admission: Admission?
    /// The task of a watch or of a wait for a lock, which ends when the client leaves.
    private var waitingTask: Task<Void, Never>?
    private var stream: EventStream?
    /// The current request, or its refusal if it has no body.
    private var request: Result<AdmittedRequest, Response>?
    private var body: [UInt8] = []
    /// The `Content-Length` of the current request; 0 for none.
    private var length = 0
    private var isHead = false
    private var keepsAlive = false
    /// The last head, until the reader takes it.
    private var lastHead: HTTPRequestHead?
    /// The bytes that ``HTTPBounds`` counts for the body of the current request.
    private var reservedBytes = 0
    /// The size of the body while its watch runs. It then does not count in ``reservedBytes``.
    private var watchBodyBytes = 0
    /// The bytes that ``HTTPBounds`` counts for the head, and for requests that were sent ahead.
    private var inputBytes = 0
    /// The principal whose login on this connection was recorded last.
    private var recordedPrincipal = ""

    init(_ number: Int, on channel: any Channel, of server: HTTPServer) {
        self.number = number
        self.server = server
        deadline = ConnectionDeadline(of: channel)
        transport = Transport(
            address: channel.remoteAddress?.ipAddress ?? "",
            isLoopback: channel.localAddress?.isLoopback ?? false)
    }

    /// Notes the end of a TLS handshake.
    func secured(by peer: TLSPeer?) { (transport.isEncrypted, transport.peer) = (true, peer) }

    func channelActive(context: ChannelHandlerContext) {
        deadline.set(in: server.deadlines.firstHead)
    }

    func handlerAdded(context: ChannelHandlerContext) { self.context = context }

    func handlerRemoved(context: ChannelHandlerContext) { (reader, self.context) = (nil, nil) }

    func channelInactive(context: ChannelHandlerContext) {
        deadline.stop()
        waitingTask?.cancel()
        self.context = nil
        // A running request still has its head and its body.
        if phase != .running { releaseBody() }
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard case ChannelEvent.inputClosed = event else { return }
        keepsAlive = false
        let owesAnswer = phase == .sending || phase == .running && waitingTask == nil
        if !owesAnswer { context.close(promise: nil) }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        if let problem = error as? SecurityError {
            server.site.gatekeeper.note(
                .init(principal: "", address: transport.address, denial: problem.description))
        }
        guard error is HTTPParserError else { return context.close(promise: nil) }
        stopReading(.malformed("the request is not valid HTTP/1.1, or its head is too long"))
    }

    func takeHead() -> HTTPRequestHead? { lastHead.take() }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        do throws(Response) {
            switch (unwrapInboundIn(data), phase) {
            case (.head(let head), .idle): try begin(head)
            case (.body(let bytes), .reading): try append(bytes)
            case (.end, .reading): run()
            default: break
            }
        } catch {
            stopReading(error)
        }
    }

    // MARK: Requests

    /// The input that this connection takes next.
    var demand: RequestReader.Demand {
        guard context != nil else { return .discard }
        return switch phase {
        case .idle: .head
        case .reading where length > 0: .body(bytesLeft: length - body.count)
        case .reading: .chunks(bytesReceived: body.count)
        case .running, .sending: keepsAlive ? .pause : .discard
        case .closing: .discard
        }
    }

    /// Counts the input other than the body. If it does not fit, the current request is the last.
    func hold(input count: Int) -> Bool {
        guard context != nil else { return false }
        if server.bounds.resize(input: &inputBytes, to: count) { return true }
        stopReading(.busy("the node holds too many bytes of other requests"))
        return false
    }

    /// Takes no further input. An incomplete request gets `refusal`.
    private func stopReading(_ refusal: Response) {
        keepsAlive = false
        if phase == .idle || phase == .reading { send(refusal) }
    }

    private func begin(_ head: HTTPRequestHead) throws(Response) {
        (phase, isHead, keepsAlive) = (.reading, head.method == .HEAD, head.isKeepAlive)
        lastHead = head
        length = head.headers.first(name: "Content-Length").map { Int($0) ?? .max } ?? 0
        do {
            let admitted = try server.site.admit(head, on: transport, after: &admission)
            try Self.check(length, of: admitted)
            request = .success(admitted)
            recordLogin(of: admitted.visitor)
        } catch {
            guard length == 0, !head.headers.contains(name: "Transfer-Encoding") else {
                throw error
            }
            return request = .failure(error)
        }
        deadline.set(in: server.deadlines.transfer)
        if head.version != .http1_0,
            head.headers.first(name: "Expect")?.lowercased() == "100-continue"
        {
            let proceed = HTTPResponseHead(version: .http1_1, status: .continue)
            context?.writeAndFlush(wrapOutboundOut(.head(proceed)), promise: nil)
        }
    }

    private static func check(_ length: Int, of request: AdmittedRequest) throws(Response) {
        let bound = request.resource.bodyBytesMax(for: request.head.method)
        guard length > bound else { return }
        guard bound > 0 else { throw .malformed("this request takes no body") }
        throw Response(.payloadTooLarge, error: "tooLarge", "a body has at most \(bound) bytes")
    }

    private func recordLogin(of visitor: Visitor) {
        guard !visitor.name.isEmpty else { return }
        server.bounds.note(number, isBusy: true)
        guard visitor.name != recordedPrincipal else { return }
        recordedPrincipal = visitor.name
        server.site.gatekeeper.note(.init(principal: visitor.name, address: transport.address))
    }

    private func append(_ bytes: ByteBuffer) throws(Response) {
        guard let admitted = try request?.get() else { return }
        try Self.check(body.count + bytes.readableBytes, of: admitted)
        guard server.bounds.reserve(body: bytes.readableBytes) else {
            throw .busy("the node holds too many bytes of other requests")
        }
        reservedBytes += bytes.readableBytes
        body += bytes.readableBytesView
    }

    private func releaseBody() {
        server.bounds.release(exchange(&reservedBytes, with: 0))
        _ = server.bounds.resize(watchBody: &watchBodyBytes, to: 0)
        (body, request) = ([], nil)
        if context == nil { _ = server.bounds.resize(input: &inputBytes, to: 0) }
    }

    private func run() {
        guard case .success(let admitted) = request else {
            if case .failure(let refusal) = request { send(refusal) }
            return
        }
        if let response = server.site.immediateAnswer(to: admitted) { return send(response) }
        let work: HTTPBounds.Work =
            switch (admitted.resource, admitted.head.method) {
            case (.observation, _): .observation
            case (.watch, _): .watch
            case (.lock, .POST): .lock
            default: .data
            }
        if work == .watch {
            guard server.bounds.resize(watchBody: &watchBodyBytes, to: body.count) else {
                return send(.busy("the node holds too many long positions of other watches"))
            }
            server.bounds.release(exchange(&reservedBytes, with: 0))
        }
        guard server.bounds.begin(work) else {
            return send(.busy("\(server.bounds.runningMax(of: work)) such requests are running"))
        }
        deadline.suspend()
        phase = .running
        if work == .data { return server.runInBatch(admitted.with(body), of: self) }
        if work == .watch { openStream(for: admitted.head) }
        let task = server.run(admitted.with(body), as: work, of: self, into: stream)
        if work != .observation { waitingTask = task }
    }

    private func openStream(for head: HTTPRequestHead) {
        guard let channel = context?.channel else { return }
        keepsAlive = false
        stream = EventStream(on: channel, of: server, deadline, version: head.version) { [self] in
            do throws(Response) {
                _ = try server.site.admit(head, on: transport, after: &admission)
                return nil
            } catch {
                return error
            }
        }
    }

    // MARK: Answers

    /// Takes the result of the running request.
    func finish(_ work: HTTPBounds.Work, with response: Response) {
        waitingTask = nil
        if let client = response.frameClient { return upgrade(with: response, to: client) }
        guard let stream = stream.take(), stream.hasBegun else {
            return send(response, ending: work)
        }
        releaseBody()
        awaitTransfer(stream.end(with: response), of: 0, ending: work)
    }

    /// Sends the answer to an upgrade, and replaces the handlers of HTTP.
    private func upgrade(with response: Response, to client: GatewayClients.Entry) {
        guard let context, let reader, !reader.hasInput, keepsAlive,
            let admitted = try? request?.get()
        else {
            client.giveBack()
            keepsAlive = false
            return send(
                .malformed("send frames only after the answer to the upgrade"), ending: .data)
        }
        server.bounds.end(.data)
        let frames = FrameConnection(
            number, of: server, using: client, as: admitted.visitor.name, deadline
        ) { [self] () throws(Response) in
            _ = try server.site.gatekeeper.admit(
                admitted.head.headers, needing: .token, on: transport,
                at: server.site.observer.time,
                after: &admission)
        }
        let head = server.issue(response, keepsAlive: true)
        context.writeAndFlush(wrapOutboundOut(.head(head)), promise: nil)
        let pipeline = context.pipeline.syncOperations
        do {
            try pipeline.addHandler(frames)
            pipeline.removeHandler(
                try pipeline.handler(type: HTTPResponseEncoder.self), promise: nil)
            pipeline.removeHandler(reader, promise: nil)
            pipeline.removeHandler(self, promise: nil)
        } catch {
            context.close(promise: nil)
        }
        releaseBody()
    }

    /// Sends an answer. `work` counts as running until the answer has left or is dropped.
    private func send(_ response: Response, ending work: HTTPBounds.Work? = nil) {
        releaseBody()
        guard let context else { return work.map { server.bounds.end($0) } ?? () }
        guard server.bounds.reserve(answer: response.body.count) else {
            return send(.withheld, ending: work)  // A small answer always fits.
        }
        phase = keepsAlive && phase != .closing ? .sending : .closing
        let head = server.issue(response, keepsAlive: keepsAlive)
        context.write(wrapOutboundOut(.head(head)), promise: nil)
        if !isHead {
            let body = unsafe response.body.withUnsafeBytes { unsafe ByteBuffer(bytes: $0) }
            context.write(wrapOutboundOut(.body(.byteBuffer(body))), promise: nil)
        }
        let end = context.writeAndFlush(wrapOutboundOut(.end(nil)))
        awaitTransfer(end, of: response.body.count, ending: work)
    }

    private func awaitTransfer(
        _ write: EventLoopFuture<Void>, of countedBytes: Int, ending work: HTTPBounds.Work?
    ) {
        deadline.set(in: server.deadlines.transfer)
        write.whenComplete { [self] _ in
            server.bounds.release(countedBytes)
            if let work { server.bounds.end(work) }
            // An answer without work comes from within the parser. Requests that the client has
            // sent ahead must wait for their turn.
            if work != nil, keepsAlive, reader?.hasInput == false { return sent() }
            server.turns.enqueue(sent)
        }
    }

    /// Ends an answer whose bytes have left the process. The next request begins only after
    /// this end. So a client that reads nothing has at most one answer in memory.
    private func sent() {
        guard let context else { return }
        phase = phase == .sending && keepsAlive ? .idle : .closing
        let isLast = phase == .closing
        server.bounds.note(number, isBusy: false)
        deadline.set(in: isLast ? .seconds(1) : server.deadlines.nextHead)
        // A close with unread input resets the connection, and the answer may be lost.
        if isLast { context.close(mode: .output, promise: nil) }
        reader?.beginNextRequest()
    }
}

extension HTTPConnection: RemovableChannelHandler {}
