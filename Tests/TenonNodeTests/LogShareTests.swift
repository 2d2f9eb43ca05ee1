import TenonCore
import TenonLog
import TenonSimulator
import Testing

@testable import TenonNode
@testable import TenonReplica
@testable import TenonReplicaHost

/// What tablets may have proposed and not committed, so that no log fills up for good.
@Suite struct `A node's share of the logs` {
    @Test func `a tablet that cannot commit leaves space to the others`() throws {
        var options = ClusterOptions(seed: 1)
        options.tabletCount = 2
        options.log = .init()
        let cluster = SimulatedCluster(options)
        #expect(cluster.form())
        let node = try #require(cluster.host(1).node)
        let stuck = try #require(node.tablets.prepare(TabletID(2)))
        let other = try #require(node.tablets.prepare(TabletID(3)))
        let write = 1 << 20
        var count = 0
        while count < 1_000, node.host.space.hasShare(for: write, of: stuck) {
            stuck.logShare.uncommittedBytes += write
            node.host.space.allowance.noteUncommitted(write, before: 0)
            count += 1
        }
        #expect((8..<1_000).contains(count))
        #expect(node.host.space.hasShare(for: Limits.commandBytesMax, of: other))
    }
}
