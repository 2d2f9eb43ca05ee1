import TenonTestTraits
import Testing

/// Lets each test of a suite wait for the tests that compute, and then until few enough other
/// tests run their clusters.
struct ClusterSlotTrait: SuiteTrait, TestTrait, TestScoping {
    var isRecursive: Bool { true }

    /// The scope surrounds the test and not its cases, so the wait counts against no time limit.
    func scopeProvider(for test: Test, testCase: Test.Case?) -> Self? {
        !test.isSuite && testCase == nil ? self : nil
    }

    @concurrent func provideScope(
        for test: Test, testCase: Test.Case?,
        performing function: @concurrent @Sendable () async throws -> Void
    ) async throws {
        await WaitsTrait.letOthersCompute()
        await ClusterSlots.shared.take()
        var failure: (any Error)?
        do { try await function() } catch { failure = error }
        await ClusterSlots.shared.giveBack()
        if let failure { throw failure }
    }
}

extension Trait where Self == ClusterSlotTrait {
    /// Marks a serialized suite whose tests start real nodes.
    static var clusterSlot: Self { Self() }
}

/// How many clusters may run at once, first come, first served. With a dozen clusters on two
/// cores, heartbeats are so late that no leader lasts.
private actor ClusterSlots {
    static let shared = ClusterSlots(4)

    private var free: Int
    private var waiting: [CheckedContinuation<Void, Never>] = []

    init(_ count: Int) { free = count }

    /// Returns when a slot is the caller's; ``giveBack()`` ends that.
    func take() async {
        guard free == 0 else {
            free -= 1
            return
        }
        await withCheckedContinuation { waiting.append($0) }
    }

    func giveBack() {
        guard !waiting.isEmpty else {
            free += 1
            return
        }
        waiting.removeFirst().resume()
    }
}
