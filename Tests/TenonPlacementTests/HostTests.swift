import TenonCore
import TenonPlacement
import TenonTestTraits
import Testing

/// Several nodes on a host (Rule G4).
@Suite(.needs(.optimisedEngine)) struct HostTests {
    /// Returns the number of voters on each host.
    private func shares(_ voters: [Placement.Node]) -> [Int] {
        Dictionary(grouping: voters) { $0.locality.host ?? "\($0.id)" }.values.map(\.count)
    }

    /// The voters begin anywhere, as if their nodes had just been given the names of their hosts.
    @Test(arguments: 0..<40)
    func `voters share a host only if no host is free, and the planner rests`(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        func draw(_ bound: Int) -> Int { Int(random.below(UInt64(bound))) }
        let sizes = (0..<3 + draw(4)).map { _ in 1 + draw(4) }
        let localities = sizes.enumerated().flatMap { host, size in
            let site = "city=c\(host % 2),dc=d\(host % 3)"
            return Array(repeating: size == 1 ? site : "\(site),host=h\(host)", count: size)
        }
        var cluster = try PlannedCluster(localities)
        let policies = [Placement.Policy(), .init(home: "c1"), .init(survive: .dc)]
        for _ in 0..<1 + draw(50) {
            var left = Array(localities.indices)
            let count = min([3, 5][draw(2)], localities.count - 1 + localities.count % 2)
            let places = (0..<count).map { _ in left.remove(at: draw(left.count)) }
            cluster.add(on: places, replicas: count, policy: policies[draw(3)])
        }
        try #require(cluster.settle() == true)
        for voters in cluster.voters {
            let shares = shares(voters)
            #expect(shares.count == min(voters.count, sizes.count), "\(sizes): \(shares)")
            #expect(shares.allSatisfy { 2 * $0 < voters.count }, "\(sizes): \(shares)")
        }
    }

    @Test func `on hosts of one, one and three nodes, three voters survive more than five`() throws
    {
        var cluster = try PlannedCluster(PlannedCluster.hosts([1, 1, 3]))
        cluster.found(1, replicas: 5)
        try #require(cluster.settle() == true)
        #expect(cluster.voters.map(shares) == [[1, 1, 1]])
    }

    @Test func `a repair does not give a host the majority, but uses a new host`() throws {
        var cluster = try PlannedCluster(PlannedCluster.hosts([2, 2, 2]))
        cluster.add(on: [0, 2, 4])
        for place in 4...5 {
            (cluster.nodes[place].isAlive, cluster.nodes[place].health.losesVoters) = (false, true)
        }
        try #require(cluster.settle() == true)
        #expect(cluster.copies == 0)
        try cluster.join("host=new")
        try #require(cluster.settle() == true)
        #expect(cluster.voters[0].map(\.id.rawValue) == [1, 3, 7])
    }

    @Test func `founders keep all voters until they know each other's hosts`() throws {
        var cluster = try PlannedCluster(["host=a", "", "", "", "", ""])
        cluster.found(1)
        cluster.tablets[0].id = .directory
        var history = MoveHistory()
        let placement = Placement(nodes: cluster.nodes, tablets: cluster.tablets)
        #expect(placement.steps(&history, now: .zero + .seconds(10)).isEmpty)
        #expect(placement.steps(&history, now: .zero + .seconds(12)).count == 1)
    }

    @Test func `the loss of a node is the loss of its host`() throws {
        let localities = ["dc=1,host=a", "dc=1,host=a", "dc=2,host=a", "dc=2"]
        let topology = Topology(
            try PlannedCluster(localities).nodes.map {
                Topology.Node(id: $0.id, name: "n\($0.id)", locality: $0.locality)
            })
        #expect(
            topology.domains(at: .node).map(\.description) == ["host 1/a", "node n3", "node n4"])
        func worst(_ voters: UInt32...) -> LossVerdict? {
            Survival(voters: voters.map { NodeID($0) }, in: topology).worstLoss(at: .node)?.verdict
        }
        #expect(worst(1, 2, 3) == .byOperator && worst(1, 3, 4) == .byItself)
    }
}
