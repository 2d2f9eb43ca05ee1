import TenonCore
import TenonNodeLoop
import TenonNodeSettings
import TenonReplica
import TenonSimulator
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonControl
@testable import TenonDirectory
@testable import TenonNode

/// Simulated nodes replace lost copies by themselves (Rules R1 to R5).
@Suite(.needs(.optimisedEngine)) struct DeadNodeTests {
    /// A cluster whose default keyspace has three copies, and which repairs after two seconds.
    private struct Stage {
        let cluster: SimulatedCluster

        /// - Parameter places: for each node, the letter of its city and the digit of its datacenter.
        init(_ places: String = "a1 a1 a1 a1", survive: FailureLevel = .node) throws {
            let places = places.split(separator: " ")
            var options = ClusterOptions(seed: 1)
            options.nodeCount = places.count
            cluster = SimulatedCluster(options)
            for (host, dc) in zip(cluster.hosts, places) {
                host.adjust = { $0.locality = "city=\(dc.prefix(1)),dc=\(dc)" }
            }
            try check(cluster.form(), "the cluster forms")
            try order(.repair(.delay(.seconds(2))))
            try order(.alterKeyspace(name: "default", .init(replicas: 3, survive: survive)))
            cluster.run(for: .seconds(4))
            try check(voters().count == 3 && cluster.put("a", "1") != nil, "three copies serve")
        }

        func check(_ holds: Bool, _ promise: String) throws {
            guard holds else { throw BrokenPromise(promise: promise) }
        }

        func wait(_ promise: String, seconds: Int = 15, until holds: () -> Bool) throws {
            try check(
                cluster.run(within: .seconds(seconds), every: .milliseconds(50), until: holds),
                promise)
        }

        func order(_ order: DirectoryOrder) throws {
            try wait("the order succeeds") { cluster.direct(order) == nil }
        }

        func voters(of id: TabletID = TabletID(2)) -> [Int] {
            (cluster.directory?.tablets.first { $0.id == id }?.voters ?? [])
                .map { Int($0.node.rawValue) }.sorted()
        }

        func entry(_ node: Int) -> RepairRecord.Node? {
            cluster.directory?.repair.nodes.first { $0.id == NodeID(UInt32(node)) }
        }

        func replica(on node: Int) -> Tablet? { cluster.host(node).node?.tablets.peek(TabletID(2)) }

        func requireKept(_ node: Int, as phase: RepairRecord.Phase) throws {
            cluster.run(for: .seconds(6))
            try check(voters().contains(node), "the voter stays")
            try check(entry(node)?.phase == phase, "the record names the reason")
        }

        func awaitReplaced(_ node: Int) throws {
            try wait("the voter is replaced") { voters().count == 3 && !voters().contains(node) }
        }
    }

    @Test func `three of five nodes fail in turn, and return`() throws {
        let stage = try Stage("a1 a1 a1 a1 a1")
        let first = stage.voters()
        for node in first.prefix(2) {
            stage.cluster.crash(node)
            stage.cluster.run(for: .seconds(1))
            try stage.check(stage.entry(node) == nil, "the delay holds")
            try stage.awaitReplaced(node)
        }
        try stage.wait("the directory shrinks") { stage.entry(first[0])?.phase == .done }
        stage.cluster.crash(first[2])
        try stage.order(.repair(.delay(.seconds(3))))
        #expect(stage.cluster.text(of: "a") == "1" && stage.cluster.put("b", "2") != nil)
        for node in first { stage.cluster.start(node) }
        try stage.wait("the directory grows, and old copies go") {
            stage.voters(of: .directory).count == 5 && stage.cluster.directory?.repair.nodes == []
                && (1...5).filter { stage.replica(on: $0) != nil } == stage.voters()
        }
    }

    @Test func `a frozen leader of the directory is replaced`() throws {
        let stage = try Stage()
        let node = try #require(stage.cluster.leader(of: .directory))
        stage.cluster.pause(node)
        try stage.wait("the directory has three other voters") {
            let copy = stage.cluster.host(node % 4 + 1).node?.cluster.directory
            return copy?.repair.nodes.first?.phase == .done
                && copy?.tablets.allSatisfy { $0.voters.count == 3 } == true
        }
    }

    @Test func `no datacenter gets a majority`() throws {
        let stage = try Stage("a1 a2 a3 a3", survive: .dc)
        stage.cluster.crash(1)
        try stage.requireKept(1, as: .blocked)
    }

    @Test func `a lost city is copied only on request`() throws {
        let stage = try Stage("a1 b1 c1 d1", survive: .city)
        let node = stage.voters()[0]
        stage.cluster.crash(node)
        try stage.requireKept(node, as: .cityLost)
        try stage.order(.remove(node: "n\(node)", replacement: nil))
        try stage.awaitReplaced(node)
    }

    @Test func `the nodes of a returning city get the whole delay again`() throws {
        let stage = try Stage("a1 a1 b1 c1", survive: .city)
        try stage.order(.repair(.delay(.seconds(4))))
        let node = stage.voters()[0]
        for lost in [1, 2] { stage.cluster.crash(lost) }
        stage.cluster.run(for: .seconds(4))
        try stage.requireKept(node, as: .cityLost)
        stage.cluster.start(3 - node)
        stage.cluster.run(for: .seconds(3))
        #expect(stage.entry(node)?.phase == .waiting)
        try stage.awaitReplaced(node)
    }

    @Test func `a drain, the switch and a pause each hold a repair back`() throws {
        let stage = try Stage()
        let node = stage.voters()[0]
        try stage.order(.drain(node: "n\(node)"))
        stage.cluster.crash(node)
        try stage.requireKept(node, as: .drained)
        try stage.order(.repair(.delay(.zero)))
        try stage.order(.undrain(node: "n\(node)"))
        try stage.requireKept(node, as: .off)
        try stage.order(.repair(.pause(.seconds(9))))
        try stage.order(.repair(.delay(.seconds(2))))
        try stage.requireKept(node, as: .paused)
        try stage.awaitReplaced(node)
        #expect(stage.cluster.direct(.repair(.pause(TimeSpan(nanoseconds: .max)))) != nil)
    }

    @Test func `replicas leave a full disk, and avoid it`() throws {
        let stage = try Stage()
        let node = stage.voters()[0]
        let disk = stage.cluster.host(node).disk
        disk.capacityBytes = disk.usedBytes + (4 << 20)
        try stage.awaitReplaced(node)
        for name in ["x", "y", "z"] { try stage.order(.createKeyspace(name: name, .init())) }
        for _ in 0..<20 {
            stage.cluster.run(for: .milliseconds(200))
            let tablets = try #require(stage.cluster.directory).tablets.dropFirst()
            #expect(!tablets.contains { $0.isOn(NodeID(UInt32(node))) })
        }
        let refusal = stage.cluster.direct(.remove(node: "n\(node % 4 + 1)", replacement: nil))
        #expect(refusal?.contains("full or down: n\(node)") == true)
    }

    @Test(arguments: [false, true])
    func `a repair goes on although the leader does not reach its target`(isBreaking: Bool) throws {
        let stage = try Stage("a1 a1 a1 a1 a1")
        let (cluster, voters) = (stage.cluster, stage.voters())
        let leader = try #require(cluster.leader())
        let dead = try #require(voters.first { $0 != leader })
        // Only a snapshot can bring the data, and no relay carries one.
        for number in 0..<400 {
            _ = cluster.put(Bytes("k\(number)"), Bytes(.init(repeating: 7, count: 9_000)))
        }
        for spare in 1...5 where !voters.contains(spare) {
            cluster.cut(from: leader, to: spare, isBreaking: isBreaking)
            cluster.cut(from: spare, to: leader, isBreaking: isBreaking)
        }
        cluster.crash(dead)
        try stage.wait("the move ends", seconds: 40) {
            stage.voters().count == 3 && !stage.voters().contains(dead)
        }
    }

    @Test func `a keyspace whose first members freeze serves on other nodes`() throws {
        let stage = try Stage("a1 a2 c1 b1 b2")
        let cluster = stage.cluster
        for node in [4, 5] { try stage.order(.forced(.drain(node: "n\(node)"))) }
        try stage.wait("another city leads") { cluster.leader(of: .directory) ?? 4 < 4 }
        for node in [4, 5] { try stage.order(.undrain(node: "n\(node)")) }
        for node in [4, 5] { cluster.pause(node) }
        try stage.order(.createKeyspace(name: "new", .init(homes: [.init(prefix: "", city: "b")])))
        func tablet() -> TabletDescriptor? {
            let directory = cluster.host(1).node?.cluster.directory
            return directory?.tablets.first { $0.keyspace == directory?.keyspace(named: "new")?.id }
        }
        try stage.wait("the first members are chosen") { tablet() != nil }
        let first = try #require(tablet())
        #expect(first.isOn(NodeID(4)) && first.isOn(NodeID(5)))
        try stage.wait("the move ends") { tablet()?.voters.count == 3 }
        for node in [4, 5] { cluster.resume(node) }
        try stage.wait("the first replicas go") {
            cluster.hosts.allSatisfy { $0.node?.tablets.peek(first.id) == nil }
        }
    }

    @Test func `a voter that missed the creation helps to replace the lost leader`() throws {
        let stage = try Stage("a1 b1 c1")
        let cluster = stage.cluster
        try stage.order(.drain(node: "n3"))
        cluster.run(for: .seconds(2))
        cluster.crash(3)
        try stage.order(.createKeyspace(name: "new", .init()))
        func tablet() -> TabletDescriptor? {
            let id = cluster.directory?.keyspace(named: "new")?.id
            return cluster.directory?.tablets.first { $0.keyspace == id }
        }
        try stage.wait("the keyspace has all voters") { tablet()?.voters.count == 3 }
        let id = try #require(tablet()).id
        cluster.run(for: .seconds(2))
        let lost = try #require(cluster.leader(of: id))
        cluster.crash(lost)
        cluster.start(3)
        try stage.wait("the others elect a leader") { cluster.leader(of: id) ?? lost != lost }
    }

    @Test func `a node in a crash loop leads again only after a minute`() throws {
        let stage = try Stage("a1 b1 c1")
        try stage.order(
            .alterKeyspace(name: "default", .init(homes: [.init(prefix: "", city: "a")])))
        for _ in 0..<3 {
            stage.cluster.run(for: .seconds(5))
            stage.cluster.crash(1)
            stage.cluster.run(for: .seconds(2))
            stage.cluster.start(1)
        }
        func leads() -> Bool { stage.cluster.leader() == 1 }
        let isEarly = stage.cluster.run(within: .seconds(50), every: .seconds(1), until: leads)
        try stage.check(!isEarly, "the node does not lead")
        #expect(stage.entry(1)?.troubles == .crashLoop)
        try stage.wait("the leader returns home", until: leads)
    }

    @Test func `a running node does not leave on the word of a deposed leader`() throws {
        let stage = try Stage()
        let leader = try #require(stage.cluster.leader(of: .directory))
        let node = try #require(stage.voters().first { $0 != leader })
        let id = NodeID(UInt32(node))
        // A copy of the controller gets records and reports that lack the node's voters.
        var controller = try #require(stage.cluster.host(leader).node).control.replica.controller
        var record = try #require(controller.state.directory.node(id))
        record.state = .leaving
        var writer = ByteWriter()
        record.encode(to: &writer)
        let value = StoredValue(bytes: Bytes(writer.take()), version: Timestamp(7))
        let state = try DirectoryState([(DirectoryKey.node(id).bytes, value)], at: Timestamp(7))
        controller.read(state, through: controller.stateIndex)
        controller.note(vacated: id, knowing: Timestamp(6))
        try stage.check(!controller.hasLeft(id), "the node stays")
        controller.note(vacated: id, knowing: Timestamp(7))
        #expect(controller.hasLeft(id))
    }

    @Test func `only its tablet's leader removes a replica with lost entries`() throws {
        let stage = try Stage("a1 a1 a1 a1 a1")
        let cluster = stage.cluster
        let node = stage.voters()[0]
        for value: Bytes in ["a lost entry", "2", "3"] { #expect(cluster.put("a", value) != nil) }
        cluster.run(for: .seconds(1))
        cluster.crash(node)
        #expect(cluster.host(node).disk.damageLog(at: Array("a lost entry".utf8)))
        try stage.awaitReplaced(node)
        try stage.order(.repair(.delay(.zero)))
        // The node reaches only the directory's leader, which has no replica of the tablet.
        let others = stage.voters()
        let spare = try #require((1...5).first { $0 != node && !others.contains($0) })
        for other in others {
            try stage.order(.forced(.drain(node: "n\(other)")))
            cluster.cut(from: node, to: other)
        }
        try stage.wait("the spare node leads") { cluster.leader(of: .directory) == spare }
        cluster.start(node)
        cluster.run(for: .seconds(10))
        try stage.check(stage.replica(on: node) != nil, "the replica stays")
        cluster.heal()
        try stage.wait("the replica goes") { stage.replica(on: node) == nil }
    }

    #if PLANTED_FAULTS
        private static func findAll() {
            let tests = Self()
            let cases: [(PlantedFault, String, () throws -> Void)] = [
                (
                    .deadNodeKeepsVoters, "the voter is replaced",
                    tests.`three of five nodes fail in turn, and return`
                ),
                (
                    .stuckMoveStays, "the move ends",
                    {
                        try tests.`a repair goes on although the leader does not reach its target`(
                            isBreaking: false)
                    }
                ),
                (
                    .stuckMoveStays, "the move ends",
                    tests.`a keyspace whose first members freeze serves on other nodes`
                ),
                (
                    .judgeIgnoresSpace, "the copies fit",
                    {
                        try RescueOrderTests().`the copies of a dead node do not fill a small disk`(
                            spare: 209, moves: 0)
                    }
                ),
                (.repairLowersSurvival, "the voter stays", tests.`no datacenter gets a majority`),
                (
                    .repairCopiesLostCity, "the voter stays",
                    tests.`a lost city is copied only on request`
                ),
                (
                    .repairIgnoresMaintenance, "the voter stays",
                    tests.`a drain, the switch and a pause each hold a repair back`
                ),
                (
                    .placementIgnoresSpace, "the voter is replaced",
                    tests.`replicas leave a full disk, and avoid it`
                ),
                (
                    .crashLoopLeads, "the node does not lead",
                    tests.`a node in a crash loop leads again only after a minute`
                ),
                (
                    .removalTrustsRecords, "the node stays",
                    tests.`a running node does not leave on the word of a deposed leader`
                ),
                (
                    .removalTrustsRecords, "the replica stays",
                    tests.`only its tablet's leader removes a replica with lost entries`
                ),
                (
                    .repairIgnoresDanger, "the endangered tablet is first",
                    RescueOrderTests().`the most endangered tablets come first, four at a time`
                ),
            ]
            for (fault, promise, scenario) in cases {
                BrokenPromise.find(fault, breaking: promise) { try scenario() }
            }
        }

        @Test func `the scenarios find their planted faults`() async {
            let end = await #expect(processExitsWith: .success, observing: [\.standardErrorContent])
            {
                DeadNodeTests.findAll()
            }
            #expect(String(decoding: end?.standardErrorContent ?? [], as: UTF8.self) == "")
        }
    #endif
}
