import NIOCore
import NIOHTTP1
import TenonEtcd

/// Serves the calls in JSON over HTTP/1.1, and the pages about the gateway.
final class JSONHandler: ChannelInboundHandler {
    typealias InboundIn = HTTPServerRequestPart
    typealias OutboundOut = HTTPServerResponsePart

    private let line: ClientLine
    /// Nil on the address for health and metrics.
    private let reception: Reception?
    private let pages: StatusPages
    private var head = HTTPRequestHead(version: .http1_1, method: .GET, uri: "")
    /// Nil if the body is too large.
    private var body: ByteBuffer?
    private var current: Exchange?
    private var unanswered = 0
    private var timer: Scheduled<Void>?
    private var isStreaming = false
    private var isDraining = false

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
        case .head(let new):
            (head, body) = (new, ByteBuffer())
            if new.version == .http1_1, CallHead(new).expectsContinue {
                let proceed = HTTPResponseHead(version: .http1_1, status: .continue)
                context.writeAndFlush(wrapOutboundOut(.head(proceed)), promise: nil)
            }
        case .body(let bytes):
            if before + bytes.readableBytes > reception?.router.jsonBytesMax ?? 0 { body = nil }
            body?.writeImmutableBuffer(bytes)
        case .end:
            line.hold(-before)
            return begin(body.take(), context)
        }
        line.hold((body?.readableBytes ?? 0) - before)
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if let step = event as? Drain.Step { return drain(step) }
        guard event is ClientLine.RepliesWait else { return }
        for (exchange, content) in line.takeReplies() {
            switch (content, exchange === current) {
            case (.failure, false): break
            case (.success(let bytes), false): exchange.release(bytes.readableBytes)
            case (.failure(let error), true): fail(error, context)
            case (.success(let bytes), true):
                let count = bytes.readableBytes
                unanswered -= 1
                let isLast = exchange.method == .renew ? unanswered == 0 : !exchange.method.isStream
                send(WebPage(body: bytes), isLast: isLast, context)
                    .whenComplete { _ in exchange.release(count) }
            }
        }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        context.close(promise: nil)
    }

    func channelInactive(context: ChannelHandlerContext) { endCall(isComplete: false) }

    private func drain(_ step: Drain.Step) {
        isDraining = true
        guard let current, current.method.isEndless else {
            return step.isBusy = current != nil || body != nil || line.holdsBytes ? true : nil
        }
        if step.endsStreams { current.fail(.leaderChanged) }
        (step.isBusy, step.mayFinish) = (false, current.method != .watch)
    }

    private func begin(_ body: ByteBuffer?, _ context: ChannelHandlerContext) {
        let call = CallHead(head)
        do throws(EtcdError) {
            switch call.webJob(pages, reception) {
            case .page(let page): _ = send(page, context)
            case .call(let method):
                guard let reception, let body else { throw .tooLarge }
                let exchange = try Exchange(method, call, stream: nil, at: reception)
                current = exchange
                timer = exchange.deadline.map {
                    context.eventLoop.scheduleTask(deadline: $0) {
                        exchange.fail(.deadlineExceeded)
                    }
                }
                unanswered = reception.accept(json: body, of: exchange)
            }
        } catch {
            fail(error, context)
        }
    }

    private func endCall(isComplete: Bool) {
        timer.take()?.cancel()
        current.take()?.end(isComplete: isComplete)
    }

    private func fail(_ error: EtcdError, _ context: ChannelHandlerContext) {
        _ = send(WebPage(error, isStream: current?.method.isStream == true), context)
    }

    /// Writes an answer, or a chunk of it.
    private func send(_ page: WebPage, isLast: Bool = true, _ context: ChannelHandlerContext)
        -> EventLoopFuture<Void>
    {
        let staysOpen =
            head.isKeepAlive && head.version == .http1_1 && reception != nil && !isDraining
        if !isStreaming {
            var headers: HTTPHeaders = ["content-type": page.contentType]
            if isLast { headers.add(name: "content-length", value: "\(page.body.readableBytes)") }
            if !staysOpen { headers.add(name: "connection", value: "close") }
            let start = HTTPResponseHead(
                version: head.version, status: page.status, headers: headers)
            context.write(wrapOutboundOut(.head(start)), promise: nil)
        }
        isStreaming = !isLast
        if isLast { endCall(isComplete: true) }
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
