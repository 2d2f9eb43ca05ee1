import TenonCore
import TenonTestTraits
import Testing

@testable import TenonPlacement

/// By default, load splits a tablet only if that buys processor time (Rule D1).
struct LoadGainTests {
    /// Returns a cluster whose clients send more than any number of its nodes can serve.
    private func flooded(nodes: UInt32, followerPercent: Int, seed: UInt64 = 1) -> LoadModel {
        var model = LoadModel(nodeCount: nodes, seed: seed)
        (model.isAutomatic, model.followerPercent) = (true, followerPercent)
        (model.rate, model.capacity) = (1_000_000, 20_000)
        return model
    }

    private func splits(_ start: LoadModel, within seconds: Int = 15) -> Bool {
        var model = start
        model.run(seconds: seconds)
        return model.placement.tablets.count > 1
    }

    /// Returns the nodes of all voters, with repetitions.
    private func voters(_ model: LoadModel) -> [NodeID] {
        model.placement.tablets.flatMap(\.voters).map(\.node).sorted()
    }

    @Test(
        .needs(.optimisedEngine), arguments: [6, 9, 12] as [UInt32], 1...3 as ClosedRange<UInt64>)
    func `puts get one tablet for each three nodes, and then stay`(nodes: UInt32, seed: UInt64) {
        var model = flooded(nodes: nodes, followerPercent: 65, seed: seed)
        model.batchCount = 16
        model.run(seconds: 35)
        let steps = model.steps
        #expect(voters(model) == model.placement.nodes.map(\.id))
        #expect(model.served * 3 >= model.capacity * Int(nodes) * 5 / 6)
        model.run(seconds: 25)
        #expect(model.steps == steps)
    }

    @Test(.needs(.optimisedEngine), arguments: [(4, 65), (5, 65), (8, 65), (9, 20), (9, 0)])
    func `cheap followers and further nodes still get leaders`(nodes: Int, followerPercent: Int) {
        var model = flooded(nodes: UInt32(nodes), followerPercent: followerPercent)
        model.run(seconds: 60)
        #expect(model.loads.allSatisfy { $0 > 0 }, "\(model.loads)")
    }

    @Test(.needs(.optimisedEngine))
    func `the voters of a part stay in different cities`() throws {
        let nodes = try (0..<9).map { (place: UInt32) in
            Placement.Node(
                id: NodeID(place + 1), locality: try Locality(parsing: "city=c\(place % 3)"))
        }
        var model = LoadModel(nodes: nodes)
        (model.isAutomatic, model.followerPercent) = (true, 65)
        (model.rate, model.capacity) = (1_000_000, 20_000)
        model.run(seconds: 35)
        #expect(voters(model) == nodes.map(\.id))
        for tablet in model.placement.tablets {
            #expect(Set(tablet.voters.map { $0.node.rawValue % 3 }).count == 3)
        }
    }

    @Test(.needs(.optimisedEngine))
    func `five voters spread as sets of five, and leave a lost node out`() {
        let nodes = (1...11).map { Placement.Node(id: NodeID($0), isAlive: $0 != 7) }
        var model = LoadModel(nodes: nodes, voters: [1, 2, 3, 4, 5])
        (model.isAutomatic, model.followerPercent) = (true, 65)
        (model.rate, model.capacity) = (1_000_000, 20_000)
        model.run(seconds: 35)
        #expect(voters(model) == nodes.map(\.id).filter { $0 != NodeID(7) })
    }

    /// Returns a cluster of six nodes. Two busy tablets have the first three, and idle ones the rest.
    private func withCommonNodes(capacity: Int) -> LoadModel {
        var model = flooded(nodes: 6, followerPercent: 65)
        (model.rate, model.capacity) = (20_000, capacity)
        model.addTablets(at: [32_768, 65_536, 65_537])
        for place in 2...3 { model.placeTablet(place, on: [4, 5, 6]) }
        return model
    }

    @Test(.needs(.optimisedEngine))
    func `tablets leave their common nodes only if one is full for ten seconds`() {
        func nodes(capacity: Int, seconds: Int) -> Int {
            var model = withCommonNodes(capacity: capacity)
            for place in 0...1 { model.placement.tablets[place].leader = NodeID(UInt32(place) + 1) }
            model.isSplittable = false
            model.run(seconds: seconds)
            return Set(model.placement.tablets.prefix(2).flatMap(\.voters).map(\.node)).count
        }
        #expect(nodes(capacity: 15_000, seconds: 20) == 6)
        #expect(nodes(capacity: 15_000, seconds: 9) == 3)
        #expect(nodes(capacity: 40_000, seconds: 20) == 3)
    }

    @Test(.needs(.optimisedEngine))
    func `a hot key keeps no other tablet from the free nodes`() {
        var model = flooded(nodes: 9, followerPercent: 65)
        model.key = { $0 < 36_000 ? 0 : $0 }
        model.addTablets(at: [1])
        model.placeTablet(1, on: [4, 5, 6])
        model.run(seconds: 30)
        #expect(model.placement.tablets.count > 2)
    }

