import Glibc
import NIOCore
import TenonCore
import Testing

@testable import TenonClient

/// Each test runs in its own process, because all clients of a process share the idle threads.
@Suite struct ShutdownTests {
    /// The client looks up the host on another thread, and the result arrives after the shutdown.
    @Test func `A shutdown during the lookup of a host prints no error`() async throws {
        let result = try await #require(
            processExitsWith: .success, observing: [\.standardErrorContent]
        ) {
            for _ in 0..<500 {
                let tenon = try TenonClient(endpoints: [Endpoint("localhost:1")])
                let call = Task { try await tenon.keyspace("default").get("a") }
                await Task.yield()
                await tenon.shutdown()
                await #expect(throws: TenonError.self) { try await call.value }
            }
        }
        let errors = String(decoding: result.standardErrorContent, as: UTF8.self)
        #expect(!errors.contains("EventLoop"))
    }

    @Test func `A released client closes its connections, and gives its thread back`() async {
        await #expect(processExitsWith: .success) {
            let nodes = try await FakeCluster()
            let endpoints = try nodes.endpoints.map { try Endpoint($0) }
            /// Uses a client, and returns only its event loop.
            func useClient() async throws -> any EventLoop {
                let tenon = try TenonClient(endpoints: endpoints, configuration: .patient)
                try await tenon.keyspace("default").put("a", "1")
                return tenon.loop.eventLoop
            }
            func countSockets() -> Int {
                (0..<1_024).count { descriptor in
                    var status = stat()
                    return unsafe fstat(Int32(descriptor), &status) == 0
                        && status.st_mode & S_IFMT == S_IFSOCK
                }
            }
            let before = countSockets()
            let thread = try await useClient()
            for _ in 0..<20 { #expect(try await useClient() === thread) }
            #expect(try await Polling.holds(within: .seconds(600)) { countSockets() == before })
        }
    }

    @Test func `A new client gets the thread of a closed client, never of an open one`() async {
        await #expect(processExitsWith: .success) {
            let endpoints = [try Endpoint("127.0.0.1:1")]
            let closed = try TenonClient(endpoints: endpoints)
            await closed.shutdown()
            // A second shutdown must not offer the thread again.
            await closed.shutdown()
            let first = try TenonClient(endpoints: endpoints)
            let second = try TenonClient(endpoints: endpoints)
            #expect(first.loop.eventLoop === closed.loop.eventLoop)
            #expect(second.loop.eventLoop !== first.loop.eventLoop)
        }
    }
}
