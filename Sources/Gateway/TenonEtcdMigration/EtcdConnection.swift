import NIOCore
import NIOHPACK
import NIOHTTP2
import NIOPosix
import SwiftProtobuf
import TenonClient
import TenonEtcdMessages
package import TenonSecurity

/// One gRPC connection to a member of etcd. It does not connect again after a failure.
package struct EtcdConnection: Sendable {
    private typealias Stream = NIOAsyncChannel<HTTP2Frame.FramePayload, HTTP2Frame.FramePayload>

    static let answerBytesMax: Int = 64 << 20
    private static let silenceMax: TimeAmount = .seconds(60)
    /// With the default of 64 KiB, a page of keys would take dozens of round trips.
    private static let windowBytes: Int = 4 << 20

    private let channel: any Channel
    private let streams: NIOHTTP2Handler.StreamMultiplexer
    private var headers: HPACKHeaders

    /// Connects with TLS if `trust` is given.
    package init(host: String, port: Int, trust: WebTrust?) async throws {
        let loop = MultiThreadedEventLoopGroup.singleton.any()
        let bootstrap = ClientBootstrap(group: loop).channelInitializer { channel in
            channel.eventLoop.makeCompletedFuture {
                try SilenceBound.client.apply(to: channel)
                let pipeline = channel.pipeline.syncOperations
                if let trust {
                    let session = try TLSSession(toWebServer: host, trust)
                    try pipeline.addHandler(TLSHandler(connectingToWeb: session))
                }
                try Self.addHTTP2(to: pipeline)
                try pipeline.addHandler(NIOCloseOnErrorHandler())
            }
        }
        do {
            channel = try await bootstrap.connect(
                to: host, port: port, within: .seconds(10), on: loop
            )
            .get()
            streams = try await loop.submit { [channel] in
                try channel.pipeline.syncOperations.handler(type: NIOHTTP2Handler.self)
                    .syncMultiplexer()
            }.get()
        } catch {
            throw MigrationError.unreachable("no connection to port \(port) of \(host)")
        }
        headers = [
            ":method": "POST", ":scheme": trust == nil ? "http" : "https",
            ":authority": host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)",
            "content-type": "application/grpc", "te": "trailers",
        ]
    }

    /// Makes all later calls as this user of etcd.
    package mutating func authenticate(user: String, password: String) async throws {
        headers.remove(name: "token")
        let request = EtcdAuthenticateRequest.with { ($0.name, $0.password) = (user, password) }
        let answer: EtcdAuthenticateResponse = try await call("Auth/Authenticate", request)
        headers.add(name: "token", value: answer.token)
    }

    /// Ends all calls.
    package func close() { channel.close(promise: nil) }

    /// Sends one message, and returns the only answer.
    func call<Answer: Message>(_ method: String, _ request: some Message) async throws -> Answer {
        var found: Answer?
        try await exchange(method, request, staysOpen: false) { (answer: Answer) in
            found = answer
            return true
        }
        guard let found else { throw MigrationError.unreachable("\(method) got no answer") }
        return found
    }

    /// Sends one message, and passes the answers to `take` until it returns false or etcd ends.
    func exchange<Answer: Message>(
        _ method: String, _ request: some Message, staysOpen: Bool,
        take: (Answer) async throws -> Bool
    ) async throws {
        let frames = try frames(method, request, staysOpen: staysOpen)
        let stream = try await inTime {
            try await streams.createStreamChannel { $0.eventLoop.makeSucceededVoidFuture() }
                .flatMapThrowing { try Stream(wrappingChannelSynchronously: $0) }.get()
        }
        try await stream.executeThenClose { inbound, outbound in
            try await inTime { try await outbound.write(contentsOf: frames) }
            var (arriving, unread) = (inbound.makeAsyncIterator(), ByteBuffer())
            while let frame = try await inTime({ try await arriving.next(isolation: #isolation) }) {
                if case .headers(let head) = frame, try Self.isEnd(head.headers) { return }
                guard case .data(let data) = frame, case .byteBuffer(let bytes) = data.data else {
                    continue
                }
                unread.writeImmutableBuffer(bytes)
                while let message = try Self.takeMessage(from: &unread) {
                    guard try await take(Answer(serializedBytes: message)) else { return }
                }
            }
            throw MigrationError.unreachable("the connection has ended")
        }
    }

    private static func addHTTP2(to pipeline: ChannelPipeline.SynchronousOperations) throws {
        var connection = NIOHTTP2Handler.ConnectionConfiguration()
        var stream = NIOHTTP2Handler.StreamConfiguration()
        connection.initialSettings.append(.init(parameter: .initialWindowSize, value: windowBytes))
        (connection.targetWindowSize, stream.targetWindowSize) = (windowBytes, windowBytes)
        // etcd can send a ping and a reset for each call. By default, 200 in 30 s are fatal.
        connection.controlFrameRateLimit.windowLength = .milliseconds(1)
        stream.streamResetFrameRateLimit.windowLength = .milliseconds(1)
        _ = try pipeline.configureHTTP2Pipeline(
            mode: .client, connectionConfiguration: connection, streamConfiguration: stream
        ) { $0.close() }
    }

    private func frames(_ method: String, _ request: some Message, staysOpen: Bool) throws
        -> [HTTP2Frame.FramePayload]
    {
        let message: [UInt8] = try request.serializedBytes()
        var body = ByteBuffer()
        body.writeMultipleIntegers(UInt8(0), UInt32(message.count))
        body.writeBytes(message)
        var head: HPACKHeaders = [":path": "/etcdserverpb.\(method)"]
        head.add(contentsOf: headers)
        return [
            .headers(.init(headers: head)),
            .data(.init(data: .byteBuffer(body), endStream: !staysOpen)),
        ]
    }

    /// Closes the connection if `wait` takes too long.
    private func inTime<Value>(_ wait: () async throws -> Value) async throws -> Value {
        let limit = channel.eventLoop.scheduleTask(in: Self.silenceMax) { close() }
        defer { limit.cancel() }
        do {
            return try await wait()
        } catch {
            throw MigrationError.unreachable("the connection has ended")
        }
    }

    private static func takeMessage(from unread: inout ByteBuffer) throws -> [UInt8]? {
        guard let length = unread.getInteger(at: unread.readerIndex + 1, as: UInt32.self) else {
            return nil
        }
        guard length <= answerBytesMax else { throw MigrationError.answerTooLarge }
        guard unread.readableBytes >= 5 + Int(length) else { return nil }
        defer { unread.discardReadBytes() }
        unread.moveReaderIndex(forwardBy: 5)
        return unread.readBytes(length: Int(length))
    }

    /// Whether the headers end the call. Throws the error that they carry.
    private static func isEnd(_ headers: HPACKHeaders) throws -> Bool {
        if let status = headers.first(name: ":status"), status != "200" {
            throw MigrationError.etcd("HTTP status \(status)")
        }
        guard let code = headers.first(name: "grpc-status") else { return false }
        guard code != "0" else { return true }
        let text = headers.first(name: "grpc-message") ?? "gRPC status \(code)"
        guard code != "14" else { throw MigrationError.unreachable(text.debugDescription) }
        let cause = EtcdCause(code: text)
        throw cause == .compacted ? MigrationError.compacted : .etcd(text, cause: cause)
    }
}
