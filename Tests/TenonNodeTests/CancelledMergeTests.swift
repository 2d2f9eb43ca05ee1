import TenonCore
import TenonKV
import TenonSimulator
import TenonStore
import Testing

@testable import TenonNode
@testable import TenonReplica

/// The receiver of a merge that does not finish.
@Suite struct CancelledMergeTests {
    @Test func `an idle receiver drops its copy of the source`() throws {
        let stage = try MergeStage()
        try stage.split()
        for number in 0..<8 {
            try stage.put(Bytes("m\(number)"), Bytes(String(repeating: "v", count: 1_000)))
        }
        var hasCopy: Bool {
            stage.replicas(of: MergeStage.receiver).contains {
                $0.store.bytes(of: KeyInterval(lower: "m")) > 0
            }
        }
        try stage.orderMerge()
        try stage.wait("the copy begins", every: .zero) { hasCopy }
        for host in stage.cluster.hosts {
            host.node?.merges.receivers[MergeStage.receiver]?.giveUp(.interrupted)
        }
        try stage.wait("the copy vanishes") { !hasCopy }
        #expect(stage.tablets.count == 2)
    }
}
