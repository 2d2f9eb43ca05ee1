import TenonCore
import TenonMemory
import Testing

@Suite struct LockTests {
    @Test func `work that ends after its lease does not succeed`() async throws {
        @Sendable func stall(_: Instant) {
            let end = ContinuousClock.now + .seconds(1)
            while ContinuousClock.now < end {}
        }
        try await withKeys { keys in
            let error = await failure {
                try await keys.withLock(
                    "lock", lease: .seconds(1), waitingAtMost: nil, leaseBegan: stall
                ) { _ in }
            }
            #expect(error?.kind == .lockLost)
        }
    }
}
