import TenonCore
import TenonReports
import TenonWire
import Testing

@testable import TenonDrillSuite

/// Five nodes: n1 and n2 in the city a, n3 and n4 in b, n5 in c.
struct DeployedDrillTests {
    private var directory = Directory(
        nodes: ["a,dc=x", "a,dc=y", "b,dc=x", "b,dc=z", "c,dc=w"].enumerated().map {
            Directory.Node(
                id: NodeID(UInt32($0 + 1)), name: "n\($0 + 1)", address: "[fd00::\($0 + 1)]:7501",
                locality: "city=\($1)")
        },
        keyspaces: [Directory.Keyspace(id: .default, name: "default")],
        tablets: [
            TabletDescriptor(
                id: TabletID(2), keyspace: .default, generation: .first, lower: "", upper: nil,
                voters: members(1, 3, 5))
        ])

    private static func members(_ nodes: UInt32...) -> [Member] {
        nodes.map { Member(replica: ReplicaID(UInt64($0)), node: NodeID($0)) }
    }

    /// Returns the statuses of nodes that hear exactly their own group.
    private func statuses(_ groups: [UInt32]..., boot: BootNumber = BootNumber(1)) -> [NodeStatus] {
        groups.flatMap { group in
            group.map { node in
                var status = NodeStatus(
                    node: NodeID(node), name: "n\(node)", cluster: .none, boot: boot, epoch: .first,
                    state: "serving")
                status.tablets = [
                    .init(tablet: TabletID(2), role: node == 1 ? "leader" : "follower")
                ]
                status.peers = (1...5).filter { $0 != node }.map {
                    var peer = NodeStatus.Peer(
                        node: NodeID($0), isConnected: true, roundTripMicroseconds: 1, problem: "")
                    peer.isAnswering = group.contains($0)
                    return peer
                }
                return status
            }
        }
    }

    private var whole: ClusterHealth {
        ClusterHealth(directory: directory, statuses: statuses([1, 2, 3, 4, 5]))
    }

    /// Plans the loss of the city a, and shows each state in `looks` looks, one each second.
    private func watch(_ states: [NodeStatus]..., looks: Int = 3) -> LossWatch {
        var watch = LossWatch(planned: [NodeID(1), NodeID(2)], before: whole)
        for (second, state) in states.flatMap({ repeatElement($0, count: looks) }).enumerated() {
            watch.saw(state, at: Instant.zero + .seconds(second))
        }
        return watch
    }

    @Test func `a city is lost if the others do not hear it, whatever the drill reaches`() {
        for state in [statuses([3, 4, 5]), statuses([1, 2], [3, 4, 5])] {
            #expect(watch(state).isConfirmed && watch(state).violation == nil)
        }
        #expect(watch(Array(whole.statuses.dropFirst(2))).spared == "n1, n2")
        #expect(watch(statuses([2, 3, 4, 5])).spared == "n2")
    }

    @Test func `each place has its own record, as long as the directory has room`() throws {
        let losses = try [["city=a"], ["city=b"], ["dc=a/x"], ["dc=b/x"], ["city=a", "node=n5"]]
            .map { DrilledLoss(try PlannedLoss($0, in: directory).places) }
        let names = losses.map { $0.recordName(hasPassed: true, beside: []) }
        #expect(Set(names).count == 5 && names.allSatisfy { Limits.isName($0) })
        let (loss, own, many) = (losses[0], "custom-city-a", (0..<32).map { "d\($0)" })
        #expect(loss.recordName(hasPassed: true, beside: many) == "custom-city")
        #expect(loss.recordName(hasPassed: false, beside: many) == own)
        #expect(loss.recordName(hasPassed: true, beside: many + [own]) == own)
        #expect(loss.recordName(hasPassed: false, beside: many + many) == "custom-city")
    }

