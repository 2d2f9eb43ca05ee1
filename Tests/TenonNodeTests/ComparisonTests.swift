import TenonCore
import TenonKV
import TenonLog
import TenonNodeSettings
import TenonSimulator
import TenonStore
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonReplica

/// The scheduled comparison of replicas (Rule S5).
@Suite(.needs(.optimisedEngine)) struct ComparisonTests {
    private let tablet = TabletID(2)

    private func formed(tablets: Int = 1, every interval: TimeSpan? = .seconds(7)) throws
        -> SimulatedCluster
    {
        var options = ClusterOptions(seed: 1)
        (options.tabletCount, options.retention) = (tablets, .milliseconds(100))
        let cluster = SimulatedCluster(options)
        for host in cluster.hosts { host.adjust = { $0.comparisonInterval = interval } }
        try #require(cluster.form() && cluster.put("!", "v") != nil)
        return cluster
    }

    private func record(_ cluster: SimulatedCluster) -> ComparisonRecord? {
        cluster.leader(of: .directory).flatMap { cluster.host($0).node?.describe().comparison }
    }

    /// Returns the visited, differing and incomplete tablets of the next pass.
    private func nextPass(_ cluster: SimulatedCluster) -> [UInt32] {
        let before = record(cluster)?.last
        let isOver = cluster.run(within: .seconds(60), every: .milliseconds(100)) {
            record(cluster)?.last ?? before != before
        }
        guard isOver, let pass = record(cluster)?.last else { return [] }
        return [pass.tablets, pass.differing, pass.incomplete]
    }

    @Test func `the digest of an operator outlasts the retention`() throws {
        let cluster = try formed(every: nil)
        let leader = try #require(cluster.leader())
        let own = try #require(cluster.host(leader).node?.tablets.prepare(tablet))
        #expect(cluster.ask(leader, .compact(.default)) == .done)
        cluster.run(for: .seconds(1))
        try #require(own.store.diskBytes > 0)
        own.store.use(BlockCache(bytesMax: 1 << 20))
        cluster.host(leader).disk.hasWarmPages = false
        own.digests.content.begin(over: own.machine, isSlow: false, now: .zero)
        let version = own.machine.digestVersion
        guard case .needs(let read) = own.digests.content.step(own.machine, now: .zero) else {
            throw BrokenPromise(promise: "the digest waits for the disk")
        }
        try #require(cluster.put("!", "later") != nil)
        cluster.run(for: .seconds(3))
        own.digests.content.add(try read.run())
        try #require(cluster.put("!", "last") != nil)
        #expect(own.digests.content.version == version)
    }

    @Test(arguments: [false, true])
    func `wrong content is found and replaced without an operator`(onLeader: Bool) throws {
        let cluster = try formed()
        #expect(nextPass(cluster) == [2, 0, 0])
        let leader = try #require(cluster.leader())
        let victim = cluster.host(onLeader ? leader : leader % 3 + 1)
        let own = try #require(victim.node?.tablets.prepare(tablet))
        own.store.put(.user("!"), "wrong", at: own.machine.lastVersion)
        #expect(nextPass(cluster) == [2, 1, 0])
        let stored = try #require(record(cluster))
        #expect(stored.last?.example == tablet)
        #expect(try ComparisonRecord(decoding: stored.encoded()) == stored)
        #expect(nextPass(cluster) == [2, 0, 0])
        #expect(cluster.text(of: "!") == "v")
    }

    @Test func `a pass outlives the directory's leader, and calls no silent replica equal`() throws
    {
        let cluster = try formed(tablets: 3)
        try #require(cluster.run(within: .seconds(20)) { record(cluster)?.running != nil })
        let leader = try #require(cluster.leader(of: .directory))
        cluster.crash(leader)
        #expect(nextPass(cluster) == [4, 0, 4])
        cluster.start(leader)
        #expect(nextPass(cluster) == [4, 0, 0])
    }

    @Test func `a comparison that is turned off plans no pass`() throws {
        let cluster = try formed()
        #expect(nextPass(cluster) == [2, 0, 0])
        let last = record(cluster)?.last
        for node in 1...3 {
            cluster.host(node).adjust = { $0.comparisonInterval = nil }
            cluster.crash(node)
        }
        try #require(cluster.form())
        cluster.run(for: .seconds(12))
        #expect(record(cluster)?.last == last && record(cluster)?.nextPassAt == nil)
    }

    /// Returns a pass over 48 MiB under writes, and the seconds for which the tablet was scanned.
    private func longPass() throws -> (findings: [UInt32], seconds: Int) {
        let cluster = try formed()
        try #require(cluster.awaitEqualReplicas())
        let value = Bytes([UInt8](repeating: 0, count: 250 << 10))
        let replicas = try cluster.hosts.map { try #require($0.node?.tablets.prepare(tablet)) }
        for replica in replicas {
            for number in 0..<192 {
                replica.store.put(
                    .user(Bytes("k\(number)")), value, at: replica.machine.lastVersion)
            }
        }
        try #require(cluster.run(within: .seconds(20)) { replicas[0].digests.content.isScanning })
        let start = cluster.now
        while replicas[0].digests.content.isScanning {
            try #require(cluster.put("!", "w") != nil)
            cluster.run(for: .milliseconds(100))
        }
        let seconds = cluster.now.since(start).wholeMilliseconds / 1_000
        return (nextPass(cluster), seconds)
    }

    @Test func `a scan is slow, and keeps its version beyond the retention`() throws {
        let (findings, seconds) = try longPass()
        #expect(findings == [2, 0, 0] && (4...6).contains(seconds), "\(findings), \(seconds) s")
    }

    #if PLANTED_FAULTS
        @Test func `the long pass finds the planted fault`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .comparisonLosesHistory
                let findings = try ComparisonTests().longPass().findings
                precondition(findings == [2, 0, 1], "not found: \(findings)")
            }
        }
    #endif
}
