import TenonCore
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonDispatch

/// The paths of a client to the nodes. All times are virtual milliseconds.
@Suite(.needs(.optimisedEngine)) struct ReachTests {
    private static let seeds: Range<UInt64> = 0..<6

    private func balanced(seed: UInt64 = 1) -> ModelNetwork {
        let network = ModelNetwork(endpoints: ["balancer"], seed: seed)
        network.hosts = ["balancer": [1, 2, 3]]
        return network
    }

    @Test(arguments: seeds) func `all silent endpoints together cost one short wait`(seed: UInt64) {
        let network = ModelNetwork(endpoints: (1...9).map { "10.0.0.\($0)" }, seed: seed)
        #expect(network.put() <= 320)
    }

    @Test(arguments: seeds) func `a silent node fails its own calls soon, and delays no others`(
        seed: UInt64
    ) {
        let network = ModelNetwork(seed: seed)
        (network.hosts["10.0.0.3"], network.dead) = (nil, [3])
        #expect(network.put() <= 320)
        for _ in 0..<5 {
            let start = network.now
            #expect(network.ask(node: 3) == .max)
            #expect(network.now.since(start) <= .milliseconds(1_100))
            #expect(network.put() == 1)
        }
    }

    @Test(arguments: seeds, [false, true])
    func `behind a load balancer, a client reaches each leader and each node`(
        seed: UInt64, refuses: Bool
    ) {
        let network = balanced(seed: seed)
        network.refuses = refuses
        for leader: UInt32 in [1, 3, 2] {
            network.directory = Stage.directory(leaders: [leader, leader])
            #expect(network.put() <= 400)
            #expect(network.put() == 1)
        }
        #expect(network.writes.count == 6)
        // The balancer gives the new connections to other nodes.
        network.forgetConnections()
        #expect(network.put() <= 2_000)
        network.pass(.seconds(30))
        for node: UInt32 in 1...3 { #expect(network.ask(node: node) <= 400) }
        #expect(network.dispatch.links.count <= 7)
    }

    @Test func `the complaint about a tunnel names the silent node, not the entry`() throws {
        var direct = try Stage().dispatch.links[0]
        direct.assign(to: NodeID(1))
        _ = direct.openIfNeeded(asDetour: true, at: .zero)
        let tunnel = Link(tunnelTo: NodeID(1), through: try Stage().dispatch.links[1].endpoint)
        #expect([direct, tunnel].complaint(about: 1) == "10.0.0.1:1 does not answer")
    }

    @Test func `a node of an earlier release is asked for no tunnel`() {
        let network = balanced()
        network.offersTunnels = false
        #expect(network.put() == .max)
        #expect(!network.dispatch.links.contains { $0.isTunnel })
    }

    @Test func `a forwarded port works although it is the listed address of another node`() {
        let network = ModelNetwork(endpoints: ["10.0.0.1"])
        network.hosts = ["10.0.0.1": [2]]
        #expect(network.put() <= 20)
    }

    @Test(arguments: seeds, [false, true])
    func `a client that is cut off from the leader takes a tunnel, and later returns`(
        seed: UInt64, refuses: Bool
    ) {
        let network = ModelNetwork(seed: seed)
        #expect(network.put() <= 20)
        (network.hosts["10.0.0.1"], network.refuses) = (nil, refuses)
        network.forgetConnections(to: 1)
        #expect(network.put() <= 600)
        network.pass(.seconds(10))
        #expect(network.put() == 1)
        network.hosts["10.0.0.1"] = [1]
        network.pass(.seconds(7))
        #expect(network.put() == 1)
        #expect(network.writes.map(\.isTunnelled) == [false, true, true, false])
        #expect(network.tunnels == 0)
    }

    @Test func `a node is reached at its second address`() {
        let network = ModelNetwork()
        network.offersTunnels = false
        network.directory.nodes[0].otherAddresses = ["10.1.0.1:1"]
        network.hosts["10.1.0.1"] = [1]
        #expect(network.put() <= 20)
        network.hosts["10.0.0.1"] = nil
        network.forgetConnections(to: 1)
        #expect(network.put() <= 600)
    }

    @Test(arguments: seeds, [false, true])
    func `a client connects again soon after a firewall has forgotten it`(
        seed: UInt64, tunnels: Bool
    ) {
        let network = ModelNetwork(seed: seed)
        network.offersTunnels = tunnels
        #expect(network.put() <= 20)
        network.forgetConnections()
        #expect(network.put() <= 1_600)
    }

    @Test(arguments: seeds, [false, true])
    func `a far client reaches all nodes, and repeats nothing`(seed: UInt64, isBalanced: Bool) {
        let network = isBalanced ? balanced(seed: seed) : ModelNetwork(seed: seed)
        network.roundTrip = .milliseconds(300)
        #expect(network.put() <= 3_500)
        for node: UInt32 in 1...3 { #expect(network.ask(node: node) <= 2_000) }
        // A queue on the line doubles the delay.
        network.roundTrip = .milliseconds(600)
        for _ in 0..<20 { #expect(network.put() == 600) }
        #expect(network.writes.count == 21)
    }

    // MARK: Slow lines

    enum Sign: CaseIterable { case none, kernel, receipt, answer }

    @Test(arguments: Sign.allCases) func `a long transfer is no silence while it moves`(sign: Sign)
        throws
    {
        var stage = try Stage()
        try stage.settle()
        let value = Bytes([UInt8](repeating: 1, count: 100_000))
        let id = stage.submit(
            .write(.put(key: "a", value: value, condition: .none)), .tablet(TabletID(2)), 60)
        if sign == .answer { stage.feed(0) { $0.uint32(1 << 20) } }
        for step in 0..<140 {
            stage.pass(.milliseconds(50))
            // The line stalls for a second after a lost packet.
            guard !(40..<60).contains(step) else { continue }
            switch sign {
            case .none: stage.dispatch.socketHolds(90_000, on: 0, at: stage.now)
            case .kernel: stage.dispatch.socketHolds(90_000 - 500 * step, on: 0, at: stage.now)
            case .answer: stage.feed(0) { $0.raw([UInt8](repeating: 0, count: 4_000)) }
            case .receipt:
                stage.feed(0) {
                    $0.frame(.answer, id: Frame.receiptID) { Answer.done.encode(to: &$0) }
                }
            }
        }
        #expect((stage.sent.count { $0.id == id } == 1) == (sign != .none))
        #expect(stage.closed.isEmpty == (sign != .none))
        stage.pass(.milliseconds(2_200))
        #expect(!stage.dispatch.links[0].isAnswering)
    }

    @Test func `a connection that still carries a request gets no copy, until it has refused`()
        throws
    {
        var stage = try Stage()
        try stage.settle()
        let id = stage.put("a")
        let first = try #require(stage.sent.first)
        stage.pass(.milliseconds(500))
        try stage.answer((0, Dispatch.pingID, first.request), .directory(Stage.directory()))
        let scout = try #require(stage.sent.first { $0.id == id && $0.link != 0 })
        try stage.answer(scout, .refusal(Refusal(.notLeader, "", leader: NodeID(1))))
        #expect(stage.sent.count { $0.id == id } == 1)
        try stage.answer(first, .refusal(Refusal(.overloaded, "")))
        stage.pass(.milliseconds(100))
        #expect(stage.sent.filter { $0.id == id }.map(\.request.body) == [first.request.body])
    }
}
