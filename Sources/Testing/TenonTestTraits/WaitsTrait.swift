package import Testing

/// Starts a suite only after the tests that compute.
///
/// Swift Testing starts all tests at once, on one thread for each processor. A test that computes
/// keeps its thread. So a test that waits for a socket or a timer would then stand behind hundreds
/// of tests, and miss its deadlines. The delay of the start counts against no time limit.
package struct WaitsTrait: SuiteTrait, TestScoping {
    /// More than the steps that a suite needs to start all its tests, even one after another.
    private static let rounds = 1_000

    /// Returns when no test that computes waits for a thread.
    package static func letOthersCompute() async {
        // Each round goes to the end of the queue, so that all other tasks take a step first.
        for _ in 0..<rounds { await Task.yield() }
    }

    @concurrent package func provideScope(
        for test: Test, testCase: Test.Case?,
        performing function: @concurrent @Sendable () async throws -> Void
    ) async throws {
        await Self.letOthersCompute()
        try await function()
    }
}

extension Trait where Self == WaitsTrait {
    /// Marks a suite whose tests wait in real time: for sockets, timers or other processes.
    package static var waits: Self { Self() }
}
