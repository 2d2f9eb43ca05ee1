import Foundation
import TenonChecker
import TenonCore
import Testing

@testable import TenonDrillSuite
@testable import TenonDrills
@testable import TenonLocalCluster

@Suite("Drills in several cities")
struct CityDrillTests {
    private static func moment(_ milliseconds: Int) -> Instant {
        .zero + .milliseconds(milliseconds)
    }

    @Test("The topologies of the drills can be kept, and are lost room by room and city by city")
    func topologies() throws {
        for (topology, level, count) in [
            (TopologyFile.threeDatacenters, FailureLevel.dc, 2), (.threeCities, .city, 3),
        ] {
            var layout = ClusterLayout(
                addresses: topology.nodes.indices.map { "127.0.0.1:\($0 + 1)" }, tablets: nil,
                serveOptions: [])
            layout.spread(over: topology)
            let domains = Set(layout.nodes.compactMap { $0.domain(at: level) }).sorted()
            #expect(domains.count == 3)
            for domain in domains {
                #expect(layout.nodes.count { $0.domain(at: level) == domain } == count)
            }
        }
    }

    @Test("Keys begin with each city in turn")
    func keys() {
        let keys = DrillKeys(run: "r", starts: ["a/", "b/"])
        #expect(keys.key(0, round: 1).starts(with: "a/"))
        #expect(keys.key(1, round: 1).starts(with: "b/"))
        #expect(keys.counter(2).starts(with: "a/"))
    }

    private func wayHome(
        _ claims: [LeaderWatch.Claim], back: Int? = 10_000, home: Int? = 12_000
    ) -> WayHome {
        WayHome(
            homes: [TabletID(4): "sh", TabletID(6): "bj"],
            places: [NodeID(1): "sh", NodeID(2): "sh", NodeID(3): "bj"],
            claims: [TabletID(4): claims], struck: [NodeID(1), NodeID(2)],
            lostAt: CityDrillTests.moment(1_000), backAt: back.map(CityDrillTests.moment),
            homeAt: home.map(CityDrillTests.moment))
    }

    @Test("The way home is there and back: led from elsewhere meanwhile, and from home in time")
    func wayHome() {
        let elsewhere = LeaderWatch.Claim(
            at: CityDrillTests.moment(1_500), term: 2, node: NodeID(3))
        let good = wayHome([elsewhere])
        #expect(good.seconds == 2 && good.complaints.isEmpty)
        #expect(good.complaintsAboutFailover.isEmpty)
        #expect(!wayHome([elsewhere], home: nil).complaints.isEmpty)
        #expect(!wayHome([elsewhere], home: 40_001).complaints.isEmpty)
        #expect(wayHome([elsewhere], home: 40_000).complaints.isEmpty)
        // Nobody else led it, or only after the home was back.
        let unseen = wayHome([]).complaintsAboutFailover
        #expect(unseen == ["tablet 4 was not led from elsewhere meanwhile"])
        let late = LeaderWatch.Claim(at: CityDrillTests.moment(10_001), term: 2, node: NodeID(3))
        #expect(!wayHome([late]).complaintsAboutFailover.isEmpty)
        let neighbour = LeaderWatch.Claim(
            at: CityDrillTests.moment(1_500), term: 2, node: NodeID(2))
        #expect(!wayHome([neighbour]).complaintsAboutFailover.isEmpty)
    }

    @Test("Rounds meet whom the scenario says, for as long as it says")
    func rounds() throws {
        let scenario = try #require(DrillPlan.named("city-loss"))
        let rounds = scenario.rounds(2, injections: scenario.injections)
        #expect(rounds.map(\.target) == [.city, .city, .city, .city])
        #expect(rounds.allSatisfy { $0.duration == .seconds(10) })
    }
}
