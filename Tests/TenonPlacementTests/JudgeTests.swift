import TenonCore
import TenonPlacement
import Testing

/// The objections to a change of voters (Rule R6), and their effect on the removal of a node.
struct JudgeTests {
    /// Nodes 1 to 3 have the voters of a tablet, in three cities. Node 4 is in the first city.
    private var cluster: PlannedCluster

    init() throws {
        cluster = try PlannedCluster(["city=a,dc=1", "city=b,dc=1", "city=c,dc=1", "city=a,dc=2"])
        cluster.add(on: [0, 1, 2])
    }

    private func objection(to voters: [UInt32], ofTablet place: Int = 0)
        -> PlacementJudge.Objection?
    {
        PlacementJudge(cluster.nodes)
            .objection(to: voters.map { NodeID($0) }, of: cluster.tablets[place], .promised)
    }

    @Test mutating func `a working voter may move while another voter is absent`() {
        cluster.nodes[1].isAlive = false
        #expect(objection(to: [2, 3, 4]) == nil)
    }

    @Test mutating func `a tablet must not begin to depend on a drained site`() {
        (cluster.nodes[2].yieldsMajority, cluster.nodes[3].yieldsMajority) = (true, true)
        #expect(objection(to: [1, 3, 4]) == .dependsOnCity)
        cluster.add(on: [0, 2, 3])
        #expect(objection(to: [2, 3, 4], ofTablet: 1) == nil)
    }

    @Test(arguments: FailureLevel.allCases)
    mutating func `a tablet may shrink to the single voter that it asks for`(level: FailureLevel) {
        (cluster.tablets[0].replicas, cluster.tablets[0].policy.survive) = (1, level)
        #expect(objection(to: [1]) == nil)
    }

    @Test(arguments: [true, false])
    mutating func `a removal weakens a tablet only if the leaving node works`(isAlive: Bool) {
        (cluster.nodes[2].keepsReplicas, cluster.nodes[2].isAlive) = (false, isAlive)
        let rehearsal = Placement(nodes: cluster.nodes, tablets: cluster.tablets).rehearseRepairs()
        #expect(rehearsal.obstacle == nil)
        #expect(rehearsal.weakened?.level == (isAlive ? .city : nil))
    }

    @Test mutating func `a working voter waits for the absent node that keeps the survival`() throws
    {
        try cluster.join("city=c,dc=2")
        (cluster.nodes[2].keepsReplicas, cluster.nodes[4].isAlive) = (false, false)
        cluster.round()
        #expect(cluster.tablets[0].target.isEmpty)
        cluster.nodes[2].isAlive = false
        cluster.round()
        #expect(cluster.tablets[0].newcomers.map(\.node) == [NodeID(4)])
    }

    @Test(arguments: [1, 2])
    mutating func `a removal that must wait does not hold up another one`(waiting: Int) throws {
        let other = 3 - waiting
        try cluster.join("city=b,dc=2")
        try cluster.join("city=c,dc=2")
        (cluster.nodes[1].keepsReplicas, cluster.nodes[2].keepsReplicas) = (false, false)
        cluster.nodes[waiting + 3].isAlive = false
        for _ in 0..<10 { cluster.round() }
        #expect(
            cluster.voters[0].map(\.id) == [0, waiting, other + 3].map { cluster.nodes[$0].id })
        cluster.nodes[waiting + 3].isAlive = true
        for _ in 0..<10 { cluster.round() }
        #expect(cluster.voters[0].map(\.id) == [NodeID(1), NodeID(5), NodeID(6)])
    }

    @Test(arguments: [1, 2])
    mutating func `a rehearsal finds the weakening beside a removal that waits`(waiting: Int) throws
    {
        try cluster.join(waiting == 1 ? "city=b,dc=2" : "city=c,dc=2")
        cluster.nodes[4].isAlive = false
        (cluster.nodes[1].keepsReplicas, cluster.nodes[2].keepsReplicas) = (false, false)
        let rehearsal = Placement(nodes: cluster.nodes, tablets: cluster.tablets).rehearseRepairs()
        #expect(rehearsal.weakened?.level == .city)
    }

    @Test mutating func `a tablet that lacks space does not hold up a smaller one`() throws {
        try cluster.join("city=b,dc=2")
        try cluster.join("city=c,dc=2")
        cluster.add(on: [0, 1, 2])
        (cluster.tablets[0].bytes, cluster.tablets[1].bytes) = (1_000, 10)
        (cluster.tablets[0].isPlacedByHand, cluster.tablets[1].isPlacedByHand) = (true, true)
        (cluster.nodes[1].keepsReplicas, cluster.nodes[2].keepsReplicas) = (false, false)
        (cluster.nodes[4].isAlive, cluster.nodes[5].health.spaceBytes) = (false, 100)
        cluster.round()
        #expect(cluster.tablets.map { $0.newcomers.map(\.node) } == [[], [NodeID(6)]])
    }

    @Test func `a lost node's removal does not take a waiting voter along`() throws {
        var cluster = try PlannedCluster(
            ["c", "c", "a", "a", "b", "a", "c"].enumerated().map { "city=\($1),dc=\($0)" })
        cluster.add(on: [0, 1, 2, 3, 4], replicas: 5)
        for place in 0...2 { cluster.nodes[place].keepsReplicas = false }
        (cluster.nodes[1].isAlive, cluster.nodes[6].isAlive) = (false, false)
        for _ in 0..<10 { cluster.round() }
        #expect(cluster.voters[0].contains { $0.id == NodeID(1) })
        #expect(cluster.voters[0].contains { $0.id == NodeID(6) })
    }
}
