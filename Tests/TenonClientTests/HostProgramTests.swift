import Logging
import NIOCore
import NIOPosix
import TenonCore
import TenonDispatch
import TenonTestTraits
import Testing

@testable import TenonClient

@Suite("A client with the threads and the logger of its program", .waits)
struct HostProgramTests {
    private final class Levels: Sendable {
        let all = Locked<[Logger.Level]>([])

        var logger: Logger { Logger(label: "test") { _ in Recorder(levels: self) } }
    }

    private struct Recorder: LogHandler {
        let levels: Levels
        var logLevel = Logger.Level.debug
        var metadata = Logger.Metadata()

        subscript(metadataKey key: String) -> Logger.Metadata.Value? {
            get { metadata[key] }
            set { metadata[key] = newValue }
        }

        func log(event: LogEvent) { levels.all.withLock { $0.append(event.level) } }
    }

    /// A node that accepts connections and never answers.
    private static func silentNode() async throws -> any Channel {
        try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .bind(host: "127.0.0.1", port: 0).get()
    }

    @Test(.timeLimit(.minutes(30)))
    func `the client uses the group and the logger, and gives the group to no other`() async throws
    {
        let (node, levels) = (try await Self.silentNode(), Levels())
        let endpoints = [try Endpoint("127.0.0.1:\(node.localAddress?.port ?? 0)")]
        var configuration = TenonClient.Configuration()
        configuration.eventLoopGroup = node.eventLoop
        configuration.logger = levels.logger
        let tenon = try TenonClient(endpoints: endpoints, configuration: configuration)
        #expect(tenon.loop.eventLoop === node.eventLoop)
        while !levels.all.withLock({ $0.contains(.debug) }) {
            try Task.checkCancellation()
            _ = try? await tenon.keyspace("default").get("a", timeout: .milliseconds(20))
        }
        await tenon.shutdown()
        let other = try TenonClient(endpoints: endpoints)
        #expect(other.loop.eventLoop !== node.eventLoop)
        await other.shutdown()
        try await node.close()
    }

    @Test func `the group can stop right after a shutdown during a look-up`() async throws {
        let result = try await #require(
            processExitsWith: .success, observing: [\.standardErrorContent]
        ) {
            let node = try await HostProgramTests.silentNode()
            let endpoints = [try Endpoint("localhost:\(node.localAddress?.port ?? 0)")]
            for _ in 0..<200 {
                let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
                var configuration = TenonClient.Configuration()
                configuration.eventLoopGroup = group
                let tenon = try TenonClient(endpoints: endpoints, configuration: configuration)
                let call = Task { try await tenon.keyspace("default").get("a") }
                await Task.yield()
                await tenon.shutdown()
                _ = await call.result
                try await group.shutdownGracefully()
            }
        }
        #expect(!String(decoding: result.standardErrorContent, as: UTF8.self).contains("EventLoop"))
    }

    @Test func `a failure that repeats is logged once`() throws {
        let (levels, node) = (Levels(), try Endpoint("127.0.0.1:7501").address)
        var log = ConnectionLog(levels.logger)
        for _ in 0..<3 { log.failed(0, to: node, "connection refused", isDenial: false) }
        for _ in 0..<2 {
            log.opened(0, to: node)
            log.failed(0, to: node, "the certificate has expired", isDenial: true)
        }
        #expect(levels.all.withLock { $0 } == [.info, .debug, .warning, .debug])
    }
}
