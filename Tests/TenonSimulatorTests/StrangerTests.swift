import TenonCore
import TenonNode
import TenonReplica
import Testing

@testable import TenonSimulator

/// The limit of a stranger's lies (Docs/Design/Testing.md).
@Suite struct `A stranger that claims to lead` {
    private let cluster = SimulatedCluster(ClusterOptions(seed: 1))
    private let leader: Int

    init() throws {
        #expect(cluster.form())
        #expect(cluster.put("a", "committed") != nil)
        leader = try #require(cluster.leader())
    }

    /// Lets a stranger visit a node with an uncommitted entry. Returns the states of the replica.
    private func visit(_ host: Int, seed: UInt64) throws -> (old: TabletProbe, new: TabletProbe) {
        let node = try #require(cluster.host(host).node)
        let place = try #require((0..<node.probeCount).first { node.probeID($0) == TabletID(2) })
        let old = node.probe(place)
        #expect(old.last > old.commit)
        var stranger = Stranger(cluster, seed: seed)
        stranger.visit(cluster.host(host))
        return (old, node.probe(place))
    }

    @Test func `commits no entry that lacks a quorum`() throws {
        cluster.isolate(leader, fromClients: false)
        #expect(cluster.put("a", "uncommitted", within: .milliseconds(50)) == nil)

        // This seed draws an append of the next term, which commits the receiver's last entry.
        let (old, new) = try visit(leader, seed: 15_960_375_314_371_476_971)
        #expect(new.commit == old.commit)
        #expect(new.term > old.term, "the stranger's other messages still arrive")
    }

    /// The first seed draws a heartbeat of the receiver's term, and the second seed an append.
    @Test(arguments: [1_208, 553_246] as [UInt64])
    func `commits no entry of a follower that has lost its leader`(seed: UInt64) throws {
        let follower = leader % 3 + 1
        for node in 1...3 where node != leader { cluster.cut(from: node, to: leader) }
        #expect(cluster.put("a", "uncommitted", within: .milliseconds(50)) == nil)
        cluster.isolate(follower)
        // A follower ignores a second leader of its term until the election timeout.
        cluster.run(for: .seconds(5))

        let (old, new) = try visit(follower, seed: seed)
        #expect(new.commit == old.commit)
    }
}
