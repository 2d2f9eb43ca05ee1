import TenonCore
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonClient

/// The question for the newest audit record of each node.
@Suite(.waits) struct AuditHeadTests {
    @Test func `a node that gives no head is silent, but a denial is an error`() async throws {
        // A fake node has no audit log.
        let cluster = try await FakeCluster(nodes: 1)
        try await withTenonClient(endpoints: cluster.endpoints, configuration: .patient) { tenon in
            var silent: [String] = []
            let heads = try await tenon.auditHeads { silent.append($0.name) }
            #expect(heads.isEmpty && silent == ["n1"])
            cluster.set { $0.faultOf = { _ in .refuse(Refusal(.denied, "no auditor")) } }
            let error = await #expect(throws: TenonError.self) { try await tenon.auditHeads() }
            #expect(error?.kind == .denied)
        }
        try await cluster.stop()
    }
}
