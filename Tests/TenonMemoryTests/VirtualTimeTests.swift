import NIOCore
import TenonCore
import TenonSimulator
import Testing

@testable import TenonClient
@testable import TenonMemory

/// A seed repeats its run, and the speed of the tasks moves no clock.
@Suite(.serialized) struct VirtualTimeTests {
    /// The events of a run, in their order. The actor shows that a test may use one.
    private actor Story {
        private(set) var lines: [String] = []

        func add(_ line: String) { lines.append(line) }
    }

    /// The tasks of a small bank, which use each source of time and chance in the client.
    private struct Bank {
        let keys: Keyspace
        let story = Story()
        let queue = TenonQueue<Int>("receipts")
        /// The real time for which each task computes after each of its calls.
        let slowness: Duration

        /// Records the result of a call, with the client's time.
        func record(_ call: () async throws -> Any) async {
            let result: String
            do { result = "\(try await call())" } catch { result = "\(error)" }
            let end = ContinuousClock.now + slowness
            while ContinuousClock.now < end {}
            await story.add("\(keys.now.nanoseconds): \(result)")
        }

        func pay(_ number: Int) async {
            await record {
                try await keys.versionedTransaction { tx in
                    let balance = try await tx.get("alice", as: Int.self) ?? 0
                    tx.put("alice", "\(balance - 1)")
                    tx.add(1, to: "zoe")
                    try tx.enqueue(number, in: queue)
                }
            }
        }

        func audit() async {
            await record {
                try await keys.withLock("lock", lease: .seconds(1)) {
                    ($0, try await keys.getMany(["alice", "zoe"]))
                }
            }
        }

        func run() async throws -> [String] {
            let changes = try await keys.watch(prefix: "")
            await record { try await keys.putMany(["a": "1", "b": "2", "y": "3", "z": "4"]) }
            await withTaskGroup { readers in
                readers.addTask {
                    await record {
                        for try await event in changes { await record { event } }
                        return "end"
                    }
                }
                readers.addTask {
                    try? await keys.consume(queue, workers: 2) { job in await record { job.id } }
                }
                await withTaskGroup { writers in
                    for number in 0..<3 {
                        writers.addTask {
                            await pay(number)
                            await audit()
                        }
                    }
                }
                readers.cancelAll()
            }
            await record { try await keys.page(ScanRange(), limit: 99).items }
            return await story.lines
        }
    }

    private func story(of seed: UInt64, slowness: Duration = .zero) async throws -> [String] {
        try await withMemoryTenon(
            seed: seed, faults: [.rerunClosures, .loseAnswers, .loseLeader], splitAt: ["m"]
        ) { tenon in
            try await Bank(keys: tenon.keyspace("default"), slowness: slowness).run()
        }
    }

    @Test func `a seed repeats the run of several tasks, however slow they are`() async throws {
        let fast = try await story(of: 7)
        #expect(fast.count > 10)
        #expect(try await story(of: 7, slowness: .milliseconds(15)) == fast)
        #expect(try await story(of: 8) != fast)
    }

    @Test func `time follows real time while the test sleeps`() async throws {
        try await withKeys { keys in
            try await keys.put("a", "1", expiresIn: .milliseconds(20))
            // Tidy: a real sleep is the subject of this test.
            try await Task.sleep(for: .milliseconds(500))
            #expect(try await keys.get("a") == nil)
        }
    }

    @Test func `sleeps that are shorter than a step add up`() async throws {
        try await withKeys { keys in
            let start = keys.now
            // Tidy: a real sleep is the subject of this test.
            for _ in 0..<50 { try await Task.sleep(for: .milliseconds(2)) }
            #expect(keys.now.since(start) >= .milliseconds(1))
        }
    }

    @Test func `the clock stops with its cluster`() async throws {
        let loop = try await withMemoryTenon { _, cluster in cluster.world.loop }
        let end = loop.now
        // Tidy: a real sleep is the subject of this test.
        try await Task.sleep(for: .milliseconds(50))
        #expect(try await loop.submit { loop.now }.get() == end)
    }

    @Test func `a value expires for a task that polls, and beside a task that only yields`()
        async throws
    {
        try await withKeys { keys in
            try await keys.put("polled", "1", expiresIn: .milliseconds(20))
            while try await keys.get("polled") != nil {}

            try await keys.put("watched", "1", expiresIn: .milliseconds(20))
            let changes = try await keys.watch(prefix: "watched")
            let isGone = Locked(false)
            @Sendable func firstEvent() async throws -> WatchEvent? {
                defer { isGone.withLock { $0 = true } }
                for try await event in changes { return event }
                return nil
            }
            async let event = firstEvent()
            while !isGone.withLock({ $0 }) { await Task.yield() }
            #expect(try await event?.changes == [.delete(key: "watched")])
        }
    }

    @MainActor
    @Test func `a test on the main actor stays there, and can wait for a TTL`() async throws {
        try await withKeys { keys in
            try await keys.put("a", "1", expiresIn: .seconds(1))
            for try await event in try await keys.watch(prefix: "a") {
                MainActor.assertIsolated()
                #expect(event.changes == [.delete(key: "a")])
                break
            }
        }
    }

    @Test func `the body begins on the thread of the client`() async throws {
        try await withMemoryTenon { _, cluster in #expect(cluster.world.loop.inEventLoop) }
    }
}
