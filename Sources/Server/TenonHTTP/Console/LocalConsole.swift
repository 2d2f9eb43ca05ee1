import NIOCore
import NIOHTTP1
import NIOPosix
package import TenonOperations
import TenonCore
import TenonSecurity
import TenonText
import TenonWire

/// The console on the machine of a person, for `tenon console`.
///
/// It listens on loopback, and asks the nodes with the person's own certificate. So it needs no
/// majority, no certificate in the browser, and no particular node. Other users of the machine and
/// foreign web pages lack its token.
package final class LocalConsole: Sendable {
    private typealias Connection = NIOAsyncChannel<HTTPServerRequestPart, HTTPServerResponsePart>

    private static let connectionsMax = 64
    /// The silence after which a connection ends. The page asks each second.
    private static let silenceMax = TimeAmount.seconds(30)

    private let surveyor: ClusterSurveyor
    private let listener: NIOAsyncChannel<Connection, Never>
    private let token = Bytes.random(count: 24).hexadecimalText
    /// The open connections, oldest first.
    private let channels = Locked<[any Channel]>([])

    /// Begins to listen.
    ///
    /// - Parameter port: 0 for any free port.
    package init(_ surveyor: ClusterSurveyor, port: Int) async throws {
        self.surveyor = surveyor
        listener = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
            .bind(host: "127.0.0.1", port: port) { channel in
                channel.eventLoop.makeCompletedFuture {
                    let pipeline = channel.pipeline.syncOperations
                    try pipeline.addHandler(IdleStateHandler(allTimeout: Self.silenceMax))
                    try pipeline.addHandler(SilenceEnd())
                    try pipeline.configureHTTPServerPipeline()
                    return try Connection(wrappingChannelSynchronously: channel)
                }
            }
    }

    /// The address for the browser, with the token.
    package var link: String {
        "http://127.0.0.1:\(listener.channel.localAddress?.port ?? 0)/console#token=\(token)"
    }

    /// Serves until the task is cancelled.
    package func run() async throws {
        try await withThrowingDiscardingTaskGroup { group in
            try await listener.executeThenClose { connections in
                for try await connection in connections {
                    // A broken connection concerns only its own page.
                    group.addTask { try? await self.serve(connection) }
                }
            }
        }
    }

    private func serve(_ connection: Connection) async throws {
        // The oldest connection gives way, so that idle strangers cannot keep the page out.
        let oldest = channels.withLock { open -> (any Channel)? in
            open.append(connection.channel)
            return open.count > Self.connectionsMax ? open.removeFirst() : nil
        }
        oldest?.close(promise: nil)
        defer { channels.withLock { $0.removeAll { $0 === connection.channel } } }
        try await connection.executeThenClose { requests, answers in
            var heads = ResponseHeads()
            for try await case .head(let request) in requests {
                let response = await answer(request)
                let moment = ClusterMoment(time: .now, isAgreed: false)
                let head = heads.head(of: response, keepsAlive: request.isKeepAlive, at: moment)
                let body = ByteBuffer(bytes: request.method == .HEAD ? [] : response.body.array)
                try await answers.write(contentsOf: [
                    .head(head), .body(.byteBuffer(body)), .end(nil),
                ])
                guard request.isKeepAlive else { return }
            }
        }
    }

    private func answer(_ request: HTTPRequestHead) async -> Response {
        let target = RequestTarget(request.uri)
        do throws(Response) {
            switch try Resource(request.method, path: target.path) {
            case .file(let name): return SiteFile.response(name)
            case .redirection(let path): return .redirection(to: path)
            case .observation(let observation):
                try requireToken(in: request.headers)
                let answer = try await surveyor.answer(observation, target, for: Rights())
                return answer?.with("Tenon-Console", "local") ?? Self.notHere
            default: return Self.notHere
            }
        } catch {
            return error
        }
    }

    private static let notHere = Response(
        .notFound, error: "noSuchPath", "`tenon console` serves only the console: ask a node")

    /// Compares digests, so that the time tells nothing about the token.
    private func requireToken(in headers: HTTPHeaders) throws(Response) {
        let given = Bytes(headers.first(name: "Authorization") ?? "")
        guard given.sha256 != Bytes("Bearer " + token).sha256 else { return }
        throw Response(
            .unauthorized, error: "denied", "open the link that `tenon console` has printed")
    }
}

/// Closes a connection that an `IdleStateHandler` finds silent.
private final class SilenceEnd: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard event is IdleStateHandler.IdleStateEvent else {
            return context.fireUserInboundEventTriggered(event)
        }
        context.close(promise: nil)
    }
}
