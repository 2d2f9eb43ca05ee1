import TenonCore
import TenonRaft
import TenonSimulator
import Testing

@testable import TenonNode
@testable import TenonReplica

@Suite struct TimelyEntryTests {
    private func entry(_ index: LogIndex, at version: Timestamp) -> Entry {
        var builder = CommandBatchBuilder()
        return Entry(
            index: index, term: Term(9), kind: .commands,
            payload: builder.finish(base: version))
    }

    private func formed() throws -> (SimulatedCluster, Tablet) {
        var options = ClusterOptions(seed: 1)
        options.nodeCount = 1
        let cluster = SimulatedCluster(options)
        #expect(cluster.form())
        let node = try #require(cluster.host(1).node)
        return (cluster, try #require(node.tablets.prepare(TabletID(2))))
    }

    @Test(arguments: [false, true])
    func `a voter warns of an untimely entry only if it knows the time`(knowsTime: Bool) throws {
        let (cluster, tablet) = try formed()
        let previous = tablet.raft.lastPosition
        let append = RaftMessage.Append(
            previous: previous, commit: previous.index,
            entries: [entry(previous.index.next, at: .newest)])
        let timely = tablet.timely(append, notAfter: .zero, knowsTime: knowsTime, now: cluster.now)
        #expect(timely.entries.isEmpty)
        #expect(tablet.takeRequestOutput().notices.isEmpty != knowsTime)
    }

    @Test func `an entry after the highest version of all is checked`() throws {
        let (cluster, tablet) = try formed()
        let previous = tablet.raft.lastPosition
        let committed = previous.index.next
        let append = RaftMessage.Append(
            previous: previous, commit: committed,
            entries: [entry(committed, at: .newest), entry(committed.next, at: Timestamp(1))])
        let timely = tablet.timely(append, notAfter: .zero, now: cluster.now)
        #expect(timely.entries.count == 2)
    }
}
