import TenonCore
import TenonPlacement
import TenonTestTraits
import Testing

/// The planner's steps for load, in a ``LoadModel``.
@Suite(.needs(.optimisedEngine)) struct LoadBalanceTests {
    private func isEven(_ loads: some Collection<Int>) -> Bool {
        (loads.max() ?? 0) * 2 <= (loads.min() ?? 0) * 3
    }

    @Test(arguments: [3, 5, 9] as [UInt32])
    func `a skewed range spreads within 30 s, and then stays`(nodeCount: UInt32) {
        var model = LoadModel(nodeCount: nodeCount, seed: UInt64(nodeCount))
        model.key = { $0 * $0 / 65_536 }
        model.run(seconds: 30)
        let (loads, steps, tablets) = (model.loads, model.steps, model.placement.tablets.count)
        #expect(isEven(loads) && tablets <= 2 * nodeCount)
        model.run(seconds: 20)
        #expect(model.steps - steps == 0)
    }

    @Test func `a light load and a short burst change nothing`() {
        var model = LoadModel(nodeCount: 3)
        for (rate, seconds) in [(2_000, 10), (50_000, 4), (0, 5), (50_000, 4), (0, 5)] {
            model.rate = rate
            model.run(seconds: seconds)
        }
        #expect(model.steps == 0)
    }

    @Test func `a single hot key neither splits nor wanders`() {
        var model = LoadModel(nodeCount: 3)
        model.key = { _ in 7 }
        model.run(seconds: 15)
        #expect(model.steps == 0)
    }

    /// A key with half of the load needs a node of its own, so the counts of leaders are uneven.
    @Test func `the balance of counts undoes nothing, even after a pause or an election`() {
        var model = LoadModel(nodeCount: 3)
        model.key = { max($0, 32_768) }
        model.addTablets(at: (1...8).map { 28_800 + 4_000 * $0 })
        model.run(seconds: 25)
        let (loads, steps) = (model.loads, model.steps)
        #expect(loads.max() == 32_800)
        model.changeDirectoryLeader()
        for rate in [20_000, 0, 20_000] {
            model.rate = rate
            model.run(seconds: 7)
        }
        #expect(model.steps - steps == 0)
        model.rate = 0
        model.run(seconds: LoadBook.afterglow.wholeMilliseconds / 1_000 + 2)
        #expect(model.steps - steps > 0)
    }

    @Test(arguments: [2_000, 20_000])
    func `the directory moves for counts only while the cluster is not busy`(rate: Int) {
        var placement = LoadModel(nodeCount: 3).placement
        let hot = placement.tablets[0]
        let directory = Placement.Tablet(
            id: .directory, replicas: 3, voters: hot.voters, nextReplica: hot.nextReplica,
            leader: hot.leader)
        placement.tablets.insert(directory, at: 0)
        var history = MoveHistory()
        let report = LoadReport(tablets: [.init(id: hot.id, generation: .first, rate: rate)])
        history.load.take(report, from: hot.leader, threshold: 2_500, now: .zero)
        let steps = placement.steps(&history, now: .zero)
        #expect(steps == (rate < 2_500 ? [.transfer(.directory, to: NodeID(2))] : []))
    }

    @Test func `a load that always strikes two tablets of one node is not chased forever`() {
        var model = LoadModel(nodeCount: 3)
        model.addTablets(at: [1, 2, 3])
        for _ in 0..<29 {
            let leaders = model.placement.tablets.map(\.leader)
            let crowded = leaders.first { node in leaders.count { $0 == node } > 1 }
            let keys = leaders.indices.filter { leaders[$0] == crowded }
            model.key = { keys[$0 / 32_768] }
            model.run(seconds: 10)
        }
        let bound = 4 * (LoadSteps.movesPerTabletMax + MoveHistory.movesPerTabletMax)
        #expect((5...bound).contains(model.transfers))
    }

    @Test func `a node that never takes over does not stop the others`() {
        var model = LoadModel(nodeCount: 3)
        model.refusing = NodeID(2)
        model.run(seconds: 40)
        let (loads, tablets) = (model.loads, model.placement.tablets.count)
        #expect(isEven([loads[0], loads[2]]) && tablets <= 6, "\(loads)")
    }

    /// Whether load spreads within the home, while each city keeps a voter of each tablet.
    private func keepsPolicy() throws -> Bool {
        let nodes = try (1...9).map { (number: UInt32) in
            Placement.Node(
                id: NodeID(number),
                locality: try Locality(parsing: "city=c\((number - 1) / 3),dc=d\(number)"))
        }
        var model = LoadModel(
            nodes: nodes, voters: [1, 4, 7], policy: Placement.Policy(survive: .city, home: "c0"))
        for _ in 0..<30 {
            model.run(seconds: 1)
            for tablet in model.placement.tablets {
                let cities = Set(tablet.voters.map { ($0.node.rawValue - 1) / 3 })
                if cities.count < 3 { return false }
            }
        }
        return isEven(model.loads[..<3]) && model.loads[3...].allSatisfy { $0 == 0 }
    }

    @Test func `load moves only within the policy`() throws { #expect(try keepsPolicy()) }

    #if PLANTED_FAULTS
        @Test func `a move against the policy is found`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .loadIgnoresPolicy
                let isKept = try LoadBalanceTests().keepsPolicy()
                precondition(!isKept, "the planted fault is not found")
            }
        }
    #endif
}
