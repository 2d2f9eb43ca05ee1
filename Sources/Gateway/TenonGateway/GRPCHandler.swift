import NIOCore
import NIOHPACK
import NIOHTTP1
import NIOHTTP2
import TenonEtcd

/// Serves gRPC, JSON and the status pages on the frames of HTTP/2.
///
/// A channel for each stream would cost more than the call.
final class GRPCHandler: ChannelInboundHandler {
    typealias InboundIn = HTTP2Frame
    typealias OutboundOut = HTTP2Frame

    private final class Stream {
        let exchange: Exchange
        /// The start of the next message, or of the body in JSON.
        var partial: ByteBuffer?
        /// The bytes since the last update of the stream's window.
        var receivedBytes = 0
        var unanswered = 0
        var hasSentHeaders = false
        var hasRequest = false
        var hasAllRequests = false

        init(_ exchange: Exchange) { self.exchange = exchange }

        /// An estimate of the memory of the stream.
        var footprint: Int {
            GRPCHandler.streamBytes + exchange.token.utf8.count + exchange.authority.utf8.count
                + (partial?.readableBytes ?? 0)
        }

        /// Whether the stream has sent its last answer. A watch continues until the client leaves.
        var isComplete: Bool {
            switch exchange.method {
            case .renew: hasAllRequests && unanswered == 0
            default: hasSentHeaders && !exchange.method.isStream
            }
        }
    }

    private static let streamsMax = 4_096
    /// The memory of a stream besides its messages.
    private static let streamBytes = 1_024
    /// The window of the connection and of each stream. ``ConnectionTable`` bounds the memory.
    private static let windowBytes = 8 << 20
    /// The default of HTTP/2.
    private static let frameBytesMax: Int = 16 << 10
    /// The least time between two searches for calls beyond their deadlines.
    private static let deadlineStep = TimeAmount.milliseconds(10)

    private let reception: Reception
    private var streams: [HTTP2StreamID: Stream] = [:]
    /// Whether an update of the connection's window waits. Events show the old size meanwhile.
    private var isWidening = false
    /// The window events that need no look, because their frames cannot use up the window.
    private var windowEventsToSkip: Int = 0
    /// The streams that were answered while their clients still send.
    private var unwanted: Set<HTTP2StreamID> = []
    /// One timer serves all deadlines, because cancelling a timer for each call is slow.
    private var timer: (due: NIODeadline, task: Scheduled<Void>)?
    private var newestStream = HTTP2StreamID.rootStream
    private var goAway = GoAway()

    init(_ reception: Reception) { self.reception = reception }

