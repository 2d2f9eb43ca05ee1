import TenonCore
import TenonSimulator
import TenonWire
import Testing

@testable import TenonNode

/// The removal of a node that is down.
struct RemovedNodeTests {
    private let cluster: SimulatedCluster

    init() throws {
        var options = ClusterOptions(seed: 4)
        options.spareCount = 1
        cluster = SimulatedCluster(options)
        try #require(cluster.form())
    }

    @Test(arguments: [1, 4]) func `a removed node ends at each start`(node: Int) throws {
        try #require(cluster.join(4) == nil)
        cluster.crash(node)
        try #require(cluster.direct(.remove(node: "n\(node)", replacement: nil)) == nil)
        try #require(cluster.directoryComes { $0.nodes.count == 3 })
        for _ in 0..<2 {
            cluster.run(for: .seconds(1))
            try #require(cluster.start(node))
            try #require(cluster.run(within: .seconds(5)) { !cluster.host(node).isRunning })
            #expect(cluster.host(node).endReason?.contains("was removed") == true)
        }
    }

    @Test func `a member that has missed a join does not end the new node`() throws {
        cluster.run(for: .seconds(1))
        for other in [2, 3] { cluster.cut(from: other, to: 1) }
        try #require(cluster.join(4) == nil)
        let hello = try #require(cluster.host(1).node).hello(to: NodeID(4), stream: .consensus)
        try #require(hello.unlistedIn > .zero)
        cluster.run(for: .seconds(3))
        #expect(cluster.host(4).isRunning)
    }

    @Test(arguments: [false, true])
    func `a drop and the removal of a dead node both end`(isDropFirst: Bool) throws {
        try #require(cluster.join(4) == nil)
        cluster.crash(3)
        let orders = [
            DirectoryOrder.dropKeyspace(name: "default"), .remove(node: "n3", replacement: nil),
        ]
        for order in isDropFirst ? orders : orders.reversed() {
            try #require(cluster.direct(order) == nil)
        }
        #expect(cluster.directoryComes { $0.nodes.count == 3 && $0.keyspaces.isEmpty })
    }
}
