import TenonCore
import TenonDirectory
import TenonKV
import TenonLog
import TenonNodeSettings
import TenonSimulator
import TenonStore
import TenonTestTraits
import TenonWaiting
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonReplica
@testable import TenonRequestGate

/// Reads whose blocks fill the memory for answers still advance (Rule Q7).
@Suite(.needs(.optimisedEngine)) struct LargeReadTests {
    enum Kind: CaseIterable { case getMany, scan, watch, backup }

    private static let advance = BrokenPromise(promise: "the reads advance")
    private static let valueBytes = 32 << 10
    private let keys = (10..<22).map { Bytes("k\($0)") }
    private let cluster: SimulatedCluster
    /// A version before the first value.
    private let start: Timestamp

    /// Starts a node whose values are only on the disk, and whose answers may take seven of them.
    init() throws {
        var options = ClusterOptions(seed: 1)
        (options.nodeCount, options.blockCacheBytes) = (1, 4 << 10)
        (options.log.segmentBytes, options.log.batchBytesMax) = (1 << 20, 256 << 10)
        let cluster = SimulatedCluster(options)
        cluster.host(1).adjust = {
            $0.answerBytesMax = 7 * Self.valueBytes
            $0.answerBytesPerConnectionMax = 4 * Self.valueBytes
        }
        try #require(cluster.form())
        start = try #require(cluster.put("a", ""))
        var random = SeededGenerator(seed: 1)
        for key in keys {
            let value = (0..<Self.valueBytes).map { _ in UInt8(truncatingIfNeeded: random.next()) }
            try #require(cluster.put(key, Bytes(value)) != nil)
        }
        cluster.host(1).node?.tablets.prepare(InitialDirectory.firstTablet)?.wantFlush()
        cluster.run(for: .seconds(1))
        cluster.host(1).disk.hasWarmPages = false
        self.cluster = cluster
    }

    /// Sends all reads at once, and returns their answers.
    private func answers(to reads: [RequestBody]) throws -> [Answer] {
        let pipeline = RequestPipeline(cluster, to: 1)
        pipeline.read()
        pipeline.send(reads)
        guard cluster.run(within: .seconds(2), until: { pipeline.answers.count == reads.count })
        else { throw Self.advance }
        #expect(cluster.host(1).node?.status(now: cluster.now).counters.answerBytes == 0)
        return Array(pipeline.answers.values)
    }

    @Test func `concurrent gets load each value about once`() throws {
        let before = cluster.host(1).disk.counters.bytesRead
        let answers = try answers(to: keys.map { .get(key: $0, at: nil) })
        let loads = (cluster.host(1).disk.counters.bytesRead - before) / Self.valueBytes
        guard loads < 2 * keys.count else { throw Self.advance }
        #expect(loads >= keys.count && answers.allSatisfy { $0.valueBytes == Self.valueBytes })
    }

    @Test(arguments: Kind.allCases, [1, 6])
    func `reads that are larger than the memory are answered`(kind: Kind, count: Int) throws {
        var watch = WatchRequest(from: "k", to: nil, after: start)
        watch.mayWait = false
        let end = try #require(cluster.put("a", ""))
        let read: RequestBody =
            switch kind {
            case .getMany: .getMany(keys: keys, at: nil)
            case .scan: .scan(ScanRequest(from: "k", to: nil, limit: 100))
            case .watch: .watch(watch)
            case .backup:
                .backup(
                    BackupRequest(.values, of: KeyInterval(lower: "k"), after: nil, through: end))
            }
        let answers = try answers(to: Array(repeating: read, count: count))
        #expect(answers.allSatisfy { $0.valueBytes >= Self.valueBytes })
    }

    @Test func `the oldest write that loads blocks is never pushed out`() throws {
        let connection = try #require(cluster.host(1).node?.gate.clients.all { _ in true }.first)
        let waiter = connection.began(RequestID(1), bytes: 0, now: cluster.now)
        func write(mebibytes: Int) -> FetchingWrites.Write {
            let command = Bytes([UInt8](repeating: 0, count: mebibytes << 20))
            return FetchingWrites.Write(command: command, reads: ReadSet(), waiter: waiter)
        }
        var writes = FetchingWrites()
        let (small, large) = (write(mebibytes: 1), write(mebibytes: 64))
        let numbers = (0..<3).compactMap { _ in writes.add(small, for: BlockRead()) }
        for number in numbers.prefix(2).reversed() {
            _ = writes.take(number)
            let kept = writes.add(large, for: BlockRead(), as: number)
            #expect(kept == (number == numbers[0] ? number : nil))
        }
    }

    #if PLANTED_FAULTS
        private static func findFault() {
            BrokenPromise.find(.countedReadDropsBlocks, breaking: advance.promise) {
                try LargeReadTests().`concurrent gets load each value about once`()
            }
        }

        @Test func `the scenario finds its planted fault`() async {
            await #expect(processExitsWith: .success) { LargeReadTests.findFault() }
        }
    #endif
}
