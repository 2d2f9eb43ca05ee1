import TenonCore
import TenonDirectory
import TenonLog
import TenonRaft
import TenonSimulator
import TenonStore
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonReplica
@testable import TenonReplicaHost

/// Followers whose flushes lag keep their memory for writes (Rule Q7).
struct FollowerMemoryTests {
    private static let bound = 512 << 10
    private let value = Bytes([UInt8](repeating: 7, count: 16 << 10))

    private func formed(tablets count: Int) throws -> SimulatedCluster {
        var options = ClusterOptions(seed: 1)
        (options.tabletCount, options.writeMemoryBytesMax) = (count, Self.bound)
        (options.log.segmentBytes, options.log.batchBytesMax) = (2 << 20, 256 << 10)
        (options.store.memtableBytesMax, options.isLogReserved) = (64 << 20, true)
        let cluster = SimulatedCluster(options)
        try #require(cluster.form() && cluster.awaitLeaders())
        cluster.run(for: .seconds(2))
        return cluster
    }

    private func terms(in cluster: SimulatedCluster) -> [Term] {
        cluster.hosts.flatMap { $0.node?.tablets.all.map(\.term) ?? [] }
    }

    @Test func `a follower that cannot flush takes no entries, and catches up later`() throws {
        func check(_ holds: Bool, _ promise: String) throws {
            guard holds else { throw BrokenPromise(promise: promise) }
        }
        let cluster = try formed(tablets: 8)
        let node = try #require(cluster.host(3).node)
        let followed = InitialDirectory.tablets(count: 8).filter { cluster.leader(of: $0.id) != 3 }
        let before = terms(in: cluster)
        // An entry of each tablet awaits its commit, and then takes as much again in a memtable.
        let bytesMax = Self.bound * 5 / 4 + 2 * (followed.count + 1) * (value.count + 1_024)
        cluster.holdWritingJobs(of: 3)
        for number in 0..<150 {
            let key = Bytes(followed[number % followed.count].lower.array + [1, UInt8(number)])
            try check(cluster.put(key, value) != nil, "the other replicas commit")
            try check(node.host.space.writeMemoryBytes < bytesMax, "the follower is bounded")
        }
        cluster.run(for: .seconds(5))
        let excess = node.status(now: cluster.now).counters.memoryExcessBytes
        try check(
            excess > 0 && excess == node.host.space.writeMemoryBytes - Self.bound, "it is told")
        let dropped = node.tablets.all.reduce(0) { $0 + $1.logShare.droppedBytes }
        try check((1..<150 * value.count).contains(dropped), "no leader repeats its entries")

        cluster.releaseWritingJobs(of: 3)
        try check(cluster.awaitEqualReplicas(), "the follower catches up")
        cluster.run(for: .seconds(1))
        try check(node.status(now: cluster.now).counters.memoryExcessBytes == 0, "it has memory")
        try check(terms(in: cluster) == before, "no election starts")
    }

    @Test func `if all followers are full, writes wait for their flushes, and reads go on`() throws
    {
        let cluster = try formed(tablets: 1)
        let leader = try #require(cluster.leader())
        let (followers, before) = ((1...3).filter { $0 != leader }, terms(in: cluster))
        for node in followers { cluster.holdWritingJobs(of: node) }
        let written = (0..<100).prefix { cluster.put(Bytes("k\($0)"), value) != nil }.count
        #expect((10..<30).contains(written))
        #expect(cluster.get("k0").isAnswered)

        var result: CallResult?
        let delete = cluster.client.write(.delete(key: "k0", condition: .none))
        cluster.client.start(delete, tablet: InitialDirectory.firstTablet, within: .seconds(10)) {
            result = $0
        }
        cluster.run(for: .seconds(2))
        for node in followers { cluster.releaseWritingJobs(of: node) }
        #expect(cluster.run(within: .seconds(1)) { result?.isAnswered == true })
        #expect(cluster.awaitEqualReplicas() && terms(in: cluster) == before)
    }

    @Test func `followers with full disks take deletes, because no flush would end a pause`() throws
    {
        let cluster = try formed(tablets: 1)
        let leader = try #require(cluster.leader())
        let followers = (1...3).filter { $0 != leader }.map(cluster.host)
        for host in followers { host.disk.capacityBytes = host.disk.usedBytes }
        for number in 0..<60 {
            let delete = Operation.delete(
                key: Bytes(value.array + [UInt8(number)]), condition: .none)
            try #require(cluster.write(delete, tablet: InitialDirectory.firstTablet).isAnswered)
        }
        cluster.run(for: .seconds(1))
        // The commits need only one follower. The other one may be behind the leader's trim.
        let nodes = followers.compactMap(\.node)
        #expect(nodes.contains { $0.host.space.writeMemoryBytes > 2 * Self.bound })
        let paused = nodes.flatMap { $0.tablets.all.filter { $0.raft.dropsEntries }.map(\.id) }
        #expect(paused.isEmpty)
    }

    #if PLANTED_FAULTS
        private func findFault() {
            BrokenPromise.find(.fullFollowerTakesEntries, breaking: "the follower is bounded") {
                try `a follower that cannot flush takes no entries, and catches up later`()
            }
        }

        @Test func `the scenario finds its planted fault`() async {
            await #expect(processExitsWith: .success) { FollowerMemoryTests().findFault() }
        }
    #endif
}
