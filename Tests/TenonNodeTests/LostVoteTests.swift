import TenonCore
import TenonKV
import TenonSimulator
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonReplica
@testable import TenonReplicaHost

/// A transaction over three tablets, of which an operator abandons one (Rule C10).
struct LostVoteTests {
    private let slow = TabletID(2)
    private let open = TabletID(3)
    private let lost = TabletID(4)

    /// Leaves only n3, without a copy of `lost`. Its copy of `open` has voted, and has no outcome.
    private func loseMajority(_ stage: MergeStage, isCommitted: Bool) throws {
        let cluster = stage.cluster
        for border in ["m", "t"] as [Bytes] { try stage.split(at: border) }
        try stage.check(cluster.direct(.drain(node: "n3")) == nil, "n3 is drained")
        cluster.run(for: .seconds(2))
        let steps = ["a", "n", "z"].map { Operation.put(key: $0, value: "1", condition: .none) }
        let prepares = try stage.prepares(
            of: Transaction(conditions: [], then: steps), issuedAt: stage.put("b", ""))
        let node = try #require(cluster.host(3).node)
        for place in 0...1 { _ = stage.ask(stage.tablets[place], prepares[place]) }
        try stage.wait("n3 has two votes") {
            [slow, open].allSatisfy { node.tablets.peek($0)?.machine.hasOpenTransactions == true }
        }
        if isCommitted {
            _ = node.tablets.peek(open)?.health.quarantine("a test")
            try stage.put("o", "")
            _ = stage.ask(stage.tablets[2], prepares[2])
            try stage.wait("n3 has one commit", every: .microseconds(100)) {
                node.tablets.peek(slow)?.machine.transactionCounts.remembered == 1
            }
        }
        for other in 1...2 { cluster.crash(other) }
        let replica = try #require(node.tablets.peek(lost)).replica
        node.host.replicas.remove(lost, replica, provedBy: .last, now: cluster.now)
        cluster.run(for: .seconds(1))
    }

    @Test(arguments: [false, true])
    func `the surviving tablets reach one outcome`(isCommitted: Bool) throws {
        let stage = try MergeStage()
        let cluster = stage.cluster
        cluster.observer = nil
        try loseMajority(stage, isCommitted: isCommitted)
        try cluster.recover(from: 3)
        cluster.start(3)
        for tablet in stage.replicas(of: slow) { _ = tablet.health.quarantine("a test") }
        cluster.run(for: .seconds(5))
        for order in [DirectoryOrder.undrain(node: "n3"), .abandonTablet(lost)] {
            let refusal = cluster.direct(order)
            try stage.check(refusal == nil, refusal ?? "")
        }
        cluster.run(for: .seconds(3))
        cluster.crash(3)
        cluster.start(3)
        cluster.run(for: .seconds(5))
        for (tablet, key) in zip(stage.tablets, ["a", "n"] as [Bytes]) {
            guard case .value(let value, _) = stage.ask(tablet, .get(key: key, at: nil)) else {
                throw BrokenPromise(promise: "locks end")
            }
            try stage.check((value != nil) == isCommitted, "one outcome")
        }
    }

    #if PLANTED_FAULTS
        @Test func `the scenario finds its planted fault`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .lostVoteCountsAsNo
                do {
                    try LostVoteTests().`the surviving tablets reach one outcome`(isCommitted: true)
                } catch let broken as BrokenPromise where broken.promise == "one outcome" {
                    return
                }
                preconditionFailure("the fault is not found")
            }
        }
    #endif
}
