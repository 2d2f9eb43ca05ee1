import TenonCore
import TenonSimulator
import TenonWire
import Testing

@testable import TenonNode

/// A load balancer must lose a node that cannot serve, and never all nodes for a common cause.
@Suite struct ReadinessTests {
    private func formed(nodes: Int = 3) throws -> SimulatedCluster {
        var options = ClusterOptions(seed: 3)
        options.nodeCount = nodes
        let cluster = SimulatedCluster(options)
        try #require(cluster.form())
        cluster.run(for: .seconds(2))
        try #require(cluster.becomeReady(Array(1...nodes)))
        return cluster
    }

    @Test func `a node is not ready before the cluster is formed`() {
        let cluster = SimulatedCluster(ClusterOptions(seed: 3))
        #expect(cluster.start(1))
        cluster.run(for: .seconds(5))
        #expect(cluster.unreadiness(of: 1).contains("not formed"))
    }

    @Test(arguments: [1, 3]) func `an idle cluster stays ready`(nodes: Int) throws {
        try formed(nodes: nodes).expectReady(Array(1...nodes), for: .seconds(12))
    }

    @Test(arguments: [1, 2, 3], [false, true])
    func `a node that is cut off is not ready within 4 s`(node: Int, isIdle: Bool) throws {
        let cluster = try formed()
        if isIdle { cluster.run(for: .seconds(8)) } else { #expect(cluster.put("a", "1") != nil) }
        cluster.isolate(node)
        cluster.expectReady([1, 2, 3].filter { $0 != node }, for: .seconds(4))
        #expect(cluster.unreadiness(of: node).contains("no majority"))
        cluster.heal()
        #expect(cluster.becomeReady([node]))
    }

    @Test func `a node that is connected through a relay stays ready`() throws {
        let cluster = try formed(nodes: 5)
        for other in 3...5 {
            cluster.cut(from: 1, to: other)
            cluster.cut(from: other, to: 1)
        }
        cluster.expectReady([1, 2, 3, 4, 5], for: .seconds(6))
    }

    @Test func `all nodes stay ready when most clocks jump`() throws {
        let cluster = try formed()
        for node in 1...2 { cluster.host(node).clock.jump(byMilliseconds: 3_600_000) }
        cluster.expectReady([1, 2, 3], for: .seconds(6))
        #expect(cluster.host(1).node?.status(now: cluster.now).clock.stepMilliseconds != 0)
    }

    @Test func `a majority of the nodes stays ready while the directory has no leader`() throws {
        var options = ClusterOptions(seed: 3)
        options.spareCount = 4
        let cluster = SimulatedCluster(options)
        try #require(cluster.form())
        for node in 4...7 { try #require(cluster.join(node) == nil) }
        cluster.run(for: .seconds(12))
        let voters = (1...7).filter { cluster.status($0, .directory) != nil }
        let lost = voters.prefix(voters.count / 2 + 1)
        for node in lost { cluster.crash(node) }
        cluster.expectReady((1...7).filter { !lost.contains($0) }, for: .seconds(6))
        #expect(cluster.leader(of: .directory) == nil)
    }

    @Test func `a restarted node is ready only with the writes that it has missed`() throws {
        let cluster = try formed()
        let leader = try #require(cluster.leader())
        let late = leader % 3 + 1
        cluster.crash(late)
        for number in 0..<20 { #expect(cluster.put(Bytes("k\(number)"), "1") != nil) }
        let applied = try #require(cluster.status(leader)?.applied)
        #expect(cluster.start(late))
        cluster.host(late).diskStallsUntil = cluster.now + .seconds(5)
        #expect(cluster.becomeReady([late]))
        #expect(try #require(cluster.status(late)?.applied) >= applied)
    }

    @Test func `a drained node is not ready`() throws {
        let cluster = try formed()
        #expect(cluster.direct(.drain(node: "n2")) == nil)
        cluster.expectReady([1, 3], for: .seconds(2))
        #expect(cluster.unreadiness(of: 2).contains("drain"))
    }
}

extension SimulatedCluster {
    /// Returns the reasons why a node is not ready; empty if it is ready.
    fileprivate func unreadiness(of node: Int) -> String {
        host(node).node?.unreadyReasons(now: now).joined(separator: "; ") ?? "it does not run"
    }

    fileprivate func becomeReady(_ nodes: [Int]) -> Bool {
        run(within: .seconds(15)) { nodes.allSatisfy { unreadiness(of: $0).isEmpty } }
    }

    fileprivate func expectReady(_ nodes: [Int], for span: TimeSpan) {
        _ = run(within: span) { nodes.contains { !unreadiness(of: $0).isEmpty } }
        #expect(nodes.map(unreadiness).joined() == "")
    }
}
