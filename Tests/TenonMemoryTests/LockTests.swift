import TenonCore
import Testing

@testable import TenonClient
@testable import TenonMemory

@Suite(.serialized) struct LockTests {
    @Test func `work that ends after its lease does not succeed`() async throws {
        try await withMemoryTenon { tenon, cluster in
            @Sendable func stall(_: Instant) { cluster.world.loop.advance(by: .seconds(1)) }
            let error = await failure {
                try await tenon.keyspace("default").withLock(
                    "lock", lease: .seconds(1), waitingAtMost: nil, leaseBegan: stall
                ) { _ in }
            }
            #expect(error?.kind == .lockLost)
        }
    }

    @Test func `a holder renews its lease while a rival waits in vain`() async throws {
        try await withKeys { keys in
            let error = try await keys.withLock("lock", lease: .seconds(1)) { _ in
                await failure {
                    try await keys.withLock("lock", waitingAtMost: .milliseconds(1_500)) { _ in }
                }
            }
            #expect(error?.kind == .conflict)
        }
    }

    @Test func `the waiters of a client take turns, also if some of them give up`() async throws {
        try await withMemoryTenon { tenon in
            let (keys, order) = (tenon.keyspace("default"), Locked<[Int]>([]))
            let waiters = try await keys.withLock("lock") { _ in
                var waiters: [Task<Void, any Error>] = []
                for number in 0..<12 {
                    let wait: Duration? = [0, 5].contains(number) ? .milliseconds(900) : nil
                    waiters.append(
                        Task(executorPreference: tenon.taskExecutor) {
                            try await keys.withLock("lock", waitingAtMost: wait) { _ in
                                order.withLock { $0.append(number) }
                            }
                        })
                    try await tenon.surroundings.pause(.milliseconds(50))
                }
                for number in [1, 7] { waiters[number].cancel() }
                try await tenon.surroundings.pause(.seconds(1))
                return waiters
            }
            var kinds: [Int: TenonError.Kind] = [:]
            for (number, waiter) in waiters.enumerated() {
                do { try await waiter.value } catch { kinds[number] = (error as? TenonError)?.kind }
            }
            #expect(kinds == [0: .conflict, 5: .conflict, 1: .cancelled, 7: .cancelled])
            #expect(order.withLock { $0 } == [2, 3, 4, 6, 8, 9, 10, 11])
        }
    }

    @Test(arguments: [true, false])
    func `a holder that waits for something else learns that its lock was deleted`(sleeps: Bool)
        async throws
    {
        try await withKeys { keys in
            let error = await failure {
                try await keys.withLock("lock", lease: .seconds(1)) { _ in
                    try await keys.delete("lock")
                    // The cancellation ends either wait.
                    if sleeps {
                        // Tidy: a real sleep is the subject of this test.
                        try await Task.sleep(for: .seconds(60))
                    } else {
                        for await _ in AsyncStream(Int.self, { _ in }) {}
                    }
                }
            }
            #expect(error?.kind == .lockLost)
        }
    }

    @Test func `a holder learns that a step of time has ended its lease`() async throws {
        try await withMemoryTenon { tenon, cluster in
            let error = await failure {
                try await tenon.keyspace("default").withLock("lock", lease: .seconds(1)) { _ in
                    try await cluster.advanceTime(by: .seconds(2))
                    // Only a cancellation ends this wait.
                    for await _ in AsyncStream(Int.self, { _ in }) {}
                }
            }
            #expect(error?.kind == .lockLost)
        }
    }
}
