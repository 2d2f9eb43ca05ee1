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
}
