import TenonCore
import TenonSimulator
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonReplica

/// A version stays readable for the retention after the next version has replaced it (Rule S4).
@Suite struct HistoryFloorTests {
    private let retention = TimeSpan.seconds(16)

    private func version(atSecond second: UInt64) -> Timestamp {
        Timestamp(WallTime(milliseconds: (1_000_000 + second) * 1_000))
    }

    @Test(arguments: [false, true])
    func `a watch of an idle tablet continues after the next write`(killsLeader: Bool) throws {
        var options = ClusterOptions(seed: 1)
        options.retention = retention
        let cluster = SimulatedCluster(options)
        #expect(cluster.form())
        #expect(cluster.put("a", "1") != nil)
        cluster.run(for: retention * 3)
        let leader = try #require(cluster.leader())
        let idle = try #require(cluster.status(leader)).lastVersion
        let watch = RequestBody.watch(WatchRequest(from: Bytes(), to: nil, after: idle))

        #expect(cluster.put("a", "2") != nil)
        if killsLeader { cluster.crash(leader) }
        cluster.run(for: retention / 2)
        #expect(cluster.call(watch).isAnswered)
        #expect(cluster.call(.get(key: "a", at: idle)).isAnswered)

        cluster.run(for: retention)
        #expect(cluster.call(watch).lastRefusal?.reason == .historyGone)
    }

    /// Whether a quiet watch can repeat its request after the loss of the answer.
    private static func survivesLostAnswer() throws -> Bool {
        var options = ClusterOptions(seed: 1)
        options.retention = .seconds(3)
        let cluster = SimulatedCluster(options)
        try #require(cluster.form() && cluster.put("other", "1") != nil)
        let leader = try #require(cluster.leader())
        let position = try #require(cluster.status(leader)).lastVersion
        var request = WatchRequest(from: "a", to: "b", after: position)
        request.staleness = .none
        let watch = RequestBody.watch(request)
        // With the first request, the leader begins to keep its recent changes.
        try #require(cluster.call(watch, within: .seconds(20)).isAnswered)
        try #require(cluster.put("other", "2") != nil)
        try #require(cluster.call(watch, within: .seconds(20)).isAnswered)
        // Other replicas lack the recent changes, so the floor decides.
        return cluster.call(.get(key: "a", at: position)).isAnswered
    }

    @Test func `a quiet watch gets its progress within a short retention`() throws {
        #expect(try Self.survivesLostAnswer())
    }

    #if PLANTED_FAULTS
        @Test func `a wait beyond the retention is found`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .watchWaitsBeyondRetention
                let survives = try HistoryFloorTests.survivesLostAnswer()
                precondition(!survives)
            }
        }
    #endif

    @Test func `the samples keep the last version before a pause`() {
        var samples = VersionSamples(last: .zero)
        for second: UInt64 in [0, 1, 2, 3, 100, 101] {
            samples.add(version(atSecond: second), retention: retention)
        }
        #expect(samples.newest(atMost: version(atSecond: 99)) == version(atSecond: 3))
        #expect(samples.newest(atMost: version(atSecond: 200)) == version(atSecond: 101))
    }

    @Test func `under constant writes, few samples cover the retention`() throws {
        var samples = VersionSamples(last: .zero)
        for second: UInt64 in 0...1_000 {
            samples.add(version(atSecond: second), retention: .seconds(160))
        }
        #expect(samples.count <= 18)
        let oldest = try #require(samples.newest(atMost: version(atSecond: 840)))
        #expect(oldest >= version(atSecond: 820))
    }

    @Test func `without a retention, only two samples stay`() {
        var samples = VersionSamples(last: .zero)
        for second: UInt64 in 0...100 { samples.add(version(atSecond: second), retention: nil) }
        #expect(samples.count == 2)
    }
}
