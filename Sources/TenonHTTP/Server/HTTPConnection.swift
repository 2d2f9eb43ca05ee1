import NIOCore
import NIOHTTP1
import TenonOperations
import TenonSecurity
import TenonText

/// A connection to the HTTP address. It serves one request after the other.
///
///     idle ─ head ─▶ reading ─ end ─▶ running ─ answer ─▶ sending ─ sent ─▶ idle
///       └──────────────┴── a refusal before the end of a body ──▶ closing
///
/// Each phase has a deadline, except `running`, whose calls have timeouts of their own.
final class HTTPConnection: ChannelInboundHandler, RequestConsumer {
    typealias InboundIn = HTTPServerRequestPart

    private enum Phase {
        case idle
        /// The request is in ``request``.
        case reading
        case running
        case sending
        /// The last answer is sent, and further bytes are dropped.
        case closing
    }

    /// The headers of every answer. An old value from a cache would not be linearizable, and a
    /// stored value must never run as a page.
    private static let commonHeaders: HTTPHeaders = [
        "Cache-Control": "no-store", "X-Content-Type-Options": "nosniff",
        "Referrer-Policy": "no-referrer",
        "Content-Security-Policy":
            "default-src 'self'; frame-ancestors 'none'; base-uri 'none'; form-action 'none'",
    ]

    /// The source of the requests. The channel owns it.
    weak var reader: RequestReader?
    private let number: Int
    private let server: HTTPServer
    /// Nil after the connection has closed.
    private var channel: (any Channel)?
    private var transport: Transport
    private var phase = Phase.idle
    private var timer: Scheduled<Void>?
    /// The current request, or its refusal if it has no body.
    private var request: Result<AdmittedRequest, Response>?
    private var body: [UInt8] = []
    /// The `Content-Length` of the current request; 0 for none.
    private var length = 0
    private var isHead = false
    private var keepsAlive = false
    /// The bytes that ``HTTPBounds`` counts for the body of the current request.
    private var reservedBytes = 0
    /// The bytes that ``HTTPBounds`` counts for the head, and for requests that were sent ahead.
    private var inputBytes = 0
    /// The principal whose login on this connection was recorded last.
    private var recordedPrincipal = ""

    init(_ number: Int, on channel: any Channel, of server: HTTPServer) {
        self.number = number
        self.channel = channel
        self.server = server
        transport = Transport(
            address: channel.remoteAddress?.ipAddress ?? "",
            isLoopback: channel.localAddress?.isLoopback ?? false)
    }

    /// Notes the end of a TLS handshake.
    func secured(by peer: TLSPeer?) { (transport.isEncrypted, transport.peer) = (true, peer) }

    func channelActive(context: ChannelHandlerContext) { close(in: server.deadlines.firstHead) }

    func channelInactive(context: ChannelHandlerContext) {
        timer?.cancel()
        channel = nil
        // A running request still has its head and its body.
        if phase != .running { releaseBody() }
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard case ChannelEvent.inputClosed = event else { return }
        keepsAlive = false
        if phase != .running, phase != .sending { context.close(promise: nil) }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        if let problem = error as? SecurityError {
            server.site.gatekeeper.note(
                .init(principal: "", address: transport.address, denial: problem.description))
        }
        guard error is HTTPParserError else { return context.close(promise: nil) }
        stopReading(.malformed("the request is not valid HTTP/1.1, or its head is too long"))
    }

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
        guard channel != nil else { return .discard }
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
        guard channel != nil else { return false }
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
        length = head.headers.first(name: "Content-Length").map { Int($0) ?? .max } ?? 0
        do {
            let admitted = try server.site.admit(head, on: transport)
            try Self.check(length, of: admitted)
            request = .success(admitted)
            recordLogin(of: admitted.visitor)
        } catch {
            guard length == 0, !head.headers.contains(name: "Transfer-Encoding") else {
                throw error
            }
            return request = .failure(error)
        }
        close(in: server.deadlines.transfer)
        if head.version != .http1_0,
            head.headers.first(name: "Expect")?.lowercased() == "100-continue"
        {
            let proceed = HTTPResponseHead(version: .http1_1, status: .continue)
            channel?.writeAndFlush(HTTPServerResponsePart.head(proceed), promise: nil)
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
        (body, request) = ([], nil)
        if channel == nil { _ = server.bounds.resize(input: &inputBytes, to: 0) }
    }

