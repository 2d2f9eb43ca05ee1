import TenonCore
import TenonWire
import Testing

@testable import TenonClient

/// Adjustments in clusters of different logic versions (Rule U1).
@Suite struct AdjustmentFallbackTests {
    @Test(arguments: [LogicVersion.backups, .aging])
    func `only a cluster that knows adjustments gets them, and the results are equal`(
        logic: LogicVersion
    ) async throws {
        let cluster = try await FakeCluster(nodes: 1)
        cluster.set {
            $0.editDirectory = { ($0.logic.inForce, $0.logic.required) = (logic, logic) }
        }
        let result = try await withTenonClient(
            endpoints: cluster.endpoints, configuration: .patient
        ) {
            try await $0.keyspace("default").transaction(then: [
                .adjust("a", by: 1), .add(2, to: "b"),
            ])
        }
        #expect(result.results.map(\.storedValue?.bytes) == [nil, "2"])
        #expect(cluster.state.withLock { $0.adjustments } == (logic == .aging ? 1 : 0))
        try await cluster.stop()
    }
}
