import TenonCore
import Testing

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
