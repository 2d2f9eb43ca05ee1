import TenonCore
import TenonDirectory
import TenonText
import TenonWire
import Testing

@testable import TenonOperations

/// The predictions, refusals and advice for two cities with three datacenters.
struct SitePlanTests {
    private let bank = SiteLayout([[2, 2], [3]])
    private let ledger = KeyspaceSettings(replicas: 5, acknowledgement: .city).led(in: "a/1")
    private let switchOver = SiteOrder(.drainVoters, "a")

    private func refusal(_ order: DirectoryOrder, _ directory: Directory) -> String {
        #expect(throws: Refusal.self) { try directory.rehearsing(order) }?.message ?? ""
    }

    @Test(arguments: [
        ([[2, 2], [3]], "`--survive node --ack city --replicas 5`"),
        ([[2, 2], [1]], "`--survive dc --ack dc --replicas 3`"),
    ])
    func `a refused policy names a working one and its price`(cities: [[Int]], advice: String) {
        let settings = KeyspaceSettings(replicas: 5, survive: .dc, acknowledgement: .city)
        let text = refusal(.createKeyspace(name: "k", settings), SiteLayout(cities).founded())
        #expect(text.contains(advice) && text.contains("The price"))
    }

    @Test func `with --ack city a large home datacenter gets no majority`() throws {
        let directory = try SiteLayout([[3, 3], [3]]).founded().altered(ledger)
        for site in ["a/1", "a/2"] {
            #expect(TopologyCheck(directory, down: directory.ids(in: site)).stoppedKeyspaces == [])
        }
    }

    @Test(arguments: [2, 3])
    func `the advice for --ack city lets the city be switched off`(remote: Int) throws {
        let directory = try SiteLayout([[2, 2], [remote]]).founded().altered(ledger)
        let obstacles = try SiteReport(rehearsing: switchOver, in: directory).obstacles
        #expect(obstacles.count == 1 && obstacles[0].contains("--ack majority --force`"))
        let changed = try directory.altered(.lift)
        #expect(try SiteReport(rehearsing: switchOver, in: changed).obstacles == [])
    }

    @Test func `a drain without voters warns of the majority, and names leaders that stay`() throws
    {
        let directory = try bank.founded().altered(KeyspaceSettings(replicas: 3).led(in: "a"))
        let report = try SiteReport(rehearsing: SiteOrder(.drain, "a"), in: directory)
        #expect(report.warnings.joined().contains("(directory), default need the drained nodes n1"))
        #expect(report.obstacles.joined().contains("default is still led in a"))
        #expect(try directory.rehearsing(.drain(node: "n1")).drainWarnings == [])
        #expect(try directory.rehearsing(.site(switchOver)).forecast().drainWarnings == [])
    }

    @Test func `a drain advises --voters only if the voters may leave`() throws {
        func advice(_ settings: KeyspaceSettings) throws -> String {
            let directory = try bank.founded().altered(settings.led(in: "a"))
            return try SiteReport(rehearsing: SiteOrder(.drain, "a"), in: directory)
                .obstacles.joined()
        }
        #expect(try advice(KeyspaceSettings(replicas: 3)).hasSuffix("give --voters"))
        let confined = try advice(KeyspaceSettings(replicas: 3).only(in: "a"))
        #expect(confined.contains("because of --only-in") && !confined.contains("--voters"))
    }

    @Test func `a silent remote node is an obstacle`() throws {
        let report = try SiteReport(rehearsing: switchOver, in: bank.founded(), down: [NodeID(7)])
        #expect(report.obstacles.first == "(directory) takes no writes without a: start n7")
    }

    @Test func `impossible orders are refused`() throws {
        let (directory, order) = (bank.founded(), DirectoryOrder.site(switchOver))
        #expect(refusal(order, SiteLayout([[2, 2], [1]]).founded()).contains("needs two nodes"))
        #expect(refusal(.site(SiteOrder(.drain, "x")), directory).contains("a, a/1, a/2, b, b/1"))
        #expect(refusal(.site(SiteOrder(.remove, "a")), directory).contains("5 copies"))
        #expect(
            refusal(.site(SiteOrder(.drain, "b")), try directory.rehearsing(order)).contains(
                "no node outside"))
        let cases = [
            (KeyspaceSettings().only(in: "x"), "no node is in a city x"),
            (KeyspaceSettings().only(in: "b").led(in: "a/1"), "a/1 cannot lead"),
            (KeyspaceSettings(replicas: 5).only(in: "b"), "3 of 5 voters"),
        ]
        for (settings, text) in cases {
            #expect(refusal(.createKeyspace(name: "k", settings), directory).contains(text))
        }
    }

    @Test func `a drain that comes before the move into its city says that the copies stay`() throws
    {
        let ordered = try SiteLayout([[1], [1], [1]]).founded().rehearsing(
            .alterKeyspace(name: "default", KeyspaceSettings(replicas: 1).only(in: "a")))
        let early = try SiteReport(rehearsing: switchOver, in: ordered)
        #expect(early.obstacles == [])
        #expect(early.warnings.contains("default must stay in a, but still has replicas on n2, n3"))
        let late = try SiteReport(rehearsing: switchOver, in: ordered.forecast())
        #expect(late.obstacles.count == 1 && late.obstacles[0].contains("because of --only-in"))
        #expect(!late.warnings.joined().contains("must stay"))
    }

    @Test func `copies leave a city that is no longer allowed, and are a risk until then`() throws {
        let before = try bank.founded().altered(
            KeyspaceSettings(replicas: 3, localReadsWithin: .seconds(1)).led(in: "a"))
        let ordered = try before.rehearsing(
            .alterKeyspace(name: "default", KeyspaceSettings(homes: []).only(in: "b")))
        #expect(TopologyCheck(ordered, down: []).risks.joined().contains("must stay in b"))
        let after = ordered.forecast()
        #expect(Set(after.tablets[1].everyone.map(\.node)) == after.ids(in: "b"))
        #expect(Explanation(after.keyspaces[0], in: after, down: []) { _ in [:] }.risks == [])
        #expect(refusal(.remove(node: "n7", replacement: nil), after).contains("--only-in"))
    }

    @Test func `a plan states the latency, the traffic and the losses of each policy`() throws {
        let nodes = bank.nodes
        let plan = try PolicyComparison(
            on: nodes, KeyspaceSettings().led(in: "a"), writeBytesPerSecond: 1_000_000
        ) {
            let (one, other) = (
                nodes[Int($0.rawValue) - 1].sites, nodes[Int($1.rawValue) - 1].sites
            )
            return one == other ? 0 : one[0] == other[0] ? 2 : 30
        }
        let safe = try #require(plan.rows.first { $0.keyspace.policy.acknowledgement == .city })
        #expect((safe.copies, safe.commitMilliseconds, safe.remoteReplicas) == (5, 30, 2))
        #expect(safe.text(at: .city) == "a: recover; b: writes stop")
        let fast = try #require(plan.rows.first { $0.keyspace.policy.survive == .dc })
        #expect((fast.copies, fast.commitMilliseconds, fast.remoteReplicas) == (3, 2, 1))
        #expect(fast.text(at: .dc) == "by itself" && fast.text(at: .city) == "a: recover, lossy")
        #expect(!plan.rows.contains { $0.keyspace.policy.survive == .city })
        #expect(try JSONText.encode(plan, pretty: false).contains(#""megabitsPerSecond":16"#))
    }
}
