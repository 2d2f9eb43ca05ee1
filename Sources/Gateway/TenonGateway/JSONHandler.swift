import NIOCore
import NIOHTTP1
import TenonEtcd
import TenonText

/// Serves the calls in JSON over HTTP/1.1, and the pages about the gateway.
final class JSONHandler: ChannelInboundHandler {
    typealias InboundIn = HTTPServerRequestPart
    typealias OutboundOut = HTTPServerResponsePart

    /// The largest message in base64.
    private static let bodyBytesMax = EtcdLimits.messageBytesMax / 3 * 4

    private let line: ClientLine
    /// Nil on the address for health and metrics.
    private let reception: Reception?
    private let pages: StatusPages
    private var head = HTTPRequestHead(version: .http1_1, method: .GET, uri: "")
    /// Nil if the body is too large.
    private var body: ByteBuffer?
    private var current: Exchange?
    private var isStreaming = false

    init(_ line: ClientLine, _ reception: Reception?, _ pages: StatusPages) {
        (self.line, self.reception, self.pages) = (line, reception, pages)
    }

    /// Adds HTTP/1.1 and this handler to the end of the pipeline, which then passes one request
    /// at a time.
    func install() throws {
        try line.channel.pipeline.syncOperations.configureHTTPServerPipeline()
        try line.channel.pipeline.syncOperations.addHandler(self)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let before = body?.readableBytes ?? 0
        switch unwrapInboundIn(data) {
        case .head(let new): (head, body) = (new, ByteBuffer())
        case .body(let bytes):
            if before + bytes.readableBytes > Self.bodyBytesMax { body = nil }
            body?.writeImmutableBuffer(bytes)
        case .end:
            line.hold(-before)
            return begin(body.take(), context)
        }
        line.hold((body?.readableBytes ?? 0) - before)
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard event is ClientLine.RepliesWait else { return }
        for (exchange, content) in line.takeReplies() {
            switch (content, exchange === current) {
            case (.failure, false): break
            case (.success(let bytes), false): exchange.release(bytes.readableBytes)
            case (.failure(let error), true): fail(error, context)
            case (.success(let bytes), true):
                let count = bytes.readableBytes
                send(WebPage(body: bytes), isLast: exchange.method != .watch, context)
                    .whenComplete { _ in exchange.release(count) }
            }
        }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        context.close(promise: nil)
    }

    func channelInactive(context: ChannelHandlerContext) { current.take()?.end() }

    private func begin(_ body: ByteBuffer?, _ context: ChannelHandlerContext) {
        let path = head.uri.prefix { $0 != "?" }
        if head.method == .GET || head.method == .HEAD {
            return _ = send(pages.page(at: path), context)
        }
        guard let reception, head.method == .POST, let method = EtcdMethod.named(json: path) else {
            return fail(EtcdMethod.unknown, context)
        }
        // Any web site could otherwise make a browser write to a gateway on loopback.
        guard !head.headers.contains(name: "origin") else { return fail(.denied, context) }
        guard let body else { return fail(.tooLarge, context) }
        let token = head.headers.first(name: "authorization") ?? ""
        let exchange = Exchange(method, stream: nil, token: token, at: reception)
        current = exchange
        reception.accept(body, of: exchange)
    }

    private func fail(_ error: EtcdError, _ context: ChannelHandlerContext) {
        let (code, text) = (JSON.integer(error.code.rawValue), JSON.string(error.description))
        let status = error.code.httpStatus
        let json: JSON =
            current?.method.isStream == true
            ? ["error": ["grpc_code": code, "http_code": .integer(status.code), "message": text]]
            : ["error": text, "code": code, "message": text]
        _ = send(WebPage(status, json), context)
    }

    /// Writes an answer, or a chunk of it.
    private func send(_ page: WebPage, isLast: Bool = true, _ context: ChannelHandlerContext)
        -> EventLoopFuture<Void>
    {
        let staysOpen = head.isKeepAlive && head.version == .http1_1 && reception != nil
        if !isStreaming {
            var headers: HTTPHeaders = ["content-type": page.contentType]
            if isLast { headers.add(name: "content-length", value: "\(page.body.readableBytes)") }
            if !staysOpen { headers.add(name: "connection", value: "close") }
            let start = HTTPResponseHead(
                version: head.version, status: page.status, headers: headers)
            context.write(wrapOutboundOut(.head(start)), promise: nil)
        }
        isStreaming = !isLast
        if isLast { current.take()?.end() }
        let bytes = head.method == .HEAD ? ByteBuffer() : page.body
        let written = context.writeAndFlush(wrapOutboundOut(.body(.byteBuffer(bytes))))
        guard isLast else { return written }
        // The end lets the next request in. It waits for the client, and for an empty stack.
        written.whenSuccess { [channel = line.channel] in
            channel.eventLoop.execute {
                guard channel.isActive else { return }
                channel.writeAndFlush(HTTPServerResponsePart.end(nil)).whenComplete { _ in
                    if !staysOpen { channel.close(promise: nil) }
                }
            }
        }
        return written
    }
}

extension EtcdError.Code {
    fileprivate var httpStatus: HTTPResponseStatus {
        switch self {
        case .invalidArgument, .failedPrecondition, .outOfRange: .badRequest
        case .notFound: .notFound
        case .permissionDenied: .forbidden
        case .resourceExhausted: .tooManyRequests
        case .unimplemented: .notImplemented
        case .internal: .internalServerError
        case .unavailable: .serviceUnavailable
        case .unauthenticated: .unauthorized
        }
    }
}
