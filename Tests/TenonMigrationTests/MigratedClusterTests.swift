import TenonCore
import TenonKV
import TenonNodeLoop
import TenonNodeSettings
import TenonRaft
import TenonSimulator
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonReplica

/// A cluster continues from folders of format 1 as after any other crash of all nodes (Rule U2).
@Suite struct MigratedClusterTests {
    private let cluster: SimulatedCluster

    init() throws {
        var options = ClusterOptions(seed: 1)
        options.spareCount = 2
        cluster = SimulatedCluster(options)
        for host in cluster.hosts { host.adjust = { $0.clusterVersions = .first ... .first } }
        try #require(cluster.form())
    }

    /// Ends the nodes, gives their folders format 1, and starts them with today's program.
    private func migrate(_ nodes: ClosedRange<Int>) throws {
        for number in nodes {
            let host = cluster.host(number)
            let node = try #require(host.node)
            let (identity, copy) = (node.identity, node.cluster.directory)
            cluster.cutPower(number)
            try OldFolder.write(identity, copy, to: host.disk)
        }
        for host in cluster.hosts { host.adjust = { $0.mayMigrate = true } }
        cluster.heal()
        for number in nodes { try #require(cluster.start(number)) }
        try #require(cluster.awaitLeaders())
    }

    @Test func `versions and sessions stay, and a late replica drops its uncommitted entry`() throws
    {
        let write = cluster.makeClient().write(.put(key: "a", value: "1", condition: .absent))
        func version() -> Timestamp? {
            guard case .answer(.outcome(.written(let version), _)) = cluster.call(write) else {
                return nil
            }
            return version
        }
        let first = try #require(version())
        let leader = try #require(cluster.leader())
        cluster.isolate(leader, fromClients: false)
        let replica = try #require(cluster.host(leader).node?.tablets.peek(TabletID(2)))
        cluster.send(
            cluster.makeClient().write(.put(key: "a", value: "lost", condition: .none)), to: leader)
        cluster.run(for: .seconds(3))
        let (last, applied) = (replica.raft.lastPosition.index, replica.machine.appliedIndex)
        try #require(last > applied)
        let held = try #require(cluster.put("b", "1"))

        try migrate(1...3)
        #expect(cluster.text(of: "a") == "1")
        #expect(version() == first)
        #expect(try #require(cluster.put("b", "2", if: .version(held))) > held)
        #expect(cluster.awaitEqualReplicas())
    }

    @Test func `founders meet the nodes that join before and after the migration`() throws {
        try #require(cluster.join(4) == nil)
        cluster.run(for: .seconds(2))
        try migrate(1...4)
        #expect(cluster.put("a", "1") != nil)
        #expect(cluster.join(5) == nil)
        cluster.run(for: .seconds(2))
        for node in 4...5 {
            #expect(cluster.isUp(from: node, to: 1) && cluster.isUp(from: 1, to: node))
            #expect(cluster.host(node).node?.knowsAccessRules == true)
        }
    }
}