    @Test(.needs(.optimisedEngine))
    func `a steady load that fills no node leaves its followers to the rebalancer`() {
        var model = flooded(nodes: 3, followerPercent: 65)
        (model.rate, model.capacity, model.isSplittable) = (20_000, 40_000, false)
        model.addTablets(at: (1...11).map { 65_536 - $0 * 256 })
        model.run(seconds: 10)
        model.placement.nodes += (4...9).map { Placement.Node(id: NodeID($0)) }
        model.run(seconds: 40)
        let counts = model.placement.nodes.map { node in voters(model).count { $0 == node.id } }
        // The rebalancer never moves the leader of a busy tablet.
        #expect(counts.dropFirst().allSatisfy { (3...5).contains($0) }, "\(counts)")
    }

    /// Returns a cluster in which two nodes follow all six busy tablets. Ten idle tablets give each
    /// other node as many replicas.
    private func withCrowdedFollowers(capacity: Int) -> LoadModel {
        var model = flooded(nodes: 8, followerPercent: 70)
        (model.rate, model.capacity) = (60_000, capacity)
        model.addTablets(at: (1...5).map { $0 * 65_536 / 6 } + (65_536..<65_546))
        for place in 0..<16 {
            let nodes = place < 6 ? [place + 3, 1, 2] : (0..<3).map { (place * 3 + $0) % 6 + 3 }
            model.placeTablet(place, on: nodes)
        }
        model.run(seconds: 20)
        return model
    }

    @Test(.needs(.optimisedEngine))
    func `followers leave only full nodes, and then stay`() {
        var model = withCrowdedFollowers(capacity: 28_000)
        #expect(model.served == model.rate)
        let busy = model.placement.tablets.prefix(6).map(\.voters)
        model.run(seconds: 10)
        #expect(model.placement.tablets.prefix(6).map(\.voters) == busy)
        #expect(withCrowdedFollowers(capacity: 90_000).copies == 0)
    }

    /// Whether three nodes split one of their tablets, of which the first has 44 % of the load.
    private func correctsUnevenTablets(followerPercent: Int) -> Bool {
        var model = flooded(nodes: 3, followerPercent: followerPercent)
        model.addTablets(at: [28_836, 47_186])
        for place in 1...2 { model.placement.tablets[place].leader = NodeID(UInt32(place) + 1) }
        model.run(seconds: 15)
        return model.placement.tablets.count > 3
    }

    @Test func `a small correction needs a receiver with time to spare`() {
        #expect(correctsUnevenTablets(followerPercent: 0))
        #expect(!correctsUnevenTablets(followerPercent: 70))
    }

    @Test func `three nodes split for gets, but not for puts`() {
        #expect(splits(flooded(nodes: 3, followerPercent: 0)))
        #expect(!splits(flooded(nodes: 3, followerPercent: 70)))
    }

    @Test func `a leader with time to spare keeps its tablet, and so does one in a burst`() {
        var model = flooded(nodes: 9, followerPercent: 0)
        #expect(!splits(model, within: 10))
        model.rate = model.capacity * 7 / 10
        #expect(!splits(model))
    }

    @Test func `transfers among random accounts stay in one tablet`() {
        var model = flooded(nodes: 9, followerPercent: 0)
        model.transferPercent = 100
        #expect(!splits(model))
    }

    @Test func `a few transfers or small batches outweigh a small gain`() {
        let plain = flooded(nodes: 4, followerPercent: 70)
        var (crossing, batched) = (plain, plain)
        (crossing.transferPercent, batched.batchCount) = (10, 2)
        #expect([plain, crossing, batched].map { splits($0) } == [true, false, false])
    }

    /// Whether a split pays after node 2, a follower, and the leader have had these shares.
    private func pays(
        _ right: LoadSplitRight, mebibytes: Int = 1, leader: Int, follower: Int = 0, seconds: Int
    ) -> Bool {
        let placement = LoadModel(nodeCount: 9).placement
        var tablet = placement.tablets[0]
        (tablet.loadSplits, tablet.bytes) = (right, mebibytes << 20)
        var book = ProcessorBook()
        for now in [Instant.zero, .zero + .seconds(seconds)] {
            book.take(leader, from: tablet.leader, now: now)
            book.take(follower, from: NodeID(2), now: now)
        }
        return LoadSplitGain(
            of: tablet, leader: tablet.leader, peers: placement.nodes.map(\.id), book
        )
        .pays(LoadReport.Cut(key: "m", percentBelow: 50))
    }

    @Test(arguments: [LoadSplitRight.first, .further])
    func `a split that no merge can undo waits for ten minutes`(right: LoadSplitRight) {
        #expect(pays(right, mebibytes: 1_000, leader: 90, seconds: 10))
        #expect(!pays(right, mebibytes: 2_000, leader: 90, seconds: 599))
        #expect(pays(right, mebibytes: 2_000, leader: 90, seconds: 600))
    }

    @Test func `further splits end when no voter is full`() {
        #expect(pays(.further, leader: 60, follower: 90, seconds: 0))
        #expect(!pays(.further, leader: 75, follower: 75, seconds: 60))
        #expect(!pays(.denied, leader: 100, seconds: 60))
    }

    #if PLANTED_FAULTS
        @Test func `a split without a gain is found`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .loadSplitsWithoutGain
                let tests = LoadGainTests()
                let isSplit = tests.splits(tests.flooded(nodes: 3, followerPercent: 70))
                precondition(isSplit, "the planted fault is not found")
                var nine = tests.flooded(nodes: 9, followerPercent: 65)
                nine.run(seconds: 35)
                precondition(nine.placement.tablets.count > 3, "no further split is found")
            }
        }
    #endif
}
