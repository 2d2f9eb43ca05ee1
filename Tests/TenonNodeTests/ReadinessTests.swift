import TenonCore
import TenonPeerWire
import TenonSimulator
import TenonStore
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonReplica
@testable import TenonReplicaHost

/// A load balancer must lose a node that cannot serve, and never all nodes for a common cause.
@Suite(.needs(.optimisedEngine)) struct ReadinessTests {
    private func formed(nodes: Int = 3) throws -> SimulatedCluster {
        var options = ClusterOptions(seed: 3)
        options.nodeCount = nodes
        let cluster = SimulatedCluster(options)
        try #require(cluster.form())
        cluster.run(for: .seconds(2))
        try cluster.awaitReady(Array(1...nodes))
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
        try cluster.awaitReady([node])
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
        try cluster.awaitReady([late])
        #expect(try #require(cluster.status(late)?.applied) >= applied)
    }

    /// Returns a cluster whose node 3 is down. This node will need slow snapshots to catch up.
    private func withAbsentNode(seed: UInt64) throws -> SimulatedCluster {
        var options = ClusterOptions(seed: seed)
        options.retainedLogBytes = 0
        options.store.memtableBytesMax = 4 << 10
        options.bulkDelay = .milliseconds(30)...(.milliseconds(60))
        let cluster = SimulatedCluster(options)
        try #require(cluster.form())
        cluster.run(for: .seconds(2))
        cluster.crash(3)
        return cluster
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>, [["n"], ["a", "n", "x"]])
    func `a restarted node is ready only with the tablets that were split off meanwhile`(
        seed: UInt64, prefixes: [String]
    ) throws {
        let cluster = try withAbsentNode(seed: seed)
        let tablets = [TabletID(3), TabletID(4)]
        for (key, tablet) in zip(["w", "m"] as [Bytes], tablets) {
            try #require(cluster.direct(.splitTablet(TabletID(2), at: key)) == nil)
            cluster.run(for: .seconds(3))
            try #require(cluster.leader(of: tablet) != nil)
        }
        for prefix in prefixes { cluster.fillMemtables(prefix: prefix) }
        let missed = try tablets.map { try #require(cluster.status(1, $0)?.applied) }
        #expect(cluster.start(3))
        try cluster.awaitReady([3])
        for (tablet, applied) in zip(tablets, missed) {
            #expect(cluster.status(3, tablet)?.applied ?? 0 >= applied, "tablet \(tablet)")
        }
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `an election does not make a node ready that is still behind`(seed: UInt64) throws {
        let cluster = try withAbsentNode(seed: seed)
        cluster.fillMemtables(prefix: "a")
        let missed = try #require(cluster.status(1)?.applied)
        #expect(cluster.start(3))
        cluster.run(for: .seconds(1))
        try #require(cluster.status(3)?.applied ?? 0 < missed)
        let leader = try #require(cluster.leader())
        // A slow log makes the election last longer than a round of the census.
        cluster.host(3 - leader).logSlowness = .milliseconds(150)
        cluster.crash(leader)
        try cluster.awaitReady([3])
        #expect(cluster.status(3)?.applied ?? 0 >= missed)
    }

    @Test func `a restarted node waits for a replica that it cannot create`() throws {
        let cluster = try formed()
        cluster.crash(3)
        try #require(cluster.direct(.splitTablet(TabletID(2), at: "m")) == nil)
        cluster.run(for: .seconds(3))
        cluster.host(3).disk.inject(DiskFault(.failWrite, on: "/tablets/3-", count: 1_000_000))
        cluster.start(3)
        #expect(!cluster.run(within: .seconds(6)) { cluster.unreadiness(of: 3).isEmpty })
        cluster.host(3).disk.removeFaults()
        try cluster.awaitReady([3])
        #expect(cluster.status(3, TabletID(3)) != nil)
    }

    @Test func `a restarted node waits for a replica that hears no leader`() throws {
        let cluster = try formed()
        cluster.crash(3)
        try #require(cluster.put("a", "1") != nil)
        // The other nodes answer heartbeats, but their logs let nobody lead.
        for node in 1...2 { cluster.host(node).diskStallsUntil = cluster.now + .seconds(8) }
        let leader = try #require(cluster.leader())
        cluster.crash(leader)
        cluster.start(3)
        if cluster.run(within: .seconds(6), until: { cluster.unreadiness(of: 3).isEmpty }) {
            throw BrokenPromise(promise: "a ready node has caught up")
        }
        try cluster.awaitReady([3])
    }

    #if PLANTED_FAULTS
        @Test func `the scenario finds a node that ignores its assigned replicas`() async {
            await #expect(processExitsWith: .success) {
                BrokenPromise.find(.assignedReplicasIgnored, breaking: "a ready node has caught up")
                {
                    try ReadinessTests()
                        .`a restarted node waits for a replica that hears no leader`()
                }
            }
        }
    #endif

    @Test func `a learner counts in the newest directory, unless its voters are lost`() {
        let members = (1...2).map {
            Member(replica: ReplicaID(UInt64($0)), node: NodeID(UInt32($0)))
        }
        var tablet = TabletDescriptor(
            id: TabletID(2), keyspace: .default, generation: .first, lower: "", upper: nil)
        (tablet.voters, tablet.learners) = ([members[0]], [members[1]])
        var assigned = AssignedReplicas()
        assigned.note(announced: Timestamp(2))
        func isOver(at version: UInt64, _ tablets: [TabletDescriptor], isReachable: Bool) -> Bool {
            let directory = Directory(
                version: Timestamp(version), nodes: [], keyspaces: [], tablets: tablets)
            assigned.review(
                of: NodeID(2), in: directory, isReachable: { _ in isReachable },
                hasCaughtUp: { _, _ in false })
            return assigned.isOver
        }
        #expect(!isOver(at: 1, [], isReachable: true))
        #expect(!isOver(at: 2, [tablet], isReachable: true))
        #expect(isOver(at: 2, [tablet], isReachable: false))
    }

    @Test func `all nodes stay ready during a split`() throws {
        let cluster = try formed()
        cluster.client.start(
            .direct(.splitTablet(TabletID(2), at: "m")), tablet: .directory, within: .seconds(5)
        ) { _ in }
        cluster.expectReady([1, 2, 3], for: .seconds(5))
        #expect(cluster.leader(of: TabletID(3)) != nil)
    }

    @Test func `a new voter whose tablet gets no leader delays readiness only briefly`() throws {
        let cluster = try formed()
        cluster.crash(3)
        #expect(cluster.start(3))
        let node = try #require(cluster.host(3).node)
        var record = try #require(node.tablets.peek(TabletID(2))).record
        record.tablet = TabletID(99)
        node.host.readiness.awaitIfCatchingUp(record, now: cluster.now)
        cluster.run(for: .seconds(1))
        #expect(cluster.unreadiness(of: 3).contains("catching up"))
        try cluster.awaitReady([3])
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

    /// Writes enough records for several flushes, so that the leader trims its log.
    fileprivate func fillMemtables(prefix: String) {
        let value = Bytes(String(repeating: "v", count: 200))
        for number in 0..<100 { #expect(put(Bytes("\(prefix)\(number)"), value) != nil) }
    }

    fileprivate func awaitReady(_ nodes: [Int]) throws {
        _ = run(within: .seconds(15)) { nodes.allSatisfy { unreadiness(of: $0).isEmpty } }
        try #require(nodes.map(unreadiness).joined() == "")
    }

    fileprivate func expectReady(_ nodes: [Int], for span: TimeSpan) {
        _ = run(within: span) { nodes.contains { !unreadiness(of: $0).isEmpty } }
        #expect(nodes.map(unreadiness).joined() == "")
    }
}
