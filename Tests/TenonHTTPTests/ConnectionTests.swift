import Glibc
import NIOCore
import NIOHTTP1
import NIOPosix
import TenonClient
import TenonCore
import TenonOperations
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonHTTP

/// Clients that misbehave, against a server with short deadlines and without a node.
@Suite(.waits) struct ConnectionTests {
    private typealias Socket = NIOAsyncChannel<ByteBuffer, ByteBuffer>

    private static let lastRequest = "GET /health/live HTTP/1.1\r\nConnection: close\r\n\r\n"
    private let observer = NodeObserver(name: "n1", at: WallTime(milliseconds: 1))

    private func withServer(
        deadline: TimeAmount = .seconds(600), _ body: (HTTPServer, _ port: Int) async throws -> Void
    ) async throws {
        var deadlines = HTTPServer.Deadlines()
        (deadlines.firstHead, deadlines.nextHead, deadlines.transfer) = (
            deadline, deadline, deadline
        )
        let server = HTTPServer(
            observer, Gatekeeper(credentials: nil, hosts: [], acceptsTokenAlone: false),
            node: (try Endpoint("127.0.0.1:1"), TenonClient.Configuration()), connectionsMax: 100,
            deadlines: deadlines)
        try await body(server, try await server.bind(host: "127.0.0.1", port: 0))
        await server.shutdown()
    }

