import TenonCore
import TenonPlacement
import TenonWire
import Testing

@testable import TenonDirectory

extension ModelCluster {
    fileprivate mutating func create(
        _ names: String..., bytes: Int = 0, with settings: KeyspaceSettings = KeyspaceSettings()
    ) throws {
        for name in names {
            #expect(try give(.createKeyspace(name: name, settings)) == nil)
            sizes[try #require(directory.keyspace(named: name)).id] = bytes
        }
        try settle()
    }

    /// Leaves each disk this much space above twice its reserve.
    fileprivate mutating func leave(space: Int) throws {
        for node in directory.nodes {
            let capacity = used(node.id) + 2 * Self.reserve + space
            hosts[node.id]?.capacity = capacity
        }
        try settle()
    }

    fileprivate var causes: Set<MoveObstacle.Cause> { Set(directory.obstacles.map(\.cause)) }
}

/// Rules R6 and R7, one situation at a time.
@Suite struct PlacementOrderTests {
    private let plain = [String](repeating: "", count: 5)

    @Test func `a keyspace that is created during maintenance gets all its voters`() throws {
        var cluster = try ModelCluster(["a/1", "b/1", "c/1"])
        try cluster.give(.drain(node: "n3"))
        cluster.set(.down, 3)
        try cluster.create("ledger")
        #expect(cluster.voters(of: "ledger") == [1, 2, 3])
    }

    @Test func `a keyspace whose nodes cannot elect a leader is not created`() throws {
        var cluster = try ModelCluster(["a/1", "a/2", "a/3", "b/1", "b/2", "b/3"])
        cluster.set(.down, 4, 5)
        var settings = KeyspaceSettings()
        settings.options.onlyIn = ["b"]
        #expect(try cluster.give(.createKeyspace(name: "far", settings))?.reason == .unavailable)
    }

    @Test func `first members that fall silent are replaced under a new tablet number`() throws {
        var cluster = try ModelCluster(["a/1", "a/2", "c/1", "b/1", "b/2"])
        try cluster.settle()
        let home = KeyspaceSettings(homes: [.init(prefix: Bytes(), city: "b")])
        try cluster.give(.createKeyspace(name: "orders", home))
        let first = try #require(cluster.tablet(of: "orders"))
        cluster.set(.down, 4, 5)
        try cluster.settle()
        #expect(cluster.voters(of: "orders") == [1, 2, 3])
        #expect(cluster.tablet(of: "orders")?.id != first.id)
        #expect(cluster.state.leftovers.map(\.id) == [first.id])
        cluster.set(.well, 4, 5)
        try cluster.settle()
        #expect(cluster.state.leftovers.isEmpty)
    }

    @Test(arguments: [4 << 20, 64 << 30])
    func `a removal without space is refused, and if forced, stops and says why`(bytes: Int) throws
    {
        var cluster = try ModelCluster(Array(plain.prefix(4)))
        try cluster.create("a", "b", "c", "d", "e", "f", "g", "h", bytes: bytes)
        try cluster.leave(space: 2 * bytes)
        let order = DirectoryOrder.remove(node: "n4", replacement: nil)
        #expect(try cluster.give(order)?.message.contains("lack the space") == true)
        #expect(try cluster.give(.forced(order)) == nil)
        try cluster.settle()
        #expect(cluster.causes == [.noSpace])
        #expect(cluster.directory.repair.nodes.isEmpty)
        try cluster.leave(space: 100 * bytes)
        #expect(cluster.directory.node(named: "n4") == nil && cluster.causes.isEmpty)
    }

    @Test func `more replicas are refused if the disks lack the space`() throws {
        var cluster = try ModelCluster(plain)
        try cluster.create("large", bytes: 1 << 30)
        try cluster.leave(space: 1 << 29)
        let more = DirectoryOrder.alterKeyspace(name: "large", KeyspaceSettings(replicas: 5))
        #expect(try cluster.give(more)?.message.contains("lack the space") == true)
    }

    @Test func `a replacement in another city gets only the voters that it does not expose`() throws
    {
        var cluster = try ModelCluster(["a/1", "b/1", "c/1", "a/2", "b/2"])
        try cluster.create("k", "l", "m", with: KeyspaceSettings(replicas: 3, survive: .city))
        cluster.changes = []
        #expect(try cluster.give(.remove(node: "n1", replacement: "n5")) == nil)
        try cluster.settle()
        #expect(cluster.directory.node(named: "n1") == nil)
        let users = cluster.changes.filter { !$0.before.keyspace.isSystem }
        #expect(!users.isEmpty)
        #expect(users.allSatisfy { $0.voters.contains { [1, 4].contains($0.node.rawValue) } })
    }

