import NIOCore
import NIOHTTP1
import NIOPosix
import TenonClient
import TenonCore
import TenonSecurity

/// Sends requests over HTTP/1.1, and keeps their connections for later requests.
final class WebClient: WebTransport {
    private struct Idle {
        var origin: WebOrigin
        var channel: any Channel
        var since = ContinuousClock.now
    }

    /// The longest time for a request with its answer.
    private static let timeout = TimeAmount.seconds(120)
    private static let connectTimeout = TimeAmount.seconds(10)
    private static let idleConnectionsMax = 32
    /// The longest rest of a connection. Firewalls forget old connections without a message.
    private static let idleTimeMax = Duration.seconds(15)

    /// Nil if the client uses no TLS.
    private let trust: WebTrust?
    /// The connections without a request, the oldest first.
    private let idle = Locked<[Idle]>([])

    init(trust: WebTrust?) { self.trust = trust }

    deinit {
        for connection in idle.withLock({ $0 }) { connection.channel.close(promise: nil) }
    }

    var now: ContinuousClock.Instant { .now }

    func pause(for duration: Duration) async throws { try await Task.sleep(for: duration) }

    func send(_ request: WebRequest, to origin: WebOrigin) async throws -> WebAnswer {
        let connection =
            takeIdle(to: origin).map { $0.eventLoop.makeSucceededFuture($0) } ?? connect(to: origin)
        let answer = connection.eventLoop.makePromise(of: WebAnswer.self)
        let timer = connection.eventLoop.scheduleTask(in: WebClient.timeout) {
            answer.fail(BackupError(.target, "no answer within two minutes"))
        }
        defer { timer.cancel() }
        connection.flatMap { $0.writeAndFlush(Exchange.Call(request: request, answer: answer)) }
            .cascadeFailure(to: answer)
        do {
            let result = try await withTaskCancellationHandler {
                try await answer.futureResult.get()
            } onCancel: {
                answer.fail(CancellationError())
            }
            let channel = try await connection.get()
            idle.withLock { $0.append(Idle(origin: origin, channel: channel)) }
            return result
        } catch {
            connection.whenSuccess { $0.close(promise: nil) }
            throw error
        }
    }

    private func takeIdle(to origin: WebOrigin) -> (any Channel)? {
        idle.withLock { idle in
            idle.removeAll { !$0.channel.isActive }
            while let oldest = idle.first,
                idle.count > Self.idleConnectionsMax || oldest.since + Self.idleTimeMax < .now
            {
                idle.removeFirst().channel.close(promise: nil)
            }
            return idle.lastIndex { $0.origin == origin }.map { idle.remove(at: $0).channel }
        }
    }

    private func connect(to origin: WebOrigin) -> EventLoopFuture<any Channel> {
        precondition(
            origin.usesTLS == (trust != nil), "\(origin) has another scheme than its client")
        let port = origin.port ?? (origin.usesTLS ? 443 : 80)
        let loop = MultiThreadedEventLoopGroup.singleton.any()
        return ClientBootstrap(group: loop).channelInitializer { [trust] channel in
            channel.eventLoop.makeCompletedFuture {
                let pipeline = channel.pipeline.syncOperations
                if let trust {
                    let session = try TLSSession(toWebServer: origin.host, trust)
                    try pipeline.addHandler(TLSHandler(connectingToWeb: session))
                }
                try pipeline.addHTTPClientHandlers()
                try pipeline.addHandler(Exchange())
            }
        }.connect(to: origin.host, port: port, within: Self.connectTimeout, on: loop)
    }
}

/// Sends one request at a time, and collects its answer.
private final class Exchange: ChannelDuplexHandler {
    struct Call: Sendable {
        var request: WebRequest
        var answer: EventLoopPromise<WebAnswer>
    }

    typealias InboundIn = HTTPClientResponsePart
    typealias OutboundIn = Call
    typealias OutboundOut = HTTPClientRequestPart

    private var call: Call?
    private var head: HTTPResponseHead?
    private var body: [UInt8] = []

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        let next = unwrapOutboundIn(data)
        guard context.channel.isActive else { return promise?.fail(Exchange.closed) ?? () }
        call = next
        let request = next.request
        var head = HTTPRequestHead(
            version: .http1_1, method: HTTPMethod(rawValue: request.method),
            uri: request.path + (request.query.isEmpty ? "" : "?" + request.query),
            headers: HTTPHeaders(request.headers.map { ($0.key, $0.value) }))
        head.headers.add(name: "content-length", value: "\(request.body.count)")
        context.write(wrapOutboundOut(.head(head)), promise: nil)
        let bytes = ByteBuffer(bytes: request.body.array)
        context.write(wrapOutboundOut(.body(.byteBuffer(bytes))), promise: nil)
        context.write(wrapOutboundOut(.end(nil)), promise: nil)
        // A server can answer before it has the whole body, so a failed write decides nothing.
        promise?.succeed()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard let call else { return context.close(promise: nil) }
        switch unwrapInboundIn(data) {
        case .head(let head): self.head = head
        case .body(let bytes):
            let bound = call.request.answerBytesMax
            guard body.count + bytes.readableBytes <= bound else {
                return errorCaught(
                    context: context,
                    error: BackupError(.target, "an answer of over \(bound) bytes"))
            }
            unsafe bytes.withUnsafeReadableBytes { unsafe body.append(contentsOf: $0) }
        case .end: finish(call, context)
        }
    }

    private func finish(_ call: Call, _ context: ChannelHandlerContext) {
        guard let head else { return }
        let headers = Dictionary(head.headers.map { ($0.name.lowercased(), $0.value) }) { $1 }
        let answer = WebAnswer(status: head.status.code, headers: headers, body: Bytes(body))
        (self.call, self.head, body) = (nil, nil, [])
        // After a refusal, the server may take an unread body for the next request.
        let isClean = answer.isSuccess || call.request.body.isEmpty
        if !(head.isKeepAlive && isClean) { context.close(promise: nil) }
        call.answer.succeed(answer)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        call.take()?.answer.fail(error)
        context.close(promise: nil)
    }

    func channelInactive(context: ChannelHandlerContext) {
        call.take()?.answer.fail(Exchange.closed)
    }

    private static let closed = BackupError(.target, "the server has closed the connection")
}
