import FoundationEssentials
import NIOCore
import NIOHTTP1
import NIOPosix
import TenonCore
import TenonSecurity

/// A request over HTTP. The path and the query are already escaped.
struct WebRequest: Sendable {
    var method: String
    var path: String
    var query = ""
    /// The headers, with names in lower case.
    var headers: [String: String] = [:]
    var body = Bytes()
}

/// A web server. Each request has a connection of its own, because files are large and few.
struct WebServer: Sendable {
    typealias Answer = (status: UInt, body: Bytes)

    /// The longest time for a request with its answer.
    private static let timeout = TimeAmount.seconds(120)

    private let host: String
    private let port: Int
    /// Nil for a server without TLS.
    private let trust: WebTrust?
    /// The value of the header `host`.
    let authority: String

    /// - Parameter authorities: a PEM file; nil for the authorities of the system.
    init(_ address: String, authorities: String?) throws {
        guard let url = URL(string: address), let host = url.host(), url.path().count <= 1,
            url.scheme == "http" || url.scheme == "https", (1...65_535).contains(url.port ?? 1)
        else {
            throw BackupError(.refused, "\(address) is not of the form https://HOST:PORT")
        }
        self.host = host
        trust = url.scheme == "https" ? try WebTrust(file: authorities) : nil
        port = url.port ?? (trust == nil ? 80 : 443)
        authority = (host.contains(":") ? "[\(host)]" : host) + (url.port.map { ":\($0)" } ?? "")
    }

    /// Sends a request, and returns an answer of at most `bytesMax` bytes.
    func send(_ request: WebRequest, bytesMax: Int) async throws -> Answer {
        let loop = MultiThreadedEventLoopGroup.singleton.any()
        let answer = loop.makePromise(of: Answer.self)
        let connection = ClientBootstrap(group: loop).channelInitializer { channel in
            channel.eventLoop.makeCompletedFuture {
                let pipeline = channel.pipeline.syncOperations
                if let trust {
                    let session = try TLSSession(toWebServer: host, trust)
                    try pipeline.addHandler(TLSHandler(connectingToWeb: session))
                }
                try pipeline.addHTTPClientHandlers()
                try pipeline.addHandler(Exchange(request, bytesMax: bytesMax, answer))
            }
        }.connect(host: host, port: port)
        connection.cascadeFailure(to: answer)
        let timer = loop.scheduleTask(in: WebServer.timeout) {
            answer.fail(BackupError(.target, "no answer within two minutes"))
        }
        defer {
            timer.cancel()
            connection.whenSuccess { $0.close(promise: nil) }
        }
        return try await withTaskCancellationHandler {
            try await answer.futureResult.get()
        } onCancel: {
            answer.fail(CancellationError())
        }
    }
}

/// Sends one request when the connection is open, and collects the answer.
private final class Exchange: ChannelInboundHandler {
    typealias InboundIn = HTTPClientResponsePart
    typealias OutboundOut = HTTPClientRequestPart

    private let request: WebRequest
    private let bytesMax: Int
    private let answer: EventLoopPromise<WebServer.Answer>
    private var status: UInt = 0
    private var body: [UInt8] = []

    init(_ request: WebRequest, bytesMax: Int, _ answer: EventLoopPromise<WebServer.Answer>) {
        self.request = request
        self.bytesMax = bytesMax
        self.answer = answer
    }

    func channelActive(context: ChannelHandlerContext) {
        var head = HTTPRequestHead(
            version: .http1_1, method: HTTPMethod(rawValue: request.method),
            uri: request.path + (request.query.isEmpty ? "" : "?" + request.query),
            headers: HTTPHeaders(request.headers.map { ($0.key, $0.value) }))
        head.headers.add(name: "content-length", value: "\(request.body.count)")
        context.write(wrapOutboundOut(.head(head)), promise: nil)
        let bytes = ByteBuffer(bytes: request.body.array)
        context.write(wrapOutboundOut(.body(.byteBuffer(bytes))), promise: nil)
        context.writeAndFlush(wrapOutboundOut(.end(nil)), promise: nil)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        switch unwrapInboundIn(data) {
        case .head(let head): status = head.status.code
        case .body(let bytes):
            guard body.count + bytes.readableBytes <= bytesMax else {
                return answer.fail(BackupError(.target, "an answer of over \(bytesMax) bytes"))
            }
            unsafe bytes.withUnsafeReadableBytes { unsafe body.append(contentsOf: $0) }
        case .end: answer.succeed((status, Bytes(body)))
        }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { answer.fail(error) }

    func channelInactive(context: ChannelHandlerContext) {
        answer.fail(BackupError(.target, "the server has closed the connection"))
    }
}
