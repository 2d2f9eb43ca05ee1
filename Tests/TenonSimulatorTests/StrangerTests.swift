import TenonCore
import TenonNode
import Testing

@testable import TenonSimulator

/// The limit of a stranger's lies (Decision 0061).
@Suite struct `A stranger that claims to lead` {
    /// This seed draws an append of the next term, which commits the receiver's last entry.
    private let seed: UInt64 = 15_960_375_314_371_476_971

    @Test func `commits no entry that lacks a quorum`() throws {
        let cluster = SimulatedCluster(ClusterOptions(seed: 1))
        #expect(cluster.form())
        #expect(cluster.put("a", "committed") != nil)
        let leader = try #require(cluster.leader())
        cluster.isolate(leader, fromClients: false)
        #expect(cluster.put("a", "uncommitted", within: .milliseconds(50)) == nil)
        let node = try #require(cluster.host(leader).node)
        let place = try #require((0..<node.probeCount).first { node.probeID($0) == TabletID(2) })
        let before = node.probe(place)
        #expect(before.last > before.commit)

        var stranger = Stranger(cluster, seed: seed)
        stranger.visit(cluster.host(leader))
        #expect(node.probe(place).commit == before.commit)
        #expect(node.probe(place).term > before.term, "the stranger's other messages still arrive")
    }
}