    @Test func `the replacement of a dead node keeps the survival, too`() throws {
        var cluster = try ModelCluster(["a/1", "b/1", "c/1", "a/2", "c/2"])
        try cluster.give(.repair(.delay(.zero)))
        cluster.set(.down, 3)
        try cluster.settle()
        #expect(try cluster.give(.remove(node: "n3", replacement: "n4")) == nil)
        try cluster.settle()
        #expect(cluster.voters(of: "default").suffix(1) == [5])
        #expect(cluster.directory.node(named: "n3") == nil)
    }

    @Test func `a node that has only just fallen silent does not leave unjudged`() throws {
        var cluster = try ModelCluster(["a/1", "b/1", "c/1", "a/1"])
        try cluster.settle()
        cluster.set(.down, 3)
        let order = DirectoryOrder.remove(node: "n3", replacement: nil)
        #expect(try cluster.give(order)?.reason == .unavailable)
        try cluster.settle()
        #expect(try cluster.give(order) == nil)
    }

    @Test func `a tablet grows as far as the working nodes allow`() throws {
        var cluster = try ModelCluster(plain)
        try cluster.create("one", with: KeyspaceSettings(replicas: 1))
        let others = (1...5).filter { !cluster.voters(of: "one").contains($0) }
        cluster.set(.down, others[2], others[3])
        try cluster.give(.alterKeyspace(name: "one", KeyspaceSettings(replicas: 5)))
        try cluster.settle()
        #expect(cluster.voters(of: "one").count == 3 && cluster.causes.contains(.noNode))
    }

    @Test func `after a recovery, a new tablet waits for a survivor that may have its writes`()
        throws
    {
        var cluster = try ModelCluster(["a/1", "a/2", "c/1", "b/1", "b/2"])
        try cluster.settle()
        let home = KeyspaceSettings(homes: [.init(prefix: Bytes(), city: "b")])
        try cluster.give(.createKeyspace(name: "orders", home))
        let first = cluster.tablet(of: "orders")?.id
        cluster.set(.down, 4, 5)
        cluster.lost = [NodeID(4)]
        cluster.changeLeader()
        try cluster.settle(seconds: 40)
        #expect(cluster.tablet(of: "orders")?.id == first && cluster.causes.contains(.notStarted))
    }

    @Test func `a second city takes no majority by itself`() throws {
        var cluster = try ModelCluster(["a/1", "a/2", "a/3"])
        try cluster.create("k", "l", "m", "n", with: KeyspaceSettings(survive: .dc))
        for place in ["b/1", "b/2", "b/3"] { try cluster.join(at: place) }
        try cluster.settle()
        #expect(cluster.directory.tablets.count { $0.isOn(NodeID(4)) } > 0)
        for tablet in cluster.directory.tablets {
            #expect(tablet.voters.count { $0.node.rawValue <= 3 } * 2 > tablet.voters.count)
        }
    }

    @Test func `a lost node that another removal waits for leaves only by force`() throws {
        var cluster = try ModelCluster(["a/1", "b/1", "c/1", "c/1", "a/1"])
        try cluster.settle()
        let (holder, spare): (UInt32, UInt32) =
            cluster.voters(of: "default").contains(3) ? (3, 4) : (4, 3)
        #expect(try cluster.give(.remove(node: "n\(holder)", replacement: nil)) == nil)
        cluster.set(.down, spare)
        try cluster.settle()
        try #require(cluster.voters(of: "default").contains(holder))
        let order = DirectoryOrder.remove(node: "n\(spare)", replacement: nil)
        let message = try cluster.give(order)?.message ?? ""
        #expect(message.contains("no longer survive") && message.contains("--force"))
        #expect(message.contains("and n\(holder),") && message.contains("node undrain"))
        var undrained = cluster
        #expect(try undrained.give(.undrain(node: "n\(holder)")) == nil)
        #expect(try undrained.give(order) == nil)
        try cluster.join(at: "c/1")
        #expect(try cluster.give(order) == nil)
    }

