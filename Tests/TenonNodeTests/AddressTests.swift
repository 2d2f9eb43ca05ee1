import TenonCore
import TenonDataDirectory
import TenonNodeLoop
import TenonRecovery
import TenonSimulator
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonNodeSettings
@testable import TenonNode
@testable import TenonPeers
@testable import TenonReplica

/// An address is not an identity (Rules I1, I2).
@Suite(.needs(.optimisedEngine)) struct AddressTests {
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

    @Test func `all nodes learn and forget the further addresses of a node`() throws {
        for others in [["10.1.0.4:7501", "[fd00::4]:7501"], []] {
            cluster.crash(4)
            cluster.host(4).adjust = { $0.otherAddresses = others }
            try start([4])
            cluster.run(for: .seconds(5))
            cluster.crash(1)
            try start([1])
            for node in 1...3 {
                let book = try #require(cluster.host(node).node).cluster.addresses
                #expect(book.address(of: NodeID(4)) == "10.0.0.4:7501")
                #expect(book.otherAddresses(of: NodeID(4)) == others)
            }
        }
    }

    @Test func `further addresses leave the nodes of a copy as released clients read them`() throws
    {
        var directory = try #require(cluster.host(1).node).describe()
        var (records, copy) = (ByteWriter(), ByteWriter())
        for node in directory.nodes { node.encode(to: &records) }
        directory.nodes[0].otherAddresses = ["10.1.0.1:7501"]
        directory.encode(to: &copy)
        let (released, bytes, headBytes) = (records.take(), copy.take(), 44)
        #expect(bytes.dropFirst(headBytes).starts(with: released))
        var reader = ByteReader(Bytes(bytes))
        #expect(try Directory(from: &reader).nodes == directory.nodes)
    }

    /// Moves nodes, and restarts the others with the same list.
    private func moveAndTell(_ nodes: [Int]) throws {
        move(nodes)
        for other in 1...4 where !nodes.contains(other) {
            cluster.crash(other)
            cluster.host(other).adjust = cluster.host(nodes[0]).adjust
        }
        try start([1, 2, 3, 4])
    }

    @Test(arguments: [[1], [4], [1, 2, 3, 4]])
    func `nodes return at new addresses`(nodes: [Int]) throws {
        try moveAndTell(nodes)
        #expect(isRecorded(nodes))
        #expect(cluster.text(of: "a") == "1" && cluster.put("b", "2") != nil)
        #expect(cluster.isUp(from: 2, to: nodes[0]) && cluster.isUp(from: nodes[0], to: 2))
    }

    @Test func `an outdated list does not hide the addresses in the directory`() throws {
        try moveAndTell([1])
        try #require(isRecorded([1]))
        cluster.run(for: .seconds(2))
        cluster.crash(2)
        cluster.host(2).adjust = nil
        try start([2])
        #expect(cluster.run(within: .seconds(10)) { cluster.isUp(from: 2, to: 1) })
    }

    @Test func `a folder at an address that only its own list names forms no majority`() throws {
        cluster.crash(1)
        cluster.crash(4)
        move([2])
        try start([2])
        #expect(cluster.put("b", "2") == nil)
        #expect(cluster.host(3).node?.cluster.addresses.address(of: NodeID(2)) == "10.0.0.2:7501")
    }

    @Test func `a list with a name that the folder does not know is refused`() {
        cluster.crash(1)
        let list = ClusterMember.ranked((1...5).map { ("n\($0)", "10.0.0.\($0):7501") })
        cluster.host(1).adjust = { $0.members = list }
        #expect(!cluster.start(1))
        #expect(cluster.host(1).endReason?.contains("another --cluster list") == true)
    }

    @Test func `an accepted list stays valid when a listed member has left`() throws {
        try moveAndTell([1])
        try #require(isRecorded([1]))
        try #require(cluster.direct(.remove(node: "n4", replacement: nil)) == nil)
        try #require(cluster.directoryComes { $0.nodes.count == 3 })
        cluster.run(for: .seconds(3))
        cluster.crash(1)
        #expect(cluster.start(1))
    }

    @Test(arguments: [false, true])
    func `a founder takes a changed list although its directory is damaged`(isListKnown: Bool)
        throws
    {
        if isListKnown {
            try moveAndTell([1])
            try #require(isRecorded([1]))
        }
        for node in 1...3 {
            cluster.crash(node)
            cluster.host(node).disk.flipBit(0, at: 20, of: SimulatedHost.directory + "/directory")
        }
        try moveAndTell([1])
        #expect(isRecorded([1]))
        #expect(cluster.text(of: "a") == "1" && cluster.put("b", "2") != nil)
    }

    @Test func `a wiped folder that has started as a founder does not join`() throws {
        cluster.crash(3)
        let disk = SimulatedDisk(seed: 1)
        cluster.host(3).disk = disk
        try start([3])
        cluster.run(for: .seconds(5))
        cluster.reuse(3, keepingName: true)
        cluster.host(3).disk = disk
        try #require(cluster.direct(.access(.inviteSuccessor(node: "n3"))) == nil)
        #expect(cluster.join(3)?.contains("prepared for a founder") == true)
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
        #expect(node.heard(hello, now: cluster.now) != nil)
        cluster.run(for: .seconds(1))
        #expect(node.cluster.addresses.address(of: NodeID(2)) == "10.0.0.2:7501")
        #expect(node.cluster.addresses.confirmedAddress(of: NodeID(2)) == nil)
    }

    @Test func `a new disk joins under the old name and address, but only if invited`() throws {
        let invitation = DirectoryOrder.access(.inviteSuccessor(node: "n3"))
        #expect(cluster.direct(invitation)?.contains("running node") == true)
        cluster.crash(3)
        cluster.run(for: .seconds(2))
        cluster.reuse(3, keepingName: true)
        #expect(cluster.direct(.access(.invite(node: "n3")))?.contains("--replace") == true)
        #expect(cluster.join(3)?.contains("--replace") == true)
        try #require(cluster.direct(invitation) == nil && cluster.join(3) == nil)
        #expect(cluster.direct(.undrain(node: "replaced-3"))?.contains("successor") == true)
        #expect(cluster.directoryComes { $0.node(NodeID(3)) == nil })
        let directory = try #require(cluster.directory)
        let new = try #require(directory.node(named: "n3"))
        #expect(new.id > NodeID(4) && new.address == "10.0.0.3:7501")
        #expect(directory.tablets.allSatisfy { $0.voters.count == 3 })
        #expect(cluster.text(of: "a") == "1")
    }
}