    private func run() {
        guard var admitted = try? request?.get() else {
            if case .failure(let refusal) = request { send(refusal) }
            return
        }
        if let response = server.site.immediateAnswer(to: admitted) { return send(response) }
        let work: HTTPBounds.Work = admitted.resource.need == .duty ? .observation : .data
        guard server.bounds.begin(work) else {
            return send(.busy("\(work.runningMax) such requests are running"))
        }
        timer?.cancel()
        (phase, admitted.body) = (.running, body)
        let answer = server.loop.makePromise(of: Response.self)
        let executor = work == .data ? server.gatewayExecutor : nil
        Task(executorPreference: executor) { [site = server.site, admitted] in
            answer.succeed(await site.answer(admitted))
        }
        answer.futureResult.assumeIsolated().whenSuccess { [self] response in
            send(response) { self.server.bounds.end(work) }
        }
    }

    // MARK: Answers

    /// Sends an answer, and calls `done` when the answer has left the process or is dropped.
    private func send(_ full: Response, then done: @escaping () -> Void = {}) {
        releaseBody()
        var response = full
        if !server.bounds.reserve(answer: full.body.readableBytes) {
            response = .withheld
            _ = server.bounds.reserve(answer: response.body.readableBytes)  // It is small.
        }
        let bytes = response.body.readableBytes
        guard let channel else {
            server.bounds.release(bytes)
            return done()
        }
        if phase != .closing { phase = .sending }
        close(in: server.deadlines.transfer)
        server.count { $0.answers[response.status.code, default: 0] += 1 }
        write(response, to: channel).assumeIsolated().whenComplete { [self] _ in
            server.bounds.release(bytes)
            done()
            // A direct call would recurse through all requests that the client has sent ahead.
            server.turns.enqueue(sent)
        }
    }

    private func write(_ response: Response, to channel: any Channel) -> EventLoopFuture<Void> {
        var head = HTTPResponseHead(version: .http1_1, status: response.status)
        head.headers = response.headers
        head.headers.add(contentsOf: Self.commonHeaders)
        head.headers.add(name: "Date", value: server.makeDate())
        head.headers.add(name: "Content-Length", value: "\(response.body.readableBytes)")
        head.headers.add(name: "Connection", value: keepsAlive ? "keep-alive" : "close")
        if !keepsAlive { phase = .closing }
        guard !isHead else { return channel.writeAndFlush(HTTPServerResponsePart.head(head)) }
        channel.write(HTTPServerResponsePart.head(head), promise: nil)
        return channel.writeAndFlush(HTTPServerResponsePart.body(.byteBuffer(response.body)))
    }

    /// Ends an answer whose bytes have left the process. The next request begins only after
    /// this end. So a client that reads nothing has at most one answer in memory.
    private func sent() {
        guard let channel else { return }
        phase = phase == .sending && keepsAlive ? .idle : .closing
        let isLast = phase == .closing
        server.bounds.note(number, isBusy: false)
        close(in: isLast ? .seconds(1) : server.deadlines.nextHead)
        channel.writeAndFlush(HTTPServerResponsePart.end(nil), promise: nil)
        // A close with unread input resets the connection, and the answer may be lost.
        if isLast { channel.close(mode: .output, promise: nil) }
        reader?.beginNextRequest()
    }

    /// Sets the deadline of the current phase.
    private func close(in delay: TimeAmount) {
        timer?.cancel()
        timer = channel.map { channel in
            server.loop.scheduleTask(in: delay) { channel.close(promise: nil) }
        }
    }
}

extension Response {
    /// Replaces a large answer while other clients do not read theirs. The answer may belong to a
    /// write that has run.
    fileprivate static let withheld = Response(
        .gatewayTimeout,
        json: [
            "ok": false, "error": "overloaded", "outcome": "unknown",
            "message":
                "the answer does not fit beside unread answers: repeat a read, or repeat a write with its Idempotency-Key",
        ])
}
