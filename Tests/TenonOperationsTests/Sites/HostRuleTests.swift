import TenonCore
import TenonDirectory
import TenonNodeSettings
import TenonSimulator
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonOperations

/// Several nodes on each host, on simulated nodes (Rule G4).
@Suite(.needs(.optimisedEngine)) struct HostRuleTests {
    private static func layout(_ hosts: [Int], hasWitness: Bool = false) -> SiteLayout {
        var layout = SiteLayout([[hosts.reduce(0, +)]], hasWitness: hasWitness)
        layout.hosts = hosts
        return layout
    }

    private func loseEachHost(of stage: SiteStage) throws {
        let directory = stage.directory
        for host in Set(directory.nodes.compactMap(\.places.last)).sorted() {
            let lost = directory.ids(in: host)
            stage.restart(without: lost)
            for tablet in directory.tablets { try stage.write(to: tablet, without: lost) }
        }
    }

    @Test(arguments: [layout([3, 3, 3]), layout([3, 1, 1]), layout([2, 2, 1], hasWitness: true)])
    func `all tablets write without any one host`(layout: SiteLayout) throws {
        let stage = try SiteStage(layout)
        try stage.give(.createKeyspace(name: "k", KeyspaceSettings()))
        try stage.settle()
        let risks = TopologyCheck(stage.directory, down: []).risks
        try loseEachHost(of: stage)
        #expect(risks == [])
    }

    @Test func `nodes that gain the names of their hosts spread their voters`() throws {
        let stage = try SiteStage(SiteLayout([[5]]))
        try stage.settle()
        let localities = Self.layout([3, 1, 1]).localities
        for (host, locality) in zip(stage.cluster.hosts, localities) {
            let earlier = host.adjust
            host.adjust = { configuration in
                earlier?(&configuration)
                configuration.locality = locality
            }
        }
        stage.restart()
        try stage.wait("the hosts are known") {
            stage.directory.nodes.map(\.locality) == localities
        }
        try stage.settle()
        #expect(stage.directory.tablets.allSatisfy { $0.voters.count == 3 })
        try loseEachHost(of: stage)
    }

    @Test func `one host may stop after its drain, but not a second one`() throws {
        let stage = try SiteStage(Self.layout([2, 2, 2]))
        try stage.settle()
        let first = try stage.finish(.drain, "h1")
        #expect(first.obstacles == [] && first.effectText == "h1 can be switched off")
        #expect(!stage.directory.tablets.contains { $0.leader.rawValue <= 2 })
        // A keyspace that is created meanwhile does not put two voters on another host.
        try stage.give(.createKeyspace(name: "k", KeyspaceSettings()))
        try stage.settle()
        #expect(TopologyCheck(stage.directory, down: []).risks == [])
        let second = try stage.finish(.drain, "a/1/h2")
        #expect(second.obstacles.last?.contains("run `tenon site undrain a/1/h1`") == true)
    }

    @Test func `orders that would give a host the majority are refused`() throws {
        let directory = try Self.layout([2, 2, 1]).founded().altered(KeyspaceSettings(replicas: 3))
        func refusal(_ order: DirectoryOrder) -> String {
            do { _ = try directory.rehearsing(order) } catch { return error.message }
            return "accepted"
        }
        let tablet = directory.tablets[1]
        let free = try #require(directory.nodes.first { !tablet.isOn($0.id) })
        let cause = "would no longer survive the loss of a host"
        #expect(refusal(.remove(node: "n5", replacement: nil)).contains(cause))
        #expect(refusal(.moveReplica(tablet.id, from: "n5", to: free.name)).contains(cause))
        #expect(refusal(.remove(node: "n1", replacement: nil)) == "accepted")
    }

    @Test func `a cluster on two hosts is at risk, and is told why`() {
        let check = TopologyCheck(Self.layout([2, 1]).founded(), down: [])
        #expect(
            check.risks.last?.hasPrefix("default would not survive the loss of host a/1/h1") == true
        )
        #expect(check.problems.contains { $0.contains("add a node on another host") })
    }

    #if PLANTED_FAULTS
        @Test func `the loss of a host finds a planner that ignores hosts`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .hostsIgnored
                do {
                    try HostRuleTests().`all tablets write without any one host`(
                        layout: HostRuleTests.layout([3, 1, 1]))
                    preconditionFailure("the fault is not found")
                } catch let broken as SiteStage.Broken {
                    precondition(broken.promise == "the survivors write", "\(broken)")
                }
            }
        }
    #endif
}
