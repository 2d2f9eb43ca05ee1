import TenonCore
import TenonDirectory
import TenonKV
import TenonLog
import TenonNodeSettings
import TenonRaft
import TenonSimulator
import TenonStore
import TenonWaiting
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonReplica
@testable import TenonReplicaHost
@testable import TenonRequestGate

/// A node counts the memory, the work and the garbage of its replicas.
@Suite struct ReplicaAccountTests {
    private func single(_ adjust: @escaping (inout NodeConfiguration) -> Void = { _ in }) throws
        -> (SimulatedCluster, Node)
    {
        var options = ClusterOptions(seed: 1)
        options.nodeCount = 1
        (options.log.segmentBytes, options.log.batchBytesMax) = (1 << 20, 256 << 10)
        let cluster = SimulatedCluster(options)
        cluster.host(1).adjust = adjust
        #expect(cluster.form())
        return (cluster, try #require(cluster.host(1).node))
    }

    private func fill(
        _ cluster: SimulatedCluster, _ count: Int, keyBytes: Int = 0, valueBytes: Int = 0
    ) {
        for number in 0..<count {
            let key = Bytes("k\(100 + number)" + String(repeating: "x", count: keyBytes))
            #expect(cluster.put(key, Bytes([UInt8](repeating: 0, count: valueBytes))) != nil)
        }
    }

    private func deleteAll(_ cluster: SimulatedCluster) {
        _ = cluster.write(.deleteRange(from: "k", to: "l"), tablet: InitialDirectory.firstTablet)
    }

    @Test func `the figures name the scan that holds garbage, and show its removal`() throws {
        let (cluster, node) = try single { $0.retention = .seconds(1) }
        func space() -> ReplicaSpace {
            let replicas = node.reading(now: cluster.now).status.dataTablets
            return ReplicaSpace(sumOf: replicas.compactMap(\.space))
        }
        fill(cluster, 30, valueBytes: 20_000)
        var scan = ScanRequest(from: "k", to: nil, limit: 20)
        guard case .answer(.page(_, let next, let point)) = cluster.call(.scan(scan)) else {
            Issue.record("no page")
            return
        }
        deleteAll(cluster)
        cluster.run(for: .seconds(4))
        #expect(space().holder == HistoryHolder(.scan, at: point.version))
        #expect(space().retainedBytes > 400_000 && space().reclaimableBytes < 50_000)
        scan.page = next
        _ = cluster.call(.scan(scan))
        cluster.run(for: .seconds(4))
        #expect(space().holder == nil && space().reclaimableBytes > 400_000)
        cluster.send(.compact(.default), to: 1)
        cluster.run(for: .seconds(2))
        #expect(space().reclaimableBytes == 0 && space().purgeBytesLeft == nil)
    }

    @Test func `the oldest hold beyond the retention is the holder`() {
        func version(_ second: UInt64) -> Timestamp {
            Timestamp(WallTime(milliseconds: second * 1_000))
        }
        var history = HistoryFloor(lastWrite: version(9_000))
        history.retention = .seconds(60)
        func holder(vote: UInt64) -> HistoryHolder? {
            history.holder(vote: version(vote), at: version(9_000).wallTime, now: .zero)
        }
        #expect(holder(vote: 8_990) == nil)
        history.backups = [BackupRecord(name: "daily", agent: "", run: 1, interval: .seconds(1))]
        history.backups[0].heldFrom = version(8_000)
        #expect(holder(vote: 8_500)?.name == "daily")
        #expect(holder(vote: 7_000)?.kind == .transaction)
    }

    @Test func `large indexes shrink the cache and the write memory, until they are purged`()
        throws
    {
        let (cluster, node) = try single {
            ($0.replicaMemoryBytes, $0.store.memtableBytesMax) = (128 << 10, 128 << 10)
            ($0.blockCacheBytes, $0.writeMemoryBytesMax) = (256 << 10, 1 << 20)
            $0.retention = .seconds(1)
        }
        func warns() -> Bool {
            node.status(now: cluster.now).warnings.contains { $0.contains("--memory") }
        }
        fill(cluster, 40, keyBytes: 40_000)
        cluster.run(for: .seconds(1))
        #expect(node.host.replicas.opening.cache.bytesMax == 64 << 10)
        #expect(node.host.space.allowance.memory.bytesMax == 256 << 10)
        #expect(warns())
        deleteAll(cluster)
        cluster.run(for: .seconds(4))
        cluster.send(.compact(.default), to: 1)
        cluster.run(for: .seconds(2))
        #expect(node.host.replicas.opening.cache.bytesMax == 256 << 10 && !warns())
    }

    @Test func `a flush for memory also frees the entries, before any write must wait`() throws {
        let (cluster, node) = try single { $0.writeMemoryBytesMax = 1 << 20 }
        // The memtable and the log each hold a copy: together over three quarters of the bound.
        fill(cluster, 21, valueBytes: 20_000)
        cluster.run(for: .seconds(1))
        let bytes = node.host.space.writeMemoryBytes
        #expect(bytes < 200_000)
    }

    @Test func `a restarted replica loads the blocks of its entries before their turn`() throws {
        let (cluster, node) = try single()
        fill(cluster, 10, valueBytes: 5_000)
        node.tablets.prepare(InitialDirectory.firstTablet)?.wantFlush()
        cluster.run(for: .seconds(1))
        for number in 100..<110 {
            #expect(cluster.put(Bytes("k\(number)"), "", if: .present) != nil)
        }
        let term = try #require(node.tablets.peek(InitialDirectory.firstTablet)).term
        cluster.crash(1)
        cluster.host(1).disk.hasWarmPages = false
        cluster.start(1)
        let tablet = try #require(cluster.host(1).node?.tablets.peek(InitialDirectory.firstTablet))
        let committed = tablet.raft.commit
        let isAhead = cluster.run(within: .seconds(2)) {
            tablet.applying.fetched.element(committed, term) != nil
                && tablet.appliedIndex.next < committed
        }
        #expect(isAhead)
    }

    @Test func `scans that pass much garbage are spread over turns`() throws {
        let (cluster, node) = try single()
        fill(cluster, 30, keyBytes: 60_000)
        deleteAll(cluster)
        let store = try #require(node.tablets.peek(InitialDirectory.firstTablet)).store
        let pipeline = RequestPipeline(cluster, to: 1)
        pipeline.read()
        pipeline.send(Array(repeating: .scan(ScanRequest(from: "k", to: nil, limit: 1)), count: 40))
        var (last, most) = (store.scanSteps, 0)
        let isAnswered = cluster.run(within: .seconds(2)) {
            (last, most) = (store.scanSteps, max(most, store.scanSteps - last))
            return pipeline.answers.count == 40
        }
        #expect(isAnswered && (7_000...30_000).contains(most), "\(most) steps in a turn")
    }

    @Test(arguments: [false, true])
    func `decompressed blocks and collected changes count as memory for answers`(isWatch: Bool)
        throws
    {
        let (cluster, node) = try single {
            ($0.store.memtableBytesMax, $0.blockCacheBytes) = (512 << 10, 4 << 10)
            $0.answerBytesPerConnectionMax = 256 << 10
        }
        fill(cluster, 16, valueBytes: 100_000)
        let pipeline = RequestPipeline(cluster, to: 1)
        pipeline.read()
        let read: RequestBody =
            isWatch
            ? .watch(WatchRequest(from: "k", to: nil, after: nil))
            : .scan(ScanRequest(from: "k", to: nil, limit: 99))
        pipeline.send(Array(repeating: read, count: 5))
        var most = 0
        let isAnswered = cluster.run(within: .seconds(4)) {
            if node.gate.memory.requestCount == 5 {
                most = max(most, node.gate.memory.answerBytes)
            }
            return pipeline.answers.count == 5
        }
        #expect(isAnswered && (500_000...2_500_000).contains(most), "\(most) B")
        for case .refusal(let refusal) in pipeline.answers.values { Issue.record("\(refusal)") }
        #expect(node.gate.memory.answerBytes == 0)
    }
}
