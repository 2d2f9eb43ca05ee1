import TenonCore
import TenonTestTraits
import Testing

@testable import TenonPlacement

/// By default, load splits a tablet only if that buys processor time (Rule D1).
struct LoadGainTests {
    /// Returns a cluster whose clients send more than any number of its nodes can serve.
    private func flooded(nodes: UInt32, followerPercent: Int) -> LoadModel {
        var model = LoadModel(nodeCount: nodes)
        (model.isAutomatic, model.followerPercent) = (true, followerPercent)
        (model.rate, model.capacity) = (1_000_000, 20_000)
        return model
    }

    private func splits(_ start: LoadModel, within seconds: Int = 15) -> Bool {
        var model = start
        model.run(seconds: seconds)
        return model.placement.tablets.count > 1
    }

    @Test(.needs(.optimisedEngine))
    func `nine nodes come to serve twice the puts of three, and then stay`() {
        var model = flooded(nodes: 9, followerPercent: 70)
        model.batchCount = 16
        model.run(seconds: 45)
        let (served, steps, tablets) = (model.served, model.steps, model.placement.tablets.count)
        #expect(served >= 5 * model.capacity / 2 && tablets <= 18)
        model.run(seconds: 10)
        #expect(model.steps == steps)
    }

    /// Returns a cluster in which two nodes follow all six busy tablets. Ten idle tablets give each
    /// other node as many replicas.
    private func withCrowdedFollowers(capacity: Int) -> LoadModel {
        var model = flooded(nodes: 8, followerPercent: 70)
        (model.rate, model.capacity) = (60_000, capacity)
        model.addTablets(at: (1...5).map { $0 * 65_536 / 6 } + (65_536..<65_546))
        for place in 0..<16 {
            let nodes = place < 6 ? [place + 3, 1, 2] : (0..<3).map { (place * 3 + $0) % 6 + 3 }
            model.placement.tablets[place].voters = nodes.enumerated().map {
                Member(replica: ReplicaID(UInt64($0) + 1), node: NodeID(UInt32($1)))
            }
            model.placement.tablets[place].leader = NodeID(UInt32(nodes[0]))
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
            }
        }
    #endif
}
