import TenonCore
import TenonRecovery
import TenonSimulator
import TenonWire
import Testing

@testable import TenonNode

/// An address is not an identity (Rules I1, I2).
struct AddressTests {
    private let cluster: SimulatedCluster

    /// Starts three founders and a node that joins.
    init() throws {
        var options = ClusterOptions(seed: 3)
        options.spareCount = 1
        cluster = SimulatedCluster(options)
        try #require(cluster.form() && cluster.put("a", "1") != nil && cluster.join(4) == nil)
        cluster.run(for: .seconds(3))
    }

    /// Stops the nodes, and gives them new addresses. Only their own lists name these addresses.
    private func move(_ nodes: [Int]) {
        let list = ClusterMember.ranked(
            (1...4).map { ("n\($0)", "10.\(nodes.contains($0) ? 9 : 0).0.\($0):7501") })
        for node in nodes {
            if cluster.host(node).isRunning { cluster.crash(node) }
            cluster.host(node).address = list[node - 1].address
            cluster.host(node).adjust = { $0.members = list }
        }
    }

    private func start(_ nodes: [Int]) throws {
        for node in nodes { try #require(cluster.start(node)) }
    }

    private func isRecorded(_ nodes: [Int]) -> Bool {
        cluster.directoryComes { directory in
            nodes.allSatisfy { directory.node(named: "n\($0)")?.address == "10.9.0.\($0):7501" }
        }
    }

    @Test(arguments: [[1], [4], [1, 2, 3, 4]])
    func `nodes return at new addresses`(nodes: [Int]) throws {
        move(nodes)
        try start(nodes)
        #expect(isRecorded(nodes))
        #expect(cluster.text(of: "a") == "1" && cluster.put("b", "2") != nil)
        #expect(cluster.isUp(from: 2, to: nodes[0]) && cluster.isUp(from: nodes[0], to: 2))
    }

    @Test func `an outdated list does not hide the addresses in the directory`() throws {
        move([1])
        try start([1])
        try #require(isRecorded([1]))
        cluster.run(for: .seconds(2))
        for node in [3, 4] { cluster.crash(node) }
        move([2])
        try start([2])
        #expect(cluster.run(within: .seconds(10)) { cluster.isUp(from: 1, to: 2) })
    }

    @Test func `a recovered node serves at a new address`() throws {
        let node = try #require((1...3).first { cluster.host($0).node?.tablets.all.count == 2 })
        #expect(try cluster.recover(from: node).abandoned == [])
        move([node])
        let list = ClusterMember.ranked([("n\(node)", "10.9.0.\(node):7501")])
        cluster.host(node).adjust = { $0.members = list }
        try start([node])
        #expect(isRecorded([node]))
        #expect(cluster.text(of: "a") == "1")
    }

    @Test func `a list without the other founders is refused`() {
        cluster.crash(1)
        cluster.host(1).adjust = { $0.members.removeLast(2) }
        #expect(!cluster.start(1))
    }

    @Test func `two wiped nodes form no cluster at the new addresses`() throws {
        move([1, 2, 3, 4])
        for node in [1, 2] { cluster.host(node).disk = SimulatedDisk(seed: UInt64(node)) }
        try start([1, 2, 3, 4])
        #expect(cluster.put("b", "2") == nil)
        #expect([1, 2].allSatisfy { cluster.host($0).node?.isFormed != true })
    }

    @Test(arguments: [false, true])
    func `a copy at another address does not draw a node away`(isOriginalRunning: Bool) throws {
        let node = try #require(cluster.host(1).node)
        var hello = try #require(cluster.host(2).node).hello(to: node.id, stream: .consensus)
        hello.address = "10.6.6.6:7501"
        hello.identity.boot = hello.identity.boot.next
        hello.identity.nonce &+= 1
        if !isOriginalRunning {
            hello.identity.logPosition = 0
            cluster.crash(2)
            cluster.run(for: .milliseconds(100))
        }
        #expect((node.heard(hello, now: cluster.now) == nil) == isOriginalRunning)
        cluster.run(for: .seconds(1))
        #expect(node.cluster.addresses.address(of: NodeID(2)) == "10.0.0.2:7501")
        #expect(node.cluster.addresses.confirmedAddress(of: NodeID(2)) == nil)
    }

    @Test func `a hello names no address before the upgrade is finished`() throws {
        let node = try #require(cluster.host(1).node)
        node.identity.logicVersion = .first
        let hello = node.hello(to: NodeID(9), stream: .consensus)
        #expect(hello.address.isEmpty && hello.unlistedIn == .zero)
    }

    @Test func `a new disk joins under the old name and address, but only if invited`() throws {
        let invitation = DirectoryOrder.access(.invite(node: "n3"))
        #expect(cluster.direct(invitation)?.contains("running node") == true)
        cluster.crash(3)
        cluster.run(for: .seconds(2))
        cluster.reuse(3, keepingName: true)
        #expect(cluster.join(3)?.contains("--replace") == true)
        try #require(cluster.direct(invitation) == nil && cluster.join(3) == nil)
        #expect(cluster.directoryComes { $0.node(NodeID(3)) == nil })
        let directory = try #require(cluster.directory)
        let new = try #require(directory.node(named: "n3"))
        #expect(new.id > NodeID(4) && new.address == "10.0.0.3:7501")
        #expect(directory.tablets.allSatisfy { $0.voters.count == 3 })
        #expect(cluster.text(of: "a") == "1")
    }
}
