import TenonCore
import TenonKV
import TenonSimulator
import TenonStore
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonReplica
@testable import TenonReplicaHost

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
            host.node?.host.merges.receivers[MergeStage.receiver]?.giveUp(.interrupted)
        }
        try stage.wait("the copy vanishes") { !hasCopy }
        #expect(stage.tablets.count == 2)
    }

    @Test func `a source does not freeze while its transaction waits for a silent tablet`() throws {
        let stage = try MergeStage()
        for key in ["m", "x"] as [Bytes] { try stage.split(at: key) }
        let (source, silent) = (stage.tablets[1], stage.tablets[2])
        stage.cluster.observer = nil
        for host in stage.cluster.hosts {
            guard let node = host.node, let replica = node.tablets.prepare(silent.id) else {
                continue
            }
            var output = TabletOutput()
            replica.quarantine("its disk has failed", into: &output)
            node.host.outputs.pass(output, of: replica)
        }
        let steps = (["n", "y"] as [Bytes]).map {
            Operation.put(key: $0, value: "1", condition: .none)
        }
        let prepares = try stage.prepares(
            of: Transaction(conditions: [], then: steps),
            issuedAt: Timestamp(stage.cluster.wallTime))
        _ = stage.ask(source, prepares[0])
        let replicas = stage.replicas(of: source.id)
        try stage.wait("the other tablet counts as silent") {
            replicas.contains { $0.transactions.lead?.votes.silent == [silent.id] }
        }
        try stage.orderMerge()
        try stage.wait("the merge begins", every: .zero) { !stage.records.isEmpty }
        var hasFrozen = false
        try stage.wait("the merge ends") {
            hasFrozen = hasFrozen || replicas.contains { $0.machine.merge.isFrozen }
            return stage.records.isEmpty
        }
        let tabletCount = stage.tablets.count
        #expect(!hasFrozen && tabletCount == 3)
    }
}