    @Test func `a removal or a move that costs an unpromised survival needs force`() throws {
        var cluster = try ModelCluster(["a/1", "b/1", "c/1", "a/1"])
        try cluster.settle()
        let tablet = try #require(cluster.tablet(of: "default"))
        let idle = cluster.voters(of: "default").contains(1) ? "n4" : "n1"
        for order in [
            DirectoryOrder.moveReplica(tablet.id, from: "n3", to: idle),
            .remove(node: "n3", replacement: nil), .site(SiteOrder(.remove, "c")),
        ] {
            let message = try cluster.give(order)?.message ?? ""
            #expect(message.contains("no longer survive") && message.contains("--force"))
        }
        #expect(try cluster.give(.forced(.remove(node: "n3", replacement: nil))) == nil)
        try cluster.settle()
        #expect(cluster.voters(of: "default") == [1, 2, 4])
    }

    @Test func `a second drain is refused if both nodes together would stop a tablet`() throws {
        var cluster = try ModelCluster(Array(plain.prefix(3)))
        #expect(try cluster.give(.drain(node: "n1")) == nil)
        #expect(try cluster.give(.drain(node: "n2"))?.message.contains("undrain n1") == true)
        #expect(try cluster.give(.drain(node: "n1")) == nil)
        #expect(try cluster.give(.forced(.drain(node: "n2"))) == nil)
    }

    @Test func `the balance does not undo a manual move, even under a new leader`() throws {
        var cluster = try ModelCluster(Array(plain.prefix(4)))
        try cluster.create("a", "b", "c")
        for name in ["default", "a", "b", "c"] where !cluster.voters(of: name).contains(1) {
            let tablet = try #require(cluster.tablet(of: name))
            try cluster.give(.moveReplica(tablet.id, from: "n4", to: "n1"))
            cluster.changeLeader()
            try cluster.settle()
            #expect(cluster.voters(of: name) == [1, 2, 3])
        }
        #expect(!cluster.state.manualMoves.isEmpty)
    }

    @Test func `a copy that does not arrive gets another leader, and then another target`() throws {
        var cluster = try ModelCluster(plain)
        cluster.cuts = [[NodeID(1), NodeID(4)], [NodeID(2), NodeID(4)], [NodeID(3), NodeID(4)]]
        #expect(try cluster.give(.remove(node: "n3", replacement: "n4")) == nil)
        var (causes, leaders) = (Set<MoveObstacle.Cause>(), Set<NodeID?>())
        try cluster.settle {
            causes.formUnion($0.causes)
            if $0.voters(of: "default").contains(3) { leaders.insert($0.leaders[TabletID(2)]) }
        }
        #expect(causes == [.noProgress] && leaders.count > 1)
        #expect(cluster.voters(of: "default") == [1, 2, 5])
    }

    @Test func `a merge onto nodes with fewer working voters is refused`() throws {
        var cluster = try ModelCluster(Array(plain.prefix(4)))
        let source = TabletDescriptor(
            id: TabletID(9), keyspace: .default, generation: .first, lower: Bytes("m"), upper: nil,
            voters: [1, 2, 4].map { Member(replica: ReplicaID(UInt64($0)), node: NodeID($0)) })
        let receiver = try #require(cluster.tablet(of: "default"))
        func review() -> OrderReview {
            OrderReview(cluster.directory, PlacementFacts(), isAlive: cluster.answers)
        }
        try review().requireMerge(of: source, into: receiver)
        try cluster.give(.drain(node: "n3"))
        #expect(throws: Refusal.self) { try review().requireMerge(of: source, into: receiver) }
    }

    @Test func `after a recovery, a single copy gets a second one`() throws {
        var cluster = try ModelCluster(["", ""], founders: 1)
        try cluster.settle()
        #expect(cluster.voters(of: "default") == [1])
        cluster.lost = [NodeID(7)]
        try cluster.settle()
        #expect(cluster.voters(of: "default") == [1, 2])
    }

    @Test func `two spellings of a place are one place`() throws {
        var cluster = try ModelCluster(["Shanghai/SH1", "shanghai/sh1", "beijing/bj1"])
        let order = DirectoryOrder.createKeyspace(
            name: "accounts", KeyspaceSettings(replicas: 3, survive: .city))
        #expect(try cluster.give(order)?.message.contains("two spellings") == true)
        try cluster.settle()
        #expect(cluster.directory.nodes[1].locality == "city=Shanghai,dc=SH1")
        #expect(try cluster.give(order)?.message.contains("no placement survives") == true)
    }
}
