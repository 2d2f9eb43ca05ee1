import NIOCore
import NIOHPACK
import NIOHTTP2
import TenonEtcd

/// Serves gRPC on the frames of HTTP/2. A channel for each stream would cost more than the call.
final class GRPCHandler: ChannelInboundHandler {
    typealias InboundIn = HTTP2Frame
    typealias OutboundOut = HTTP2Frame

    private final class Stream {
        let exchange: Exchange
        /// The start of the next message.
        var partial: ByteBuffer?
        /// The bytes since the last update of the stream's window.
        var receivedBytes = 0
        var unanswered = 0
        var hasSentHeaders = false
        var hasAllRequests = false

        init(_ exchange: Exchange) { self.exchange = exchange }

        /// An estimate of the memory of the stream.
        var footprint: Int { 1_024 + exchange.token.utf8.count + (partial?.readableBytes ?? 0) }

        /// Whether the stream has sent its last answer. A watch continues until the client leaves.
        var isComplete: Bool {
            switch exchange.method {
            case .watch: false
            case .renew: hasAllRequests && unanswered == 0
            default: hasSentHeaders
            }
        }
    }

    private static let streamsMax = 4_096
    /// The window of the connection and of each stream. ``ConnectionTable`` bounds the memory.
    private static let windowBytes = 8 << 20
    /// The default of HTTP/2.
    private static let frameBytesMax: Int = 16 << 10
    private static let headers: HPACKHeaders = [
        ":status": "200", "content-type": "application/grpc",
    ]
    private static let success: HPACKHeaders = ["grpc-status": "0"]

    private let reception: Reception
    private var streams: [HTTP2StreamID: Stream] = [:]
    /// Whether an update of the connection's window waits. Events show the old size meanwhile.
    private var isWidening = false
    /// The window events that need no look, because their frames cannot use up the window.
    private var windowEventsToSkip: Int = 0
    private var newestStream = HTTP2StreamID.rootStream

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
                open(frame.streamID, block.headers, context)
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
        } else if kind == ClientLine.RepliesWait.self {
            for reply in reception.line.takeReplies() { send(reply, context) }
            context.flush()
        }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        if error is NIOHTTP2Errors.StreamError || error is NIOHTTP2Errors.StreamClosed { return }
        context.close(promise: nil)
    }

    func channelInactive(context: ChannelHandlerContext) {
        for id in streams.keys { forget(id) }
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

    private func open(
        _ id: HTTP2StreamID, _ headers: HPACKHeaders,
        _ context: ChannelHandlerContext
    ) {
        var (path, token, isGRPC) = ("", "", false)
        for (name, value, _) in headers {
            // The length saves most comparisons of texts, which are slow.
            switch name.utf8.count {
            case 5 where name == ":path": path = value
            case 5 where name == "token", 13 where name == "authorization": token = value
            case 12 where name == "content-type": isGRPC = value.hasPrefix("application/grpc")
            default: break
            }
        }
        // With this code, curl and browsers repeat the request in HTTP/1.1.
        guard isGRPC else { return write(.rstStream(.http11Required), id, context) }
        guard let method = EtcdMethod.named(grpc: path) else {
            return finish(id, hasSentHeaders: false, EtcdMethod.unknown, context)
        }
        let stream = Stream(Exchange(method, stream: Int(id), token: token, at: reception))
        streams[id] = stream
        reception.line.hold(stream.footprint)
    }

    private func read(_ new: ByteBuffer, of stream: Stream) {
        let before = stream.footprint
        defer { reception.line.hold(stream.footprint - before) }
        stream.partial.setOrWriteImmutableBuffer(new)
        guard var bytes = stream.partial.take() else { return }
        let exchange = stream.exchange
        do {
            while !exchange.isGone, exchange.method.isStream || stream.unanswered == 0 {
                guard let message = try Self.takeMessage(from: &bytes) else {
                    if bytes.readerIndex > 0 { bytes = ByteBuffer(buffer: bytes) }
                    return stream.partial = bytes
                }
                stream.unanswered += 1
                reception.accept(message, of: exchange)
            }
        } catch {
            exchange.fail(error)
        }
    }

    private static func takeMessage(from bytes: inout ByteBuffer) throws(EtcdError) -> ByteBuffer? {
        guard let (isCompressed, count) = bytes.peekMultipleIntegers(as: (UInt8, UInt32).self)
        else { return nil }
        guard count <= EtcdLimits.messageBytesMax else {
            throw EtcdError(
                .resourceExhausted,
                "grpc: received message larger than max (\(count) vs. \(EtcdLimits.messageBytesMax))"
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
        guard let stream = streams[id], !stream.exchange.isGone else { return }
        stream.hasAllRequests = true
        let lacksRequest = !stream.exchange.method.isStream && stream.unanswered == 0
        if lacksRequest || stream.partial?.readableBytes ?? 0 > 0 {
            stream.exchange.fail(EtcdError(.internal, "unexpected EOF"))
        } else if stream.isComplete {
            finish(id, hasSentHeaders: stream.hasSentHeaders, nil, context)
        }
    }

    // MARK: Answers

    private func send(_ reply: ClientLine.Reply, _ context: ChannelHandlerContext) {
        let (exchange, id) = (reply.exchange, HTTP2StreamID(reply.exchange.stream ?? 0))
        switch (reply.content, streams[id]) {
        case (.failure, nil): break
        case (.success(let bytes), nil): exchange.release(bytes.readableBytes)
        case (.failure(let error), let stream?):
            finish(id, hasSentHeaders: stream.hasSentHeaders, error, context)
        case (.success(let bytes), let stream?):
            if !stream.hasSentHeaders { write(.headers(.init(headers: Self.headers)), id, context) }
            (stream.hasSentHeaders, stream.unanswered) = (true, stream.unanswered - 1)
            let count = bytes.readableBytes
            let frame = HTTP2Frame(streamID: id, payload: .data(.init(data: .byteBuffer(bytes))))
            context.write(wrapOutboundOut(frame)).whenComplete { _ in exchange.release(count) }
            if stream.isComplete { finish(id, hasSentHeaders: true, nil, context) }
        }
    }

    private func finish(
        _ id: HTTP2StreamID, hasSentHeaders: Bool, _ error: EtcdError?,
        _ context: ChannelHandlerContext
    ) {
        forget(id)
        var trailers = Self.success
        if let error {
            let text = error.description.utf8.prefix(1_024).map {
                (0x20...0x7E).contains($0) && $0 != UInt8(ascii: "%") ? $0 : UInt8(ascii: "?")
            }
            trailers = [
                "grpc-status": "\(error.code.rawValue)",
                "grpc-message": String(decoding: text, as: UTF8.self),
            ]
        }
        if !hasSentHeaders {
            let status = exchange(&trailers, with: Self.headers)
            trailers.add(contentsOf: status)
        }
        write(.headers(.init(headers: trailers, endStream: true)), id, context)
    }

    private func forget(_ id: HTTP2StreamID) {
        guard let stream = streams.removeValue(forKey: id) else { return }
        stream.exchange.end()
        reception.line.hold(-stream.footprint)
    }

    /// The handler of HTTP/2 flushes at the end of each read.
    private func write(
        _ payload: HTTP2Frame.FramePayload, _ id: HTTP2StreamID, _ context: ChannelHandlerContext
    ) {
        context.write(wrapOutboundOut(HTTP2Frame(streamID: id, payload: payload)), promise: nil)
    }
}