    /// Sends `text`, and returns all bytes until the server closes the connection.
    private func exchange(_ text: String, at port: Int) async throws -> String {
        let socket = try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .connect(host: "127.0.0.1", port: port) { channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.addHandler(Sender(text))
                    return try Socket(wrappingChannelSynchronously: channel)
                }
            }
        return try await socket.executeThenClose { input, _ in
            try await input.reduce("") { $0 + String(buffer: $1) }
        }
    }

    /// Sends a text as soon as the connection is open. Beside other tests, a task can wait for a
    /// thread until the server's deadline has passed.
    private final class Sender: ChannelInboundHandler {
        typealias InboundIn = ByteBuffer
        typealias OutboundOut = ByteBuffer
        private let text: String

        init(_ text: String) { self.text = text }

        func channelActive(context: ChannelHandlerContext) {
            context.writeAndFlush(wrapOutboundOut(ByteBuffer(string: text)), promise: nil)
            context.fireChannelActive()
        }
    }

    /// Whether the server holds no input, now or later. After its last answer, the server closes
    /// only its output, and frees the input when it sees the close of the client.
    private func comesToHoldNoInput(_ server: HTTPServer) async throws -> Bool {
        let deadline = NIODeadline.now() + .seconds(120)
        while try await server.loop.submit({ server.bounds.inputBytes }).get() != 0 {
            guard .now() < deadline else { return false }
        }
        return true
    }

    private static func stream(
        on channel: any Channel, of server: HTTPServer, in version: HTTPVersion
    ) throws -> EventStream {
        try channel.pipeline.syncOperations.addHandler(HTTPResponseEncoder())
        let deadline = ConnectionDeadline(of: channel)
        return EventStream(on: channel, of: server, deadline, version: version) { nil }
    }

    private func codes(in answers: String) -> [Substring] {
        answers.matches(of: /HTTP\/1\.1 (\d+)/).map(\.1)
    }

    @Test(arguments: [
        "", "GET /health/live HTTP/1.1\r\nA: ", "GET /health/live HTTP/1.1\r\n\r\n",
        "PUT /v1/kv/k/a HTTP/1.1\r\nContent-Length: 100\r\n\r\nabc",
        "PUT /v1/kv/k/a HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n",
    ])
    func `a connection that stalls is closed, and its memory is freed`(text: String) async throws {
        try await withServer(deadline: .milliseconds(200)) { server, port in
            do {
                _ = try await exchange(text, at: port)
            } catch let error as IOError where error.errnoCode == ECONNRESET {
                // The text has arrived after the deadline, so the close is a reset.
            }
            _ = try await exchange("", at: port)
            #expect(
                try await server.loop.submit { server.bounds.reserve(body: HTTPBounds.bytesMax) }
                    .get())
        }
    }

    @Test func `a watch whose reader takes nothing sheds its changes, and then ends`() async throws
    {
        try await withServer(deadline: .milliseconds(500)) { server, _ in
            let deaf = try await ServerBootstrap(group: server.loop)
                .serverChannelOption(.autoRead, value: false).bind(host: "127.0.0.1", port: 0).get()
            defer { deaf.close(promise: nil) }
            let address = try #require(deaf.localAddress)
            let stream = try await ClientBootstrap(group: server.loop).connect(to: address)
                .flatMapThrowing { try Self.stream(on: $0, of: server, in: .http1_1) }.get()
            var (sentBytes, hasShed) = (0, false)
            let piece = [UInt8](repeating: 0, count: 1 << 20)
            while await stream.send(piece, ifReaderIsSlow: { hasShed = true }) == nil {
                sentBytes += piece.count
                try #require(sentBytes < HTTPBounds.eventBytesMax)
            }
            #expect(hasShed)
            #expect(try await server.loop.submit { server.bounds.eventBytes }.get() == 0)
        }
    }

    @Test(arguments: [(HTTPVersion.http1_1, "2\r\nab\r\n0\r\n\r\n"), (.http1_0, "ab")])
    func `a stream has chunks, except in the old HTTP`(version: HTTPVersion, body: String)
        async throws
    {
        try await withServer { server, _ in
            let accepted = server.loop.makePromise(of: (any Channel).self)
            let listener = try await ServerBootstrap(group: server.loop).childChannelInitializer {
                accepted.succeed($0)
                return $0.eventLoop.makeSucceededVoidFuture()
            }.bind(host: "127.0.0.1", port: 0).get()
            defer { listener.close(promise: nil) }
            let port = try #require(listener.localAddress?.port)
            async let answer = exchange("", at: port)
            let channel = try await accepted.futureResult.get()
            let stream = try await server.loop.submit {
                try Self.stream(on: channel, of: server, in: version)
            }.get()
            #expect(await stream.send(Array("ab".utf8), ifReaderIsSlow: {}) == nil)
            try await server.loop.flatSubmit { stream.end(with: Response(type: "", [])) }.get()
            try await channel.close()
            #expect(try await answer.hasSuffix("\r\n\r\n" + body))
        }
    }

    @Test func `the answer to HEAD has the length of the body, but not the body`() async throws {
        try await withServer { _, port in
            let text = "HEAD /health/live HTTP/1.1\r\n\r\n" + Self.lastRequest
            let parts = try await exchange(text, at: port).split(separator: "\r\n\r\n")
            try #require(parts.count == 3)
            #expect(parts[0].contains("Content-Length: \(parts[2].utf8.count)\r\n"))
            #expect(parts[1].hasPrefix("HTTP/1.1 200"))
        }
    }

    @Test func `a body that never ends is refused at the size of the largest value`() async throws {
        let chunk = "10000\r\n" + String(repeating: "a", count: 1 << 16) + "\r\n"
        let head = "PUT /v1/kv/k/a HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n"
        let text = head + String(repeating: chunk, count: Limits.valueBytesMax >> 16 + 1)
        try await withServer { _, port in
            let answers = try await exchange(text, at: port)
            #expect(codes(in: answers) == ["413"])
        }
    }

    @Test(arguments: [
        ("\u{0}garbage\r\n\r\n", "400"),
        ("GET /metrics HTTP/1.1\r\nContent-Length: 1\r\n\r\n", "400"),
        ("PUT /v1/kv/k/a HTTP/1.1\r\nContent-Length: 999999999999\r\n\r\n", "413"),
        ("POST /v1/op HTTP/1.1\r\nContent-Type: text/plain\r\nContent-Length: 9\r\n\r\n", "415"),
        (
            "PUT /v1/kv/k/a HTTP/1.1\r\nContent-Range: bytes 6-9/10\r\nContent-Length: 4\r\n\r\n",
            "400"
        ),
        ("PUT /v1/kv/k/a HTTP/1.1\r\nTransfer-Encoding: gzip, chunked\r\n\r\n", "400"),
        ("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "400"),
    ])
    func `a wrong head is refused without its body`(text: String, code: String) async throws {
        try await withServer { _, port in
            let answer = try await exchange(text, at: port)
            #expect(codes(in: answer) == [code[...]] && answer.contains(#""outcome":"notApplied""#))
        }
    }

    @Test func `pipelined requests are answered in their order`() async throws {
        let paths = ["/v1/events", "/health/ready", "/nothing", "/metrics", "/console", "/v1/slow"]
        let text = paths.map { "GET \($0) HTTP/1.1\r\n\r\n" }.joined() + Self.lastRequest
        try await withServer { _, port in
            let answers = try await exchange(text, at: port)
            #expect(codes(in: answers) == ["200", "503", "404", "503", "200", "200", "200"])
        }
    }

    @Test(arguments: [
        "\r\n", "Content-Length: 5\r\n\r\n\r\n\r\nx",
        "Transfer-Encoding: chunked\r\n\r\n4\r\n\r\n\r\n\r\n0\r\nA: b\r\n\r\n",
    ])
    func `a connection goes on after an offer of another protocol`(rest: String) async throws {
        let offer =
            "POST /v1/op HTTP/1.1\r\nContent-Type: application/json\r\n"
            + "Connection: Upgrade\r\nUpgrade: h2c\r\n" + rest
        let tunnel = "CONNECT localhost:1 HTTP/1.1\r\n\r\n"
        try await withServer { _, port in
            let answers = try await exchange(offer + offer + tunnel + Self.lastRequest, at: port)
            #expect(codes(in: answers) == ["400", "400", "404", "200"])
            #expect(answers.ranges(of: "the body is not JSON").count == 2)
        }
    }

    @Test(arguments: [
        ("", "\r\n"), ("GET /", "a"), ("GET / HTTP/1.1\r\nA:", " "),
        ("GET / HTTP/1.1\r\n", "A: \(String(repeating: "a", count: 1_000))\r\n"),
        ("GET / HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n", "x"),
        ("GET / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n1;", "a"),
        ("GET / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n0\r\nA:", " "),
    ])
    func `endless input is refused in each part of a request`(start: String, filler: String)
        async throws
    {
        let count = RequestReader.headBytesMax + 3 * RequestReader.pieceBytesMax
        let text = start + String(repeating: filler, count: count / filler.utf8.count)
        try await withServer { server, port in
            let answers = try await exchange(text, at: port)
            #expect(codes(in: answers).last == "400")
            #expect(try await comesToHoldNoInput(server))
        }
    }

    @Test func `while other heads use up their memory, only large heads are refused`() async throws
    {
        let large = "GET /health/live HTTP/1.1\r\nA: " + String(repeating: "a", count: 70_000)
        try await withServer { server, port in
            let whole = large + "\r\n\r\n" + Self.lastRequest
            #expect(codes(in: try await exchange(whole, at: port)) == ["200", "200"])
            try #require(try await comesToHoldNoInput(server))
            try await server.loop.submit {
                var held = 0
                while server.bounds.resize(input: &held, to: held + 1_024) {}
            }.get()
            #expect(codes(in: try await exchange(large, at: port)) == ["503"])
            #expect(codes(in: try await exchange(Self.lastRequest, at: port)) == ["200"])
        }
    }

    @Test(arguments: [
        ("http://localhost:1/health/live", "other.example", "200"),
        ("HTTPS://[::1]?a=/b", "localhost", "302"),
        ("http://other.example/health/live", "localhost", "403"),
    ])
    func `a whole URL replaces the header Host`(url: String, host: String, code: String)
        async throws
    {
        try await withServer { _, port in
            let text = "GET \(url) HTTP/1.1\r\nHost: \(host)\r\nConnection: close\r\n\r\n"
            let answer = try await exchange(text, at: port)
            #expect(codes(in: answer) == [code[...]])
        }
    }

    @Test func `each answer has the time of the cluster`() async throws {
        try await withServer { _, port in
            let answers = try await exchange("GET /health/live HTTP/1.1\r\n\r\n?", at: port)
            #expect(answers.matches(of: /Date: Thu, 01 Jan 1970 \d\d:\d\d:\d\d GMT/).count == 2)
        }
    }

    @Test func `a connection with endless requests ahead lets a health check in`() async throws {
        try await withServer { server, port in
            try await server.loop.submit {
                func turn() { if server.figures.answers.isEmpty { server.turns.enqueue(turn) } }
                turn()
            }.get()
            #expect(codes(in: try await exchange(Self.lastRequest, at: port)) == ["200"])
        }
    }

    @Test func `while 64 observations run, only further observations are refused`() async throws {
        try await withServer { server, port in
            try await server.loop.submit {
                for _ in 0..<64 { _ = server.bounds.begin(.observation) }
            }.get()
            let text = "GET /v1/events HTTP/1.1\r\n\r\n" + Self.lastRequest
            #expect(codes(in: try await exchange(text, at: port)) == ["503", "200"])
            try await server.loop.submit { server.bounds.end(.observation) }.get()
            for _ in 0..<2 {
                #expect(codes(in: try await exchange(text, at: port)) == ["200", "200"])
            }
        }
    }
}
