import TenonCore
import TenonPlacement
import TenonTestTraits
import Testing

/// Few peers for each node, and limits of moves for each node and line.
@Suite(.needs(.optimisedEngine)) struct CopysetTests {
    private func founded(_ localities: [String], tablets: Int) throws -> PlannedCluster {
        var cluster = try PlannedCluster(localities)
        cluster.found(tablets)
        try #require(cluster.settle() == true)
        return cluster
    }

    private func unnamed(_ count: Int) -> [String] { Array(repeating: "", count: count) }

    @Test(arguments: [6, 9, 10, 12])
    func `founders share their tablets evenly among four peers each, without a copy`(count: Int)
        throws
    {
        let cluster = try founded(unnamed(count), tablets: count * 10)
        #expect(cluster.peers.allSatisfy { $0 == 4 }, "\(cluster.peers)")
        #expect(cluster.replicas.spread <= 1 && cluster.leaders.spread <= 2, "\(cluster.leaders)")
        #expect(cluster.copies == 0)
    }

    @Test(arguments: [[1, 1, 1, 1, 1, 1, 1, 1, 1], [3, 3, 3]])
    func `five voters become three on a copyset`(hosts: [Int]) throws {
        var cluster = try PlannedCluster(PlannedCluster.hosts(hosts))
        cluster.found(90, replicas: 5)
        try #require(cluster.settle() == true)
        for place in cluster.tablets.indices { cluster.tablets[place].replicas = 3 }
        try #require(cluster.settle() == true)
        #expect(cluster.peers.allSatisfy { $0 == 4 }, "\(cluster.peers)")
        #expect(cluster.replicas.spread <= 2 && cluster.copies <= 20, "\(cluster.copies)")
    }

    @Test(arguments: 0..<4)
    func `scattered tablets gather, with even replicas`(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        var cluster = try PlannedCluster(unnamed(9 + Int(seed)))
        for _ in 0..<150 {
            var left = Array(cluster.nodes.indices)
            cluster.add(
                on: (0..<3).map { _ in left.remove(at: Int(random.below(UInt64(left.count)))) })
        }
        try #require(cluster.settle() == true)
        #expect(cluster.peers.allSatisfy { $0 <= 4 }, "\(cluster.peers)")
        #expect(cluster.replicas.spread <= 5 && cluster.copies < 300, "\(cluster.copies)")
    }

    @Test(arguments: [(3, 9, 330), (9, 10, 130), (9, 12, 250)])
    func `new nodes get their share, and keep few peers`(from: Int, to: Int, copiesMax: Int) throws
    {
        var cluster = try founded(unnamed(from), tablets: 120)
        for _ in from..<to { try cluster.join() }
        try #require(cluster.settle() == true)
        #expect(cluster.peers.allSatisfy { $0 <= 6 }, "\(cluster.peers)")
        #expect(cluster.replicas.spread <= 5, "\(cluster.replicas)")
        #expect(cluster.copies <= copiesMax, "\(cluster.copies)")
    }

    @Test func `the replacement of a node copies only the replicas of this node`() throws {
        var cluster = try founded(unnamed(9), tablets: 120)
        try cluster.join()
        (cluster.nodes[4].keepsReplicas, cluster.nodes[4].replacement) = (false, NodeID(10))
        cluster.nodes[4].mayLead = false
        try #require(cluster.settle() == true)
        #expect(cluster.copies == 40 && cluster.peers.allSatisfy { $0 == 4 }, "\(cluster.copies)")
    }

    @Test func `a short absence moves nothing, and a repair keeps few peers`() throws {
        var cluster = try founded(unnamed(9), tablets: 120)
        (cluster.nodes[4].isAlive, cluster.nodes[4].health.isExpectedBack) = (false, true)
        try #require(cluster.settle() == true)
        #expect(cluster.copies == 0)
        (cluster.nodes[4].health.losesVoters, cluster.nodes[4].health.isExpectedBack) = (
            true, false
        )
        try #require(cluster.settle() == true)
        #expect(cluster.replicas.reduce(0, +) == 360 && cluster.replicas.spread <= 6)
        #expect(cluster.peers.allSatisfy { $0 <= 5 } && cluster.copies <= 90, "\(cluster.copies)")
    }

    @Test func `tablets with a home use copysets within their home`() throws {
        var cluster = try PlannedCluster((0..<12).map { "city=\($0 < 8 ? "a" : "b"),dc=\($0 % 2)" })
        cluster.found(96, policy: Placement.Policy(home: "a"))
        try #require(cluster.settle() == true)
        #expect(cluster.peers == Array(repeating: 4, count: 8) + [0, 0, 0, 0])
    }

    // MARK: Limits

    /// Returns the first copies after the death of every sixth node, as senders and receivers.
    private func firstCopies(_ localities: [String]) throws -> [(from: NodeID, to: NodeID)] {
        var cluster = try PlannedCluster(localities)
        let count = localities.count
        for number in 0..<count * 20 {
            let places = (0..<3).map { (number + $0) % count }
            cluster.add(on: places.filter { $0 % 6 != 0 } + places.filter { $0 % 6 == 0 })
        }
        for place in stride(from: 0, to: count, by: 6) {
            (cluster.nodes[place].isAlive, cluster.nodes[place].health.losesVoters) = (false, true)
        }
        cluster.round()
        return cluster.tablets.flatMap { tablet in tablet.newcomers.map { (tablet.leader, $0.node) }
        }
    }

    @Test
    func `a larger cluster repairs more tablets at a time, but no node takes part in over four`()
        throws
    {
        let (small, large) = (try firstCopies(unnamed(6)), try firstCopies(unnamed(24)))
        #expect(large.count >= 3 * small.count && small.count >= Placement.concurrentMovesMax)
        let busiest = Dictionary(grouping: large.flatMap { [$0.from, $0.to] }) { $0 }.values.map(
            \.count)
        #expect(busiest.max() == Placement.concurrentMovesMax)
    }

    @Test func `at most four copies cross the line between two cities`() throws {
        var cluster = try PlannedCluster((0..<12).map { "city=\($0 < 6 ? "a" : "b"),dc=1" })
        for number in 0..<60 {
            cluster.add(on: (0..<3).map { (number + $0) % 6 }, policy: Placement.Policy(home: "b"))
        }
        cluster.round()
        #expect(cluster.tablets.count { !$0.newcomers.isEmpty } == Placement.concurrentMovesMax)
    }

    @Test func `a round begins at most 128 changes, even if they need no copy`() throws {
        var cluster = try PlannedCluster(unnamed(10))
        for number in 0..<150 { cluster.add(on: (0..<5).map { (number + $0) % 10 }) }
        cluster.round()
        #expect(cluster.tablets.count { !$0.target.isEmpty } == 128)
    }

    @Test(arguments: [1, 2])
    func `a cluster too small for copysets moves a tablet only twice for balance`(earlier: Int)
        throws
    {
        var cluster = try PlannedCluster(unnamed(Copysets.nodesMin - 1))
        for _ in 0..<20 { cluster.add(on: [0, 1, 2]) }
        var history = MoveHistory()
        for tablet in cluster.tablets {
            for _ in 0..<earlier { _ = history.beginBalanceMove(of: tablet.id, now: .zero) }
        }
        let placement = Placement(nodes: cluster.nodes, tablets: cluster.tablets)
        let moves = placement.steps(&history, now: .zero).contains {
            if case .retarget = $0 { true } else { false }
        }
        #expect(moves == (earlier < 2))
    }
}