    @Test func `other lost nodes, restarts and an early return are violations`() {
        #expect(watch(statuses([3, 4])).violation?.hasSuffix("other nodes: n5") == true)
        #expect(watch(statuses([3, 4], [1, 2, 5])).violation?.hasSuffix(": n3, n4") == true)
        #expect(watch(statuses([1, 2])).violation?.contains("this machine") == true)
        #expect(watch(statuses([3, 4, 5], boot: BootNumber(2))).violation != nil)
        #expect(
            watch(statuses([3, 4, 5]), whole.statuses).violation?.contains("came back") == true)
    }

    @Test func `a few missed heartbeats are no loss`() {
        #expect(
            watch(statuses([3, 4]), whole.statuses, statuses([3, 4]), looks: 2).struck.isEmpty)
    }

    @Test func `a place names its nodes, and an unclear place is refused`() throws {
        let loss = try PlannedLoss(["dc=y", "node=n5", "dc=b/x"], in: directory)
        #expect(loss.variables["TENON_DRILL_HOSTS"] == "fd00::2 fd00::3 fd00::5")
        #expect(loss.level == .dc)
        for name in ["dc=x", "city=d", "a", "node="] {
            #expect(throws: (any Error).self) { try PlannedLoss([name], in: directory) }
        }
    }

    @Test func `a host stands for all its nodes, and a node only for itself`() throws {
        var directory = directory
        for place in 0...1 { directory.nodes[place].locality = "city=a,dc=x,host=h" }
        let host = try PlannedLoss(["host=h"], in: directory)
        #expect(host.names == "n1, n2" && host.site == "a/x/h")
        #expect(try PlannedLoss(["node=n2"], in: directory).names == "n2")
    }

    @Test func `a loss is refused if it stops a tablet, now or after a move`() throws {
        let loss = try PlannedLoss(["city=a"], in: directory)
        _ = try LossProcedure.of(DeployedDrill(), losing: loss, in: directory)
        var (now, later, witnesses) = (directory, directory, directory)
        now.tablets[0].voters = Self.members(1, 2, 5)
        later.tablets[0].target = Self.members(1, 2, 5)
        witnesses.tablets[0].voters = Self.members(1, 3, 5).map {
            Member(replica: $0.replica, node: $0.node, isWitness: $0.node != NodeID(1))
        }
        for directory in [now, later, witnesses] {
            #expect(throws: (any Error).self) {
                try LossProcedure.of(DeployedDrill(), losing: loss, in: directory)
            }
        }
    }

    @Test func `silent nodes, dead links, damage and lag make a cluster degraded`() {
        #expect(whole.problems(floor: [:]).isEmpty)
        #expect(whole.problems(floor: [TabletID(2): 1]).count == 3)
        var health = whole
        health.statuses[1].peers[0].relay = NodeID(3)
        health.statuses[2].tablets[0].health = "damaged"
        health.statuses.removeLast()
        #expect(
            health.problems(floor: [:]) == [
                "n2: its link to n1 is down", "n3: tablet 2: damaged", "n5 does not answer",
            ])
    }

    @Test(arguments: [["": "a"], ["x/": "a", "y/": "b"], ["t": "b", "y/": "b"]])
    func `the loaded tablets have the homes of the model`(homes: [String: String]) {
        var model = directory.keyspaces[0]
        model.policy.homes = homes.map { .init(prefix: Bytes($0), city: $1) }
        let shape = TemporaryKeyspace(like: model)
        let found = shape.starts.map { start in
            (shape.settings.homes ?? []).filter { Bytes(start).starts(with: $0.prefix) }.map(\.city)
        }
        #expect(Set(found) == Set(homes.values.map { [$0] }))
        #expect(shape.settings.options[number: .bytesMax] == 1 << 30)
    }

    @Test(arguments: [(1, 1), (3, 3), (4, 3), (5, 5), (9, 7)])
    func `the copy has a number of replicas that an order accepts`(given: Int, copied: Int) {
        var model = directory.keyspaces[0]
        model.replicas = given
        #expect(TemporaryKeyspace(like: model).settings.replicas == copied)
    }

    @Test func `a loss without a voter is refused, and a fault learns all networks`() throws {
        var directory = directory
        directory.nodes[1].otherAddresses = ["10.1.0.2:7501"]
        let (loss, model) = (try PlannedLoss(["node=n2"], in: directory), directory.keyspaces[0])
        #expect(loss.variables["TENON_DRILL_ALL_HOSTS"] == "fd00::2 10.1.0.2")
        #expect(throws: (any Error).self) { try loss.requireVoter(of: model, in: directory) }
        try PlannedLoss(["city=a"], in: directory).requireVoter(of: model, in: directory)
    }

    @Test func `a stored repair cannot hide a part of itself`() {
        let record = DrillClaim.Record(lose: [], heal: "echo a\r\u{1B}[Kmend", needsRepair: true)
        #expect(record.advice.contains(#"its repair is: echo a\r\u001b[Kmend"#))
    }
}