    /// Adds HTTP/2 and this handler to the end of the pipeline.
    func install() throws {
        var connection = NIOHTTP2Handler.ConnectionConfiguration()
        var stream = NIOHTTP2Handler.StreamConfiguration()
        connection.initialSettings = [
            HTTP2Setting(parameter: .maxConcurrentStreams, value: Self.streamsMax),
            HTTP2Setting(parameter: .initialWindowSize, value: Self.windowBytes),
            HTTP2Setting(parameter: .maxHeaderListSize, value: 16 << 10),
        ]
        // gRPC has lengths of its own.
        connection.contentLengthValidation = .disabled
        // `open` checks the few fields that count, and no field is passed on.
        connection.headerBlockValidation = .disabled
        // Frames for these streams are ignored. For older ones, they close the connection.
        connection.maximumRecentlyResetStreams = 255
        // Go's client sends a ping with each round trip, and may cancel all its calls at once.
        connection.controlFrameRateLimit.windowLength = .milliseconds(1)
        stream.streamResetFrameRateLimit.maximumCount = Self.streamsMax
        stream.streamResetFrameRateLimit.windowLength = .milliseconds(100)
        let http2 = NIOHTTP2Handler(
            mode: .server, connectionConfiguration: connection, streamConfiguration: stream)
        try reception.line.channel.pipeline.syncOperations.addHandlers(http2, self)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let frame = unwrapInboundIn(data)
        switch frame.payload {
        case .headers(let block):
            // Further blocks of a stream are trailers.
            if frame.streamID > newestStream {
                newestStream = frame.streamID
                open(frame.streamID, CallHead(block.headers), context)
            }
            if block.endStream { endRequests(of: frame.streamID, context) }
        case .data(let payload):
            guard let stream = streams[frame.streamID], case .byteBuffer(let bytes) = payload.data
            else { return }
            read(bytes, of: stream)
            if payload.endStream { return endRequests(of: frame.streamID, context) }
            stream.receivedBytes += bytes.readableBytes + (payload.paddingBytes.map { $0 + 1 } ?? 0)
            guard stream.receivedBytes >= Self.windowBytes / 2 else { return }
            let increment = exchange(&stream.receivedBytes, with: 0)
            write(.windowUpdate(windowSizeIncrement: increment), frame.streamID, context)
        case .ping(_, ack: true): goAway.acknowledge()
        default: break
        }
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        // Each call has several events, and a cast that fails is slow.
        let kind = type(of: event)
        if kind == NIOHTTP2WindowUpdatedEvent.self {
            guard windowEventsToSkip == 0 else { return windowEventsToSkip -= 1 }
            guard let update = event as? NIOHTTP2WindowUpdatedEvent, update.streamID == .rootStream,
                let size = update.inboundWindowSize
            else { return }
            guard size >= Self.windowBytes / 2 else { return widenWindow(from: size, context) }
            windowEventsToSkip = Self.windowBytes / 8 / Self.frameBytesMax
        } else if kind == StreamClosedEvent.self, let closed = event as? StreamClosedEvent {
            forget(closed.streamID)
            if !unwanted.isEmpty { unwanted.remove(closed.streamID) }
        } else if kind == ClientLine.RepliesWait.self {
            for reply in reception.line.takeReplies() { send(reply, context) }
            context.flush()
        } else if kind == Drain.Step.self, let step = event as? Drain.Step {
            drain(step, context)
        }
    }

    private func drain(_ step: Drain.Step, _ context: ChannelHandlerContext) {
        if goAway.announce(on: context.channel) {
            write(.ping(HTTP2PingData(), ack: false), .rootStream, context)
        }
        // A call that crosses the final frame would end the connection.
        let mayConclude = step.stage == .closing || step.endsStreams && goAway.isHeard
        if mayConclude, streams.isEmpty, !reception.line.holdsBytes,
            let last = goAway.conclude(after: newestStream)
        {
            write(last, .rootStream, context)
        }
        context.flush()
        let endless = streams.values.filter(\.exchange.method.isEndless)
        if step.endsStreams { for stream in endless { stream.exchange.fail(.leaderChanged) } }
        step.isBusy = !goAway.isHeard || streams.count > endless.count
        step.mayFinish = endless.contains { !$0.exchange.method.isStream }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        if error is NIOHTTP2Errors.StreamError || error is NIOHTTP2Errors.StreamClosed { return }
        context.close(promise: nil)
    }

    func channelInactive(context: ChannelHandlerContext) {
        for id in streams.keys { forget(id) }
        timer.take()?.task.cancel()
        unwanted = []
    }

    private func widenWindow(from size: Int, _ context: ChannelHandlerContext) {
        guard !isWidening else { return }
        isWidening = true
        let update = HTTP2Frame(
            streamID: .rootStream,
            payload: .windowUpdate(windowSizeIncrement: Self.windowBytes - size))
        context.write(wrapOutboundOut(update)).assumeIsolated().whenComplete { _ in
            self.isWidening = false
        }
    }

    // MARK: Requests

