import NIOCore
import NIOHTTP1
import NIOPosix
import TenonCore
import TenonTestTraits
import Testing

@testable import TenonBackup

/// libcurl against a server on loopback. `Tests/HTTP/test_s3.py` covers the certificates.
@Suite(.waits) struct WebClientTests {
    private static let done = "HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n"
    private let get = WebRequest(method: "GET", path: "/a")

    private func client(_ variables: [String: String] = [:]) throws -> WebClient {
        try WebClient(WebSettings(environment: variables), usesTLS: false)
    }

    @Test func `a request arrives unchanged, and a redirect is only an answer`() async throws {
        let server = try await ScriptedServer(
            "HTTP/1.1 307 Moved\r\nLocation:  /b \r\ncontent-length: 2\r\n\r\nno")
        let request = WebRequest(
            method: "PUT", path: "/a/../%2F", query: "b=c", headers: ["host": "s3.test"],
            body: "x\0y")
        let answer = try await client().send(request, to: server.origin)
        #expect(answer.status == 307 && answer.headers["location"] == "/b" && answer.body == "no")
        #expect(
            server.log == ["connect", "PUT /a/../%2F?b=c content-length=3 host=s3.test", "x\0y"])
    }

    @Test(arguments: [(200, 1), (503, 2)])
    func `requests share a connection, except after a refused body`(status: Int, connections: Int)
        async throws
    {
        let server = try await ScriptedServer("HTTP/1.1 \(status) X\r\ncontent-length: 0\r\n\r\n")
        let client = try client()
        for request in [get, WebRequest(method: "PUT", path: "/a", body: "1"), get] {
            _ = try await client.send(request, to: server.origin)
        }
        #expect(server.log.count { $0 == "connect" } == connections)
    }

    @Test(arguments: [(0, "an answer of over 3 bytes"), (14_000, "headers of over 81920 bytes")])
    func `an answer has bounds`(headerCount: Int, problem: String) async throws {
        let headers = String(repeating: "a: b\r\n", count: headerCount)
        let server = try await ScriptedServer(
            "HTTP/1.1 200 OK\r\n\(headers)content-length: 4\r\n\r\nabcd")
        let request = WebRequest(method: "GET", path: "/a", answerBytesMax: 3)
        await #expect(throws: BackupError(.target, problem)) {
            try await client().send(request, to: server.origin)
        }
        extendLifetime(server)
    }

    @Test func `a cancellation ends the wait and the connection`() async throws {
        let server = try await ScriptedServer("")
        let client = try client()
        let waiting = Task { try await client.send(get, to: server.origin) }
        var changes = server.changes.makeAsyncIterator()
        while await changes.next()?.hasPrefix("GET") == false {}
        waiting.cancel()
        await #expect(throws: CancellationError.self) { try await waiting.value }
        #expect(await changes.next() == "close")
        extendLifetime(client)
    }

    @Test func `a proxy is asked only for a tunnel`() async throws {
        let proxy = try await ScriptedServer("HTTP/1.1 403 No\r\ncontent-length: 0\r\n\r\n")
        let client = try client(["HTTPS_PROXY": "http://\(proxy.origin.authority)"])
        let request = WebRequest(method: "GET", path: "/a", headers: ["authorization": "hidden"])
        let error = await #expect(throws: BackupError.self) {
            try await client.send(request, to: WebOrigin(usesTLS: true, host: "s3.test"))
        }
        #expect(error?.description.contains("no_proxy") == true)
        #expect(proxy.log.contains { $0.hasPrefix("CONNECT s3.test:443") })
        #expect(!proxy.log.contains { $0.contains("hidden") })
    }

    @Test(arguments: [
        "http://s3.test", "https://127.0.0.2", "https://[::1]:9", "https://localhost",
        "https://bank.localhost",
    ])
    func `plain HTTP and loopback use no proxy`(address: String) throws {
        let names = ["https_proxy", "http_proxy", "all_proxy"]
        let settings = WebSettings(
            environment: Dictionary(uniqueKeysWithValues: names.map { ($0, "proxy.test") }))
        #expect(settings.proxy(for: try #require(WebOrigin.split(address)).origin) == nil)
    }

    @Test func `a log of the TLS secrets is refused, and an empty variable names none`() throws {
        let error = #expect(throws: BackupError.self) { try client(["SSLKEYLOGFILE": "keys.log"]) }
        #expect(error?.description.contains("SSLKEYLOGFILE") == true)
        _ = try client(["SSLKEYLOGFILE": ""])
    }

    @Test func `an error hides the password of a malformed proxy`() async throws {
        let client = try client(["https_proxy": "http://me:hidden@127.0.0.1:port"])
        let error = await #expect(throws: BackupError.self) {
            try await client.send(get, to: WebOrigin(usesTLS: true, host: "s3.test"))
        }
        #expect(error?.description.contains("hidden") == false)
    }

    @Test func `no header and no host can change the request`() async throws {
        let server = try await ScriptedServer(Self.done)
        let client = try client()
        let broken = WebRequest(method: "GET", path: "/a", headers: ["token": "a\r\nb: c"])
        await #expect(throws: BackupError.self) { try await client.send(broken, to: server.origin) }
        let cut = WebOrigin(usesTLS: false, host: "127.0.0.1#.s3.test")
        #expect(throws: BackupError.self) { try WebTransfer(get, to: cut).url() }
        #expect(server.log == [])
    }
}

/// A server on loopback that answers each request with the same bytes.
private final class ScriptedServer: Sendable {
    private final class Handler: ChannelInboundHandler {
        typealias InboundIn = HTTPServerRequestPart

        private let answer: String
        private let record: (String) -> Void

        init(_ answer: String, record: @escaping (String) -> Void) {
            self.answer = answer
            self.record = record
        }

        func channelActive(context: ChannelHandlerContext) { record("connect") }

        func channelInactive(context: ChannelHandlerContext) { record("close") }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            switch unwrapInboundIn(data) {
            case .head(let head):
                let headers = head.headers.map { "\($0.name.lowercased())=\($0.value)" }.sorted()
                record(([head.method.rawValue, head.uri] + headers).joined(separator: " "))
            case .body(let bytes): record(String(buffer: bytes))
            case .end: context.writeAndFlush(NIOAny(ByteBuffer(string: answer)), promise: nil)
            }
        }
    }

    /// The connections, the heads, the bodies and the ends of connections, as they happen.
    let changes: AsyncStream<String>
    private let recorded: Locked<[String]>
    private let listener: any Channel

    init(_ answer: String) async throws {
        let (changes, sink) = AsyncStream<String>.makeStream()
        let recorded = Locked<[String]>([])
        self.changes = changes
        self.recorded = recorded
        listener = try await ServerBootstrap(group: .singletonMultiThreadedEventLoopGroup)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    let handler = Handler(answer) { change in
                        recorded.withLock { $0.append(change) }
                        sink.yield(change)
                    }
                    try channel.pipeline.syncOperations.addHandlers(
                        ByteToMessageHandler(HTTPRequestDecoder()), handler)
                }
            }.bind(host: "127.0.0.1", port: 0).get()
    }

    deinit { listener.close(promise: nil) }

    var origin: WebOrigin {
        WebOrigin(usesTLS: false, host: "127.0.0.1", port: listener.localAddress?.port)
    }

    /// The changes so far, without the ends of connections, which can come after an answer.
    var log: [String] { recorded.withLock { $0.filter { $0 != "close" } } }
}
