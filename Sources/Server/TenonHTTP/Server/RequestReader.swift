import NIOCore
import NIOHTTP1

/// The handler behind a ``RequestReader``. After an error, its demand must be `discard`.
protocol RequestConsumer: AnyObject {
    /// The input that the handler takes next.
    var demand: RequestReader.Demand { get }
    /// Counts the bytes of input other than the body, and returns whether they fit.
    func hold(input count: Int) -> Bool
    /// Removes and returns the last head that the handler has received.
    func takeHead() -> HTTPRequestHead?
}

/// Passes the bytes of a connection to NIO's parser, never beyond the end of the current request.
///
/// NIO's own pipeline has no bound for memory. It parses all requests that a client sends ahead,
/// and it collects bytes without parsing them after a header `Upgrade`. Here, the next request
/// then gets a new parser, and later requests wait as bytes that ``HTTPBounds`` counts.
final class RequestReader: ChannelDuplexHandler, RemovableChannelHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundIn = NIOAny

    /// The input that a connection takes next.
    enum Demand: Equatable {
        case head
        case body(bytesLeft: Int)
        case chunks(bytesReceived: Int)
        /// Input waits until ``RequestReader/beginNextRequest()``.
        case pause
        /// The connection serves no further request.
        case discard
    }

    /// The largest size of a head together with its trailers, in bytes.
    static let headBytesMax = 128 << 10
    /// The largest number of bytes that are read or parsed at once.
    static let pieceBytesMax = 16 << 10

    private let connection: any RequestConsumer
    private var context: ChannelHandlerContext?
    /// Nil until the first bytes of a request that needs a new parser.
    private var parser: HTTPRequestDecoder?
    /// The bytes that the parser has not seen.
    private var waiting = ByteBuffer()
    /// The start of a field whose end the parser has not seen.
    private var unfinished = ByteBuffer()
    private var headBytes = 0
    /// The bytes since the last byte of the body: trailers, or the line before a chunk.
    private var framingBytes = 0
    /// A read and the end of the input are put off while bytes wait.
    private var isReadDue = false
    private var isEndDue = false

    init(for connection: any RequestConsumer) { self.connection = connection }

    func handlerAdded(context: ChannelHandlerContext) { self.context = context }

    func handlerRemoved(context: ChannelHandlerContext) {
        removeParser(context)
        self.context = nil
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let bytes = unwrapInboundIn(data)
        if hasInput { waiting.writeImmutableBuffer(bytes) } else { waiting = bytes }
        advance(context)
    }

    func read(context: ChannelHandlerContext) {
        if waiting.readableBytes > 0 { isReadDue = true } else { context.read() }
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard case ChannelEvent.inputClosed = event, waiting.readableBytes > 0 else {
            return context.fireUserInboundEventTriggered(event)
        }
        isEndDue = true
    }

    /// Whether bytes wait that the parser has not seen.
    var hasInput: Bool { waiting.readableBytes > 0 }

    /// Whether NIO's parser surely continues after this request. Trailers can stop it, too.
    private static func keepsParser(after head: HTTPRequestHead) -> Bool {
        head.method != .CONNECT && head.isKeepAlive && !head.headers.contains(name: "Upgrade")
            && !head.headers.contains(name: "Transfer-Encoding")
    }

    /// Continues after an answer.
    func beginNextRequest() {
        (headBytes, framingBytes) = (0, 0)
        if let context { advance(context) }
    }

    private func advance(_ context: ChannelHandlerContext) {
        do {
            while let piece = takePiece() { try parse(piece, context) }
        } catch {
            context.fireErrorCaught(error)
        }
        dropNeedlessInput(context)
        if !connection.hold(input: waiting.capacity + headBytes + framingBytes) {
            dropNeedlessInput(context)
        }
        guard waiting.readableBytes == 0 else { return }
        if exchange(&isReadDue, with: false) { context.read() }
        if exchange(&isEndDue, with: false) {
            context.fireUserInboundEventTriggered(ChannelEvent.inputClosed)
        }
    }

    /// Removes bytes that surely belong to the current request; nil if there are none.
    private func takePiece() -> ByteBuffer? {
        guard hasInput else { return nil }
        let countMax = min(waiting.readableBytes, Self.pieceBytesMax)
        let count =
            switch connection.demand {
            case .head, .chunks: countThroughEmptyLine(atMost: countMax)
            case .body(let bytesLeft): min(bytesLeft, countMax)
            case .pause, .discard: 0
            }
        return count > 0 ? waiting.readSlice(length: count) : nil
    }

    /// Returns the number of bytes through the first line that can be empty. A head and a chunked
    /// body end only after such a line (RFC 9112, sections 2.1 and 7.1).
    private func countThroughEmptyLine(atMost countMax: Int) -> Int {
        unsafe waiting.withUnsafeReadableBytes { bytes in
            var start = 0
            for end in 0..<min(countMax, bytes.count) {
                guard unsafe bytes[end] == UInt8(ascii: "\n") else { continue }
                if end - start <= 1 { return end + 1 }
                start = end + 1
            }
            return countMax
        }
    }

    private func parse(_ piece: ByteBuffer, _ context: ChannelHandlerContext) throws {
        let demand = connection.demand
        if demand == .head { headBytes += piece.readableBytes }
        guard headBytes + framingBytes <= Self.headBytesMax else {
            throw HTTPParserError.headerOverflow
        }
        try decode(piece, context)
        if case .chunks = demand {
            framingBytes = connection.demand == demand ? framingBytes + piece.readableBytes : 0
        }
        guard connection.demand == .pause else { return }
        if connection.takeHead().map(Self.keepsParser) != true { removeParser(context) }
    }

    private func decode(_ piece: ByteBuffer, _ context: ChannelHandlerContext) throws {
        if parser == nil {
            parser = HTTPRequestDecoder()
            parser?.decoderAdded(context: context)
        }
        if unfinished.readableBytes > 0 {
            unfinished.writeImmutableBuffer(piece)
        } else {
            unfinished = piece
        }
        _ = try parser?.decode(context: context, buffer: &unfinished)
        if unfinished.readableBytes > 0 {
            unfinished.discardReadBytes()
        } else {
            unfinished = ByteBuffer()
        }
    }

    private func dropNeedlessInput(_ context: ChannelHandlerContext) {
        let demand = connection.demand
        if demand == .discard { removeParser(context) }
        if demand == .discard || waiting.readableBytes == 0 { waiting = ByteBuffer() }
    }

    private func removeParser(_ context: ChannelHandlerContext) {
        parser?.decoderRemoved(context: context)
        (parser, unfinished) = (nil, ByteBuffer())
    }
}
