import NIOCore
import TenonSimulator
import TenonWire
import Testing

@testable import TenonClient
@testable import TenonMemory

@Suite(.serialized) struct MemoryClusterTests {
    @Test func `each cluster has its own data`() async throws {
        try await withMemoryTenon { first in
            try await first.keyspace("default").put("alice", "100")
            let other = try await withMemoryTenon { try await $0.keyspace("default").get("alice") }
            #expect(other == nil)
            #expect(try await first.keyspace("default").get("alice")?.text == "100")
        }
    }

    @Test(arguments: [[], [MemoryFault.loseLeader]])
    func `each keyspace is split at the borders`(faults: Set<MemoryFault>) async throws {
        try await withMemoryTenon(
            faults: faults, keyspaces: ["bank", "default", "bank"], splitAt: ["m", "b", "m", ""]
        ) { tenon in
            let directory = try await tenon.describe()
            for name in ["default", "bank"] {
                let id = try #require(directory.keyspace(named: name)).id
                #expect(directory.tablets(of: id).map(\.lower) == ["", "b", "m"])
            }
            let bank = tenon.keyspace("bank")
            try await bank.transaction(then: [.put("alice", "1"), .put("zoe", "2")])
            #expect(try await bank.getMany(["alice", "zoe"]).map { $0?.text } == ["1", "2"])
        }
    }

    @Test func `a wrong name or border is refused before the test runs`() async {
        for name in ["no spaces", String(repeating: "n", count: 1_000)] {
            let error = await #expect(throws: TenonError.self) {
                try await withMemoryTenon(keyspaces: [name]) { _ in }
            }
            #expect(error?.kind == .invalid)
        }
        let error = await #expect(throws: TenonError.self) {
            try await withMemoryTenon(splitAt: [String(repeating: "k", count: 100_000)]) { _ in }
        }
        #expect(error?.kind == .invalid)
    }

    @Test func `the largest value fits`() async throws {
        let value = Bytes([UInt8](repeating: 7, count: Limits.valueBytesMax))
        try await withMemoryTenon { tenon in
            try await tenon.keyspace("default").put("large", value)
            #expect(try await tenon.keyspace("default").get("large")?.bytes.count == value.count)
        }
    }

    @Test(
        arguments: [[], [MemoryFault.loseLeader]], [Duration.seconds(30), .seconds(86_400 * 365)])
    func `a value expires when the time has advanced`(faults: Set<MemoryFault>, lifetime: Duration)
        async throws
    {
        try await withMemoryTenon(faults: faults, splitAt: ["m"]) { tenon, cluster in
            let keys = tenon.keyspace("default")
            try await keys.put("short", "1", expiresIn: lifetime)
            try await keys.put("long", "1", expiresIn: lifetime + .seconds(3_600))
            try await cluster.advanceTime(by: lifetime)
            #expect(try await keys.getMany(["short", "long"]).map { $0 != nil } == [false, true])
            // With the old time, the tablets would refuse the session of this transaction.
            #expect(try await keys.transaction(then: [.put("a", "1"), .put("z", "1")]).succeeded)
        }
    }

    @Test func `a watch sees an expiry while it waits, and continues after a step`() async throws {
        try await withMemoryTenon { tenon, cluster in
            let keys = tenon.keyspace("default")
            try await keys.put("soon", "1", expiresIn: .seconds(3_600))
            var events = try await keys.watch(prefix: "").makeAsyncIterator()
            try await keys.put("now", "1", expiresIn: .milliseconds(20))
            #expect(try await events.next()?.changes == [.put(key: "now", value: "1")])
            #expect(try await events.next()?.changes == [.delete(key: "now")])
            async let step: Void = cluster.advanceTime(by: .seconds(3_600))
            #expect(try await events.next()?.changes == [.delete(key: "soon")])
            try await step
        }
    }

    @Test func `time cannot go back`() async throws {
        try await withMemoryTenon { _, cluster in
            let error = await #expect(throws: TenonError.self) {
                try await cluster.advanceTime(by: .seconds(-1))
            }
            #expect(error?.kind == .invalid)
        }
    }

    /// All clients of a process share the idle threads, so this test has its own process.
    @Test func `a test that fails leaves no cluster behind, and gives its thread back`() async {
        await #expect(processExitsWith: .success) {
            var loops: [any EventLoop] = []
            for _ in 0..<2 {
                weak var nodes: SimulatedCluster?
                await #expect(throws: CancellationError.self) {
                    try await withMemoryTenon { tenon, cluster in
                        try await tenon.keyspace("default").put("a", "1")
                        nodes = try await cluster.inspect { Unsafely(value: $0) }.value
                        loops.append(cluster.world.loop.thread)
                        throw CancellationError()
                    }
                }
                // The event loop can still be in the task that has answered the stop.
                try await loops.last?.submit {}.get()
                #expect(nodes == nil)
            }
            #expect(loops[0] === loops[1])
        }
    }
}

/// `@unchecked Sendable`: the test only keeps a weak reference to the value.
private struct Unsafely<Value>: @unchecked Sendable {
    let value: Value
}

extension MemoryCluster {
    /// Reads the simulated cluster on its thread.
    func inspect<Value: Sendable>(_ read: @escaping @Sendable (SimulatedCluster) -> Value)
        async throws -> Value
    {
        try await world.loop.submit { [world] in
            read(try #require(world.switchboard?.cluster))
        }.get()
    }
}
