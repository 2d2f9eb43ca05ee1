import TenonCore
import TenonLog
import TenonNodeSettings
import TenonRaft
import TenonSimulator
import TenonStore
import TenonWire
import Testing

@testable import TenonKV
@testable import TenonNode
@testable import TenonReplica

/// A replica is elected while its store installs a snapshot from after a split. Clients that have not
/// heard of the split write to it by the old key range.
@Suite struct `A snapshot that replaces the key range` {
    private static let whole = TabletID(2)
    private static let newTablet = TabletID(3)

    /// Node 1 keeps next to nothing of its log for others. Nodes 2 and 3 keep all of it.
    private func formed() throws -> SimulatedCluster {
        var options = ClusterOptions.smallTables(seed: 1)
        options.log.segmentBytes = 4 << 20
        options.log.batchBytesMax = 1 << 20
        options.retainedLogBytes = 8 << 20
        let cluster = SimulatedCluster(options)
        cluster.host(1).adjust = { $0.retainedLogBytes = 1 << 10 }
        #expect(cluster.form())
        _ = cluster.call(.transferLeadership(to: NodeID(1)), tablet: Self.whole)
        #expect(comes(cluster) { cluster.leader() == 1 })
        return cluster
    }

    private func comes(_ cluster: SimulatedCluster, _ condition: () -> Bool) -> Bool {
        cluster.run(within: .seconds(20), every: .milliseconds(5), until: condition)
    }

    private func tablet(_ node: Int, _ cluster: SimulatedCluster) -> Tablet? {
        cluster.host(node).node?.tablets.peek(Self.whole)
    }

    /// Splits the tablet while node 3 is down, and trims node 1's log past the split.
    private func splitWithoutNode3(_ cluster: SimulatedCluster) throws {
        #expect(cluster.put("x", "old") != nil)
        cluster.crash(3)
        #expect(cluster.direct(.splitTablet(Self.whole, at: "m")) == nil)
        #expect(
            comes(cluster) {
                cluster.leader(of: Self.newTablet) != nil
                    && tablet(1, cluster)?.split.trimBound == nil
                    && tablet(1, cluster)?.machine.lastSplit != nil
            })
        let split = try #require(tablet(1, cluster)?.machine.lastSplit?.index)
        for number in 0..<80 {
            #expect(
                cluster.put(Bytes("a\(number)"), Bytes([UInt8](repeating: 1, count: 2_000))) != nil)
        }
        #expect(
            comes(cluster) {
                tablet(1, cluster).map { $0.raft.basePosition.index > split } ?? false
            })
    }

    /// Node 3 begins to install a snapshot of node 1, gets the log of node 2, and is elected.
    private func electNode3(_ cluster: SimulatedCluster) throws {
        cluster.start(3)
        #expect(comes(cluster) { tablet(3, cluster)?.applying.isPaused ?? false })
        cluster.holdWritingJobs(of: 3)
        cluster.crash(1)
        cluster.isolate(1)
        cluster.start(1)
        #expect(
            comes(cluster) {
                guard let second = tablet(2, cluster), let third = tablet(3, cluster) else {
                    return false
                }
                return second.raft.role == .leader && second.raft.hasCommittedInTerm
                    && third.raft.commit == second.raft.commit
            })
        cluster.crash(2)
        cluster.heal()
        #expect(comes(cluster) { tablet(3, cluster)?.raft.role == .leader })
        #expect(tablet(3, cluster)?.applying.isPaused == true)
    }

    @Test(arguments: [false, true])
    func `a write by the earlier range is refused, and reaches the right tablet`(
        isTransaction: Bool
    ) throws {
        let cluster = try formed()
        try splitWithoutNode3(cluster)
        try electNode3(cluster)
        let put = TenonCore.Operation.put(key: "x", value: "new", condition: .none)
        let operation: TenonCore.Operation =
            isTransaction ? .transaction(Transaction(conditions: [], then: [put])) : put
        let client = cluster.makeClient()
        var result: CallResult?
        client.start(client.write(operation), tablet: Self.whole, within: .seconds(10), at: 2) {
            result = $0
        }
        cluster.run(for: .milliseconds(5))
        cluster.releaseWritingJobs(of: 3)
        cluster.start(2)
        #expect(comes(cluster) { result != nil })
        for node in 1...3 { #expect(cluster.status(node)?.health == "whole", "node \(node)") }
        guard case .answer(.outcome)? = result else {
            Issue.record("\(String(describing: result))")
            return
        }
        let read = cluster.call(.get(key: "x", at: nil), tablet: Self.newTablet)
        guard case .answer(.value(let value, _)) = read else {
            Issue.record("\(read)")
            return
        }
        #expect(value?.bytes == "new")
    }
}