    private func open(_ id: HTTP2StreamID, _ head: CallHead, _ context: ChannelHandlerContext) {
        do throws(EtcdError) {
            let job =
                head.isGRPC
                ? EtcdMethod.named(grpc: head.target).map(CallHead.WebJob.call)
                : head.webJob(reception.pages, reception)
            switch job {
            case nil: throw EtcdError(unserved: head.target)
            case .page(var page):
                if head.verb == "HEAD" { page.body = ByteBuffer() }
                end(id, with: page, after: nil, context)
            case .call(let method):
                let stream = Stream(try Exchange(method, head, stream: Int(id), at: reception))
                streams[id] = stream
                reception.line.hold(stream.footprint)
                if let deadline = stream.exchange.deadline { checkDeadlines(at: deadline) }
                if head.expectsContinue { write(.headers(.init(headers: .proceed)), id, context) }
            }
        } catch {
            guard head.isGRPC else { return end(id, with: WebPage(error), after: nil, context) }
            finish(id, error, context)
        }
    }

    private func checkDeadlines(at due: NIODeadline) {
        if let timer, timer.due <= due { return }
        timer?.task.cancel()
        let task = reception.line.channel.eventLoop.assumeIsolated().scheduleTask(deadline: due) {
            self.timer = nil
            self.failOverdueCalls()
        }
        timer = (due, task)
    }

    private func failOverdueCalls() {
        let (now, calls) = (NIODeadline.now(), streams.values.map(\.exchange))
        for call in calls where call.deadline ?? .distantFuture <= now {
            call.fail(.deadlineExceeded)
        }
        guard let next = calls.compactMap(\.deadline).filter({ $0 > now }).min() else { return }
        checkDeadlines(at: max(next, now + Self.deadlineStep))
    }

    private func read(_ new: ByteBuffer, of stream: Stream) {
        let before = stream.footprint
        defer { reception.line.hold(stream.footprint - before) }
        stream.partial.setOrWriteImmutableBuffer(new)
        guard var bytes = stream.partial.take() else { return }
        let exchange = stream.exchange
        guard !exchange.isJSON else {
            let fits = bytes.readableBytes <= reception.router.jsonBytesMax
            return fits ? stream.partial = bytes : exchange.fail(.tooLarge)
        }
        do {
            while !exchange.isGone, exchange.method.hasManyRequests || !stream.hasRequest {
                guard let message = try takeMessage(from: &bytes) else {
                    if bytes.readerIndex > 0 { bytes = ByteBuffer(buffer: bytes) }
                    return stream.partial = bytes
                }
                (stream.hasRequest, stream.unanswered) = (true, stream.unanswered + 1)
                reception.accept(message, of: exchange)
            }
        } catch {
            exchange.fail(error)
        }
    }

    private func takeMessage(from bytes: inout ByteBuffer) throws(EtcdError) -> ByteBuffer? {
        guard let (isCompressed, count) = bytes.peekMultipleIntegers(as: (UInt8, UInt32).self)
        else { return nil }
        let bytesMax = reception.router.limits.messageBytesMax
        guard count <= bytesMax else {
            throw EtcdError(
                .resourceExhausted,
                "grpc: received message larger than max (\(count) vs. \(bytesMax))"
            )
        }
        guard isCompressed == 0 else {
            throw EtcdError(.unimplemented, "grpc: Decompressor is not installed")
        }
        guard bytes.readableBytes >= Exchange.prefixBytes + Int(count) else { return nil }
        bytes.moveReaderIndex(forwardBy: Exchange.prefixBytes)
        return bytes.readSlice(length: Int(count))
    }

    private func endRequests(of id: HTTP2StreamID, _ context: ChannelHandlerContext) {
        guard let stream = streams[id] else { return }
        stream.hasAllRequests = true
        guard !stream.exchange.isGone else { return }
        guard !stream.exchange.isJSON else {
            let body = stream.partial.take() ?? ByteBuffer()
            reception.line.hold(-body.readableBytes)
            return stream.unanswered = reception.accept(json: body, of: stream.exchange)
        }
        let lacksRequest = !stream.exchange.method.hasManyRequests && !stream.hasRequest
        if lacksRequest || stream.partial?.readableBytes ?? 0 > 0 {
            stream.exchange.fail(EtcdError(.internal, "unexpected EOF"))
        } else if stream.isComplete {
            finish(id, nil, context)
        }
    }

    // MARK: Answers

