import TenonCore
import TenonRaft
import TenonRequestGate
import TenonSimulator
import TenonWaiting
import TenonWire
import Testing

@testable import TenonKV
@testable import TenonNode
@testable import TenonReplica

/// A write that was checked against the key range of before a split, and reaches the log behind it.
@Suite struct `A write behind a split` {
    private static let whole = TabletID(2)

    private static let strays: [TenonCore.Operation] = [
        .put(key: "x", value: "lost", condition: .none),
        .deleteRange(from: "a", to: nil),
        .transaction(
            Transaction(
                conditions: [],
                then: [
                    .put(key: "a", value: "lost", condition: .none),
                    .put(key: "x", value: "lost", condition: .none),
                ])),
    ]

    @Test func `changes nothing, and all replicas of the tablet go on`() throws {
        let cluster = SimulatedCluster(ClusterOptions(seed: 1))
        #expect(cluster.form())
        for key in ["a", "x"] { #expect(cluster.put(Bytes(key), "kept") != nil) }
        #expect(cluster.direct(.splitTablet(Self.whole, at: "m")) == nil)
        let isSplit = cluster.run(within: .seconds(20), every: .milliseconds(10)) {
            cluster.leader(of: TabletID(3)) != nil && replicas(cluster).count == 3
                && replicas(cluster).allSatisfy { $0.machine.lastSplit != nil }
        }
        #expect(isSplit)
        let leader = try #require(replicas(cluster).first { $0.servesAsLeader })
        var batch = CommandBatchBuilder()
        for stray in Self.strays { batch.append(Bytes(Command(operation: stray).encoded())) }
        let base = leader.machine.lastVersion.next
        let index = try leader.raft.propose(.commands, batch.finish(base: base))
        try #require(cluster.host(Int(leader.leaderNode.rawValue)).node).tablets.touch(leader)
        let isApplied = cluster.run(within: .seconds(5), every: .milliseconds(5)) {
            replicas(cluster).allSatisfy { $0.machine.appliedIndex >= index }
        }
        #expect(isApplied)
        #expect(replicas(cluster).allSatisfy { $0.problem == nil })
        #expect(Set(replicas(cluster).map(\.machine.logDigest)).count == 1)
        for key in ["a", "x"] { #expect(cluster.text(of: Bytes(key)) == "kept") }
        #expect(cluster.put("a", "new") != nil)
    }

    private func replicas(_ cluster: SimulatedCluster) -> [Tablet] {
        (1...3).compactMap { cluster.host($0).node?.tablets.peek(Self.whole) }
    }

    @Test func `is refused so that the client asks the right tablet`() {
        let point = ReadPoint(tablet: Self.whole, version: Timestamp(1))
        guard case .refusal(let refusal) = Answer(.notRun(.outsideTablet), at: point) else {
            Issue.record("it is answered as if it had run")
            return
        }
        #expect(refusal.reason == .staleDescriptor && !refusal.isOutcomeUnknown)
        let ahead = Outcome.notRun(.firstIssuedAhead)
        #expect(Answer(ahead, at: point) == .outcome(ahead, at: point))
    }
}
