import TenonCore
import TenonDirectory
import TenonOperations
import TenonReports
import TenonText
import TenonWire
import Testing

@testable import TenonDrillSuite

/// The plans for two cities: `a` has the majorities, and `b` is remote.
struct LossProcedureTests {
    private static let time = WallTime(milliseconds: 1_000)

    /// Returns a cluster with a node in each of the places, such as `a1` for a city and datacenter.
    private static func cluster(
        _ places: String, _ rule: AcknowledgementRule = .majority
    ) throws -> Directory {
        let nodes = places.split(separator: " ").enumerated().map {
            Directory.Node(
                id: NodeID(UInt32($0 + 1)), name: "n\($0 + 1)", address: "host:\($0 + 1)",
                locality: "city=\($1.prefix(1)),dc=\($1)")
        }
        var directory = InitialDirectory.content(nodes, count: 1)
        directory.logic = ClusterLogic(.newest)
        let settings = KeyspaceSettings(
            replicas: min(5, (nodes.count - 1) | 1), homes: [.init(prefix: "", city: "a")],
            acknowledgement: rule)
        return try directory.forecast().rehearsing(.alterKeyspace(name: "default", settings))
            .forecast()
    }

    private func bank() throws -> Directory {
        try Self.cluster("a1 a1 a2 b1 b1", .city)
    }

    private func plan(_ lose: String, _ options: String = "", in directory: Directory)
        throws(InputError) -> LossProcedure
    {
        var drill = DeployedDrill()
        let words = options.split(separator: " ").map(String.init)
        drill.switchesOver = words.contains("--switch-over")
        drill.lift = words.filter { !$0.hasPrefix("--") }
        return try LossProcedure.of(
            drill, losing: PlannedLoss([lose], in: directory), in: directory)
    }

    private func refusal(_ lose: String, _ options: String = "", in directory: Directory) -> String
    {
        #expect(throws: InputError.self) { try plan(lose, options, in: directory) }?.description
            ?? ""
    }

    @Test func `the refusal of each city names the options that drill it`() throws {
        let directory = try bank()
        for (city, site) in [("city=a", "a"), ("city=b", nil)] {
            let advice = try #require(
                refusal(city, in: directory).split(separator: "`").dropFirst().first)
            let procedure = try plan(city, String(advice), in: directory)
            #expect(procedure == LossProcedure(site: site, lifts: ["default"]))
        }
    }

    @Test func `only a named keyspace is lifted, and only if it would stop`() throws {
        let directory = try bank()
        #expect(refusal("city=a", "--switch-over", in: directory).contains("`--lift default`"))
        #expect(refusal("dc=a2", "--lift default", in: directory).contains("omit it"))
        #expect(refusal("city=b", "--lift default --lift x", in: directory).contains("--lift x"))
        #expect(refusal("node=n1", "--switch-over", in: directory).contains("one site"))
        #expect(try plan("dc=a2", in: directory).lifts == [])
    }

    @Test func `a lift needs the approval of a second person`() throws {
        var directory = try bank()
        let procedure = try plan("city=b", "--lift default", in: directory)
        func isAllowed(_ person: String?, at time: WallTime = Self.time) -> Bool {
            (try? procedure.requireApprovals(for: person, in: directory, at: time)) != nil
        }
        #expect(isAllowed(nil))
        directory.safeguards.persons = ["ann", "bob"]
        #expect(!isAllowed("ann"))
        let end = Self.time.later(by: .seconds(1))
        directory.safeguards.approvals = [
            Approval(GuardedAction(.lift, "default"), by: "bob", until: end)
        ]
        #expect(["ann", "bob", "eve", nil].map { isAllowed($0) } == [true, false, false, false])
        #expect(!isAllowed("ann", at: end))
    }

    @Test func `a lift from before the drill is claimed, but not reversed`() throws {
        let directory = try bank().rehearsing(.alterKeyspace(name: "default", .lift)).forecast()
        let procedure = try plan("city=b", in: directory)
        let drilled = procedure.drilled(try PlannedLoss(["city=b"], in: directory), in: directory)
        #expect(procedure.lifts == [] && drilled.text == "loss of city b with a lift")
    }

    @Test func `a record names the orders to reverse, and an older record has none`() throws {
        let record = DrillClaim.Record(
            lose: ["city=a"], switchesOver: true, lift: ["default", "x"])
        #expect(try record.procedure(in: bank()) == LossProcedure(site: "a", lifts: ["default"]))
        let older = DrillClaim.Record(lose: ["city=a"])
        #expect(try older.procedure(in: bank()) == LossProcedure(site: nil, lifts: []))
    }

    @Test(arguments: [
        ("a1 a1 a2 b1 b1", AcknowledgementRule.city, FailureLevel.city),
        ("a1 a1 a2 a2 b1 b1 b1", .city, .city), ("a1 a2 b1", .majority, .city),
        ("a1 b1 c1", .majority, .city), ("a1 a2 a3", .dc, .dc), ("a1 a1 a1", .majority, .node),
    ])
    func `the demanded drill is possible`(
        places: String, rule: AcknowledgementRule, level: FailureLevel
    ) throws {
        let directory = try Self.cluster(places, rule)
        #expect(TopologyCheck(directory, down: [NodeID(1)]).levelToRehearse(in: directory) == level)
        let losses = directory.nodes.map {
            "\(level.name)=\(level == .node ? $0.name : $0.sites[level == .city ? 0 : 1])"
        }
        let options = ["", "--lift default", "--switch-over", "--switch-over --lift default"]
        #expect(
            losses.contains { lose in
                options.contains { (try? plan(lose, $0, in: directory)) != nil }
            })
    }
}