    private func send(_ reply: ClientLine.Reply, _ context: ChannelHandlerContext) {
        let (exchange, id) = (reply.exchange, HTTP2StreamID(reply.exchange.stream ?? 0))
        switch (reply.content, streams[id]) {
        case (.failure, nil): break
        case (.success(let bytes), nil): exchange.release(bytes.readableBytes)
        case (.failure(let error), _?): finish(id, error, context)
        case (.success(let bytes), let stream?):
            if !stream.hasSentHeaders {
                let headers = exchange.isJSON ? HPACKHeaders(of: WebPage(body: bytes)) : .grpcStart
                write(.headers(.init(headers: headers)), id, context)
            }
            (stream.hasSentHeaders, stream.unanswered) = (true, stream.unanswered - 1)
            let count = bytes.readableBytes
            let frame = HTTP2Frame(streamID: id, payload: .data(.init(data: .byteBuffer(bytes))))
            context.write(wrapOutboundOut(frame)).whenComplete { _ in exchange.release(count) }
            if stream.isComplete { finish(id, nil, context) }
        }
    }

    private func finish(_ id: HTTP2StreamID, _ error: EtcdError?, _ context: ChannelHandlerContext)
    {
        let stream = forget(id, isComplete: true)
        if let call = stream?.exchange, call.isJSON {
            let page = error.map { WebPage($0, isStream: call.method.isStream) }
            return end(id, with: page ?? WebPage(body: ByteBuffer()), after: stream, context)
        }
        // gRPC's clients repeat a refused stream at another address, even if it is a write.
        if goAway.isAnnounced, stream?.exchange.isRefused == true {
            return write(.rstStream(.refusedStream), id, context)
        }
        let trailers = HPACKHeaders(ending: error, isAlone: stream?.hasSentHeaders != true)
        let last = HTTP2Frame.FramePayload.headers(.init(headers: trailers, endStream: true))
        if stream?.hasAllRequests == true { return write(last, id, context) }
        writeAndReset(last, id, context)
    }

    /// Sends a page, or the last part of a call in JSON.
    private func end(
        _ id: HTTP2StreamID, with page: WebPage, after stream: Stream?,
        _ context: ChannelHandlerContext
    ) {
        if stream?.hasSentHeaders != true {
            write(.headers(.init(headers: HPACKHeaders(of: page))), id, context)
        }
        let last = HTTP2Frame.FramePayload.Data(data: .byteBuffer(page.body), endStream: true)
        writeAndReset(.data(last), holding: page.body.readableBytes, id, context)
    }

    /// Writes the last frame. If the client still sends then, a reset without an error stops it.
    private func writeAndReset(
        _ payload: HTTP2Frame.FramePayload, holding bytes: Int = 0, _ id: HTTP2StreamID,
        _ context: ChannelHandlerContext
    ) {
        unwanted.insert(id)
        reception.line.hold(bytes + Self.streamBytes)
        let written = context.write(wrapOutboundOut(HTTP2Frame(streamID: id, payload: payload)))
        written.assumeIsolated().whenComplete { result in
            self.reception.line.hold(-bytes - Self.streamBytes)
            // The event of a stream that has just closed may still be on its way.
            context.eventLoop.assumeIsolated().execute {
                guard self.unwanted.remove(id) != nil, case .success = result else { return }
                self.write(.rstStream(.noError), id, context)
                context.flush()
            }
        }
    }

    @discardableResult
    private func forget(_ id: HTTP2StreamID, isComplete: Bool = false) -> Stream? {
        guard let stream = streams.removeValue(forKey: id) else { return nil }
        stream.exchange.end(isComplete: isComplete)
        reception.line.hold(-stream.footprint)
        return stream
    }

    /// The handler of HTTP/2 flushes at the end of each read.
    private func write(
        _ payload: HTTP2Frame.FramePayload, _ id: HTTP2StreamID, _ context: ChannelHandlerContext
    ) {
        context.write(wrapOutboundOut(HTTP2Frame(streamID: id, payload: payload)), promise: nil)
    }
}
