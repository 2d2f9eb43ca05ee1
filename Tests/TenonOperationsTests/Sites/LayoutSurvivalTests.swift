import Foundation
import TenonCore
import TenonDirectory
import TenonPlacement
import TenonSimulator
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonOperations

/// The stated survival is true for every layout (Rule G1). With `TENON_ALL_LAYOUTS=1`, the tests
/// take all layouts of up to nine nodes in up to four cities.
@Suite(.serialized, .needs(.optimisedEngine)) struct LayoutSurvivalTests {
    private static let takesAll = ProcessInfo.processInfo.environment["TENON_ALL_LAYOUTS"] == "1"

    private static let planned: [SiteLayout] = {
        let plain = SiteLayout.all(nodesMax: takesAll ? 9 : 5)
        let ends = plain.filter { $0.cities.count >= 3 && $0.cities.last == [1] }
        return plain + ends.map { SiteLayout($0.cities, hasWitness: true) }
    }()

    private static let simulated =
        takesAll
        ? planned
        : [
            SiteLayout([[3], [1], [1]]), SiteLayout([[2, 2], [3]]),
            SiteLayout([[3], [1], [1]], hasWitness: true),
        ]

    /// The numbers of partitions of partitions of 1 to 4 are 1, 3, 6 and 14.
    @Test func `the enumeration has each layout once`() {
        let all = SiteLayout.all(nodesMax: 4)
        #expect(all.count == 24 && Set(all).count == 24)
    }

    @Test func `the planner reaches each policy that the directory accepts`() {
        for layout in Self.planned where layout.nodes.count >= 3 {
            var directory = layout.founded()
            #expect(PlacementGoals(directory).system.survive == layout.highestLevel, "\(layout)")
            for level in FailureLevel.allCases {
                for (rule, count) in AcknowledgementRule.allCases.flatMap({ [($0, 3), ($0, 5)] }) {
                    let settings = KeyspaceSettings(
                        replicas: count, survive: level, acknowledgement: rule)
                    let placed = try? directory.altered(settings.led(in: "a/1"))
                    let label: Comment = "\(layout) \(level) \(rule) \(count)"
                    if rule == .majority, count == 3 {
                        #expect((placed != nil) == (level <= layout.highestLevel), label)
                    }
                    guard let placed else { continue }
                    #expect(TopologyCheck(placed, down: []).risks == [], label)
                    directory = placed
                }
            }
        }
    }

    @Test func `more nodes in one city do not lower the survival`() throws {
        var directory = try SiteLayout([[1], [1], [1]]).founded().altered(
            KeyspaceSettings(survive: .city))
        directory.nodes = SiteLayout([[1], [1], [3]]).nodes
        directory = directory.forecast()
        #expect(directory.tablets.map(\.voters.count) == [3, 3])
        #expect(TopologyCheck(directory, down: []).risks == [])
        #expect(throws: Refusal.self) { try directory.rehearsing(.site(SiteOrder(.remove, "a"))) }
    }

    @Test func `the number of voters waits for a node without which it survives less`() {
        var small = SiteLayout([[1], [1], [1]]).founded()
        small.nodes = SiteLayout([[1], [1], [3], [1]]).nodes
        #expect(small.forecast(down: [NodeID(6)]).tablets[0].voters.count == 3)
        #expect(small.forecast().tablets[0].voters.count == 5)
        // The founders begin with a voter on each of them.
        let large = InitialDirectory.content(SiteLayout([[3], [1], [1]]).nodes, count: 1)
        #expect(large.forecast(down: [NodeID(5)]).tablets[0].voters.count == 5)
        #expect(large.forecast().tablets[0].voters.count == 3)
    }

    @Test func `a witness of the audit log keeps entries until two cities have them`() {
        var directory = SiteLayout([[2], [2], [1]], hasWitness: true).founded()
        directory.keyspaces.append(Directory.Keyspace(id: .audit, name: "audit", replicas: 5))
        #expect(Set(SiteView(directory).sites(of: .audit).values).count == 3)
    }

    @Test(arguments: simulated)
    func `the survivors of each survivable loss restart and write`(layout: SiteLayout) throws {
        let stage = try SiteStage(layout)
        let policies = [
            KeyspaceSettings(replicas: 3, survive: layout.highestLevel),
            KeyspaceSettings(replicas: 5, acknowledgement: .city),
        ]
        for (number, policy) in policies.enumerated() {
            let order = DirectoryOrder.createKeyspace(name: "k\(number)", policy.led(in: "a/1"))
            if (try? stage.directory.rehearsing(order)) != nil { try stage.give(order) }
        }
        var tried: Set<Set<NodeID>> = []
        for site in layout.nodes.flatMap(\.sites) {
            let lost = stage.directory.ids(in: site)
            guard lost.count < layout.nodes.count, tried.insert(lost).inserted else { continue }
            try stage.settle()
            let directory = stage.directory
            let stopped = TopologyCheck(directory, down: lost).stoppedKeyspaces
            if (site.contains("/") ? .dc : .city) <= layout.highestLevel {
                let isKept = Set(stopped).isDisjoint(with: ["(directory)", "(audit)", "k0"])
                try stage.check(isKept, "the largest possible loss is survived", (site, stopped))
            }
            // A single voter survives nothing, and its clock would need an operator (Rule S2).
            let serving = directory.tablets.filter {
                $0.voters.count > 1 && !stopped.contains(directory.label(of: $0.keyspace))
            }
            stage.restart(without: lost)
            for tablet in serving { try stage.write(to: tablet, without: lost) }
            for node in lost.sorted() { stage.cluster.start(Int(node.rawValue)) }
        }
    }
}
