import TenonCore
import TenonKV
import TenonSimulator
import TenonStore
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonReplica
@testable import TenonReplicaHost

/// Entries with large answers in several tablets of a node (Rule S9).
@Suite struct LargeEntryTests {
    @Test func `one tablet at a time builds large answers, and a lost holder passes the permit on`()
        throws
    {
        var options = ClusterOptions(seed: 1)
        (options.nodeCount, options.tabletCount) = (1, 2)
        options.store.memtableBytesMax = 64 << 10
        let cluster = SimulatedCluster(options)
        #expect(cluster.form())
        let value = Bytes([UInt8](repeating: 7, count: 2_000))
        #expect(cluster.put("!a", value) != nil)
        let node = try #require(cluster.host(1).node)
        let holder = try #require(node.tablets.prepare(cluster.tablet(holding: "~b")))
        let other = try #require(node.tablets.prepare(cluster.tablet(holding: "!a")))
        holder.applying.permit = .wanted
        _ = cluster.write(
            .put(key: "!a", value: "", condition: .absent), tablet: other.id,
            within: .milliseconds(200))
        #expect(holder.applying.permit == .granted && other.machine.isInsideEntry)
        node.host.outputs.with(holder) { holder.quarantine("a test", into: &$0) }
        #expect(cluster.put("!a", "next") != nil)
    }
}
