import TenonCore
import TenonKV
import Testing

@Suite struct LogicVersionTests {
    /// Nodes do not compare their bounds, so other bounds need a new logic version (Rule S6).
    @Test func `the bounds that decide outcomes are those of logic version 2`() {
        #expect(ClusterVersion.first == ClusterVersion(2))
        #expect(
            StateMachine.Configuration().bounds == [
                600_000_000_000, 60_000_000_000, 100_000, 64 << 20, 64 << 20, 8 << 20,
            ])
    }
}
