import TenonCore
import TenonDirectory
import TenonKV
import TenonRaft
import TenonSimulator
import TenonStore
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonReplica

@Suite("The disk space of a node")
struct DiskSpaceTests {
    private let tablet = InitialDirectory.firstTablet

    private func makeCluster(retention: TimeSpan = .seconds(2)) throws -> SimulatedCluster {
        var options = ClusterOptions(seed: 1)
        options.retention = retention
        options.isLogReserved = true
        options.retainedLogBytes = 16 << 10
        options.store.memtableBytesMax = 64 << 10
        options.store.tableBytesMax = 64 << 10
        let cluster = SimulatedCluster(options)
        try #require(cluster.form())
        return cluster
    }

    private func key(_ number: Int) -> Bytes { Bytes("k\(1_000 + number)") }

    /// 4,000 bytes that do not shrink.
    private func value(_ number: Int) -> Bytes {
        var draws = SeededGenerator(seed: UInt64(number))
        var writer = ByteWriter()
        for _ in 0..<500 { writer.uint64(draws.next()) }
        return Bytes(writer.take())
    }

    private func replicas(_ cluster: SimulatedCluster) throws -> [Tablet] {
        try (1...3).map { try #require(cluster.host($0).node?.tablets.peek(tablet)) }
    }

    private func delete(_ numbers: some Sequence<Int>, in cluster: SimulatedCluster) {
        for number in numbers {
            let result = cluster.write(.delete(key: key(number), condition: .none), tablet: tablet)
            if case .answer(.outcome(.deleted(_, found: true), _)) = result { continue }
            Issue.record("the delete of \(number) gave \(result)")
        }
    }

    @Test func `a resting tablet gives the space of deleted values back`() throws {
        let cluster = try makeCluster()
        for number in 0..<100 { try #require(cluster.put(key(number), value(number)) != nil) }
        delete((0..<100).filter { $0 % 10 != 0 }, in: cluster)
        #expect(try replicas(cluster).allSatisfy { $0.store.status.diskBytes > 300_000 })
        cluster.run(for: .seconds(8))
        for replica in try replicas(cluster) {
            #expect(replica.store.status.diskBytes <= 60_000)
            #expect(replica.figures.isResting)
        }
    }

    @Test(arguments: ["range", "keys"])
    func `after a delete, full disks take writes again`(way: String) throws {
        let cluster = try makeCluster()
        for host in cluster.hosts { host.disk.capacityBytes = host.disk.usedBytes + 600_000 }
        var count = 0
        while count < 1_000, cluster.put(key(count), value(count)) != nil {
            count += 1
            cluster.run(for: .milliseconds(50))
        }
        #expect((90...150).contains(count))
        if way == "range" {
            _ = cluster.write(.deleteRange(from: key(2), to: nil), tablet: tablet)
        } else {
            delete(stride(from: 0, to: count, by: 2), in: cluster)
        }
        cluster.run(for: .seconds(8))
        for number in 500..<520 {
            #expect(cluster.put(key(number), value(number)) != nil)
            cluster.run(for: .milliseconds(50))
        }
        #expect(cluster.put(key(1), "", if: .value(value(1))) != nil)
        #expect(try replicas(cluster).allSatisfy { $0.store.status.counters.abandonedJobs == 0 })
    }

    @Test func `a restart does not prolong the retention`() throws {
        let cluster = try makeCluster(retention: .seconds(20))
        let early = try #require(cluster.put("a", "1"))
        cluster.run(for: .seconds(15))
        try #require(cluster.put("b", "1") != nil && cluster.awaitEqualReplicas())
        for node in 1...3 { #expect(cluster.ask(node, .compact(.default)) == .done) }
        cluster.run(for: .seconds(1))
        #expect(try replicas(cluster).allSatisfy { $0.store.newestFlushedVersion > early })
        for node in 1...3 { cluster.crash(node) }
        cluster.startAll()
        cluster.run(for: .seconds(7))
        #expect(try replicas(cluster).allSatisfy { $0.machine.historyFloor == early })
    }
}
