import TenonChecker
import TenonCore
import TenonNodeSettings
import TenonRaft
import TenonSimulator
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonReplica

/// Cities with long and changing round trips (Rules C1 and C3).
@Suite(.needs(.optimisedEngine)) struct FarCityTests {
    private func check(_ holds: Bool, _ promise: String) throws {
        guard holds else { throw BrokenPromise(promise: promise) }
    }

    /// Founds cities of 2, 2 and 1 nodes. The first city has the clients and the leader.
    private func founded(
        apart milliseconds: Int, seed: UInt64 = 1, reads: PlacementPolicy.ReadMode? = nil
    ) throws -> SimulatedCluster {
        var options = ClusterOptions(seed: seed)
        (options.nodeCount, options.spareCount) = (5, 1)
        let cluster = SimulatedCluster(options)
        cluster.distances.roundTrip = .milliseconds(milliseconds)
        cluster.distances.cities = [[0, 1, 2], [3, 4]]
        for (place, host) in cluster.hosts.enumerated() {
            host.adjust = { $0.locality = "city=c\(place / 2),dc=d\(place)" }
        }
        try check(cluster.form(), "the cluster forms")
        cluster.run(for: .seconds(3))
        let settings = KeyspaceSettings(
            replicas: 5, survive: .city, failover: ["c0", "c1"], reads: reads)
        let refusal = cluster.direct(.alterKeyspace(name: "default", settings))
        try check(refusal == nil, refusal ?? "")
        cluster.run(for: .seconds(12))
        try check([1, 2].contains(cluster.leader()), "the home leads")
        return cluster
    }

    private func terms(_ cluster: SimulatedCluster) -> [Term] {
        cluster.hosts.flatMap { $0.node?.tablets.all.map { $0.raft.term } ?? [] }
    }

    @Test func `five minutes at 250 ms need no election, and a lost city loses nothing`() throws {
        let cluster = try founded(apart: 250)
        let before = terms(cluster)
        let load = RegisterWorkload(cluster, clientCount: 4, keyCount: 4, seed: 1)
        cluster.run(for: .seconds(300))
        #expect(terms(cluster) == before)
        let count = load.history.count
        for node in [1, 2] { cluster.cutPower(node) }
        cluster.run(for: .seconds(5))
        load.end()
        #expect(count > 3_000 && load.history[count...].count { $0.result == .ok } > 20)
        #expect(RegisterCheck().verdict(of: load.history) == .holds)
        let lost = DrillMeasures.lostWrites(in: load.history) { key in
            if case .answer(.value(let value, _)) = cluster.get(key) { value } else { nil }
        }
        #expect(lost == [])
    }

    @Test func `new routes and short outages cause no election`() throws {
        let cluster = try founded(apart: 30)
        let before = terms(cluster)
        let load = RegisterWorkload(cluster, clientCount: 4, keyCount: 4, seed: 1)
        for milliseconds in [30, 300, 10, 150, 300] {
            cluster.distances.roundTrip = .milliseconds(milliseconds)
            cluster.run(for: .seconds(2))
            for node in 3...5 { cluster.pause(node) }
            cluster.run(for: .milliseconds(300))
            for node in 3...5 { cluster.resume(node) }
            cluster.run(for: .seconds(1))
        }
        load.end()
        try check(terms(cluster) == before, "leaders stay")
    }

    /// The gap is an election timeout, and round trips for pre-vote, vote, first entry and write.
    @Test(arguments: [(30, 700), (300, 2_100)])
    func `the next city takes over in one election`(apart: Int, gapMax: Int) throws {
        for seed in UInt64(1)...4 {
            let cluster = try founded(apart: apart, seed: seed)
            cluster.distances.cities = [[1, 2], [0, 3, 4]]
            // With odd seeds, the group is idle.
            if seed % 2 == 0 { _ = cluster.put("k", "old") }
            let start = cluster.now
            for node in [1, 2] { cluster.isolate(node) }
            _ = cluster.put("k", "new")
            let gap = cluster.now.since(start).wholeMilliseconds
            try check(gap <= gapMax, "writes continue soon")
            try check(cluster.text(of: "k") == "new", "the write has run")
        }
    }

    @Test func `a node joins and replaces another, and tablets split and merge, at 300 ms`() throws
    {
        let cluster = try founded(apart: 300)
        func comes(_ holds: (Directory) -> Bool) -> Bool {
            cluster.run(within: .seconds(60), every: .milliseconds(100)) {
                cluster.directory.map(holds) ?? false
            }
        }
        _ = cluster.put("z", "kept")
        #expect(cluster.join(6) == nil)
        #expect(cluster.direct(.remove(node: "n5", replacement: "n6")) == nil)
        #expect(comes { $0.nodes.map(\.name) == ["n1", "n2", "n3", "n4", "n6"] })
        #expect(cluster.direct(.splitTablet(TabletID(2), at: "m")) == nil)
        #expect(comes { $0.tablets.count == 3 })
        cluster.run(for: .seconds(10))
        #expect(cluster.direct(.mergeTablet(TabletID(3))) == nil)
        #expect(comes { $0.tablets.count == 2 })
        #expect(cluster.text(of: "z") == "kept")
    }

    @Test(arguments: [120, 300])
    func `leaders come to rest after the directory has changed its leader`(apart: Int) throws {
        var options = ClusterOptions(seed: 1)
        options.tabletCount = 8
        let cluster = SimulatedCluster(options)
        cluster.distances.roundTrip = .milliseconds(apart)
        try check(cluster.form(), "the cluster forms")
        _ = cluster.run(within: .seconds(10)) { cluster.leader(of: .directory) != nil }
        cluster.crash(try #require(cluster.leader(of: .directory)))
        cluster.run(for: .seconds(4))
        cluster.startAll()
        cluster.run(for: .seconds(20))
        let before = terms(cluster)
        cluster.run(for: .seconds(10))
        #expect(terms(cluster) == before)
        let leaders = (1...9).compactMap { cluster.leader(of: TabletID($0)) }
        #expect(leaders.sorted() == [1, 1, 1, 2, 2, 2, 3, 3, 3])
    }

    @Test func `reads keep the lease of an idle group at 300 ms`() throws {
        let cluster = try founded(apart: 300, reads: .lease)
        _ = cluster.put("k", "v")
        let waits = (0..<200).map { _ in
            cluster.run(for: .milliseconds(20))
            let start = cluster.now
            #expect(cluster.text(of: "k") == "v")
            return cluster.now.since(start)
        }
        #expect(waits.allSatisfy { $0 < .milliseconds(10) })
    }

    #if PLANTED_FAULTS
        private func findAll() {
            BrokenPromise.find(.timersIgnoreDistance, breaking: "leaders stay") {
                try `new routes and short outages cause no election`()
            }
            BrokenPromise.find(.successionByChance, breaking: "writes continue soon") {
                try `the next city takes over in one election`(apart: 30, gapMax: 700)
            }
        }

        @Test func `the scenarios find their planted faults`() async {
            await #expect(processExitsWith: .success) { FarCityTests().findAll() }
        }
    #endif
}
