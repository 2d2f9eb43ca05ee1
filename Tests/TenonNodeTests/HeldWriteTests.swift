import TenonCore
import TenonLog
import TenonNodeSettings
import TenonRaft
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonReplica
@testable import TenonReplicaHost
@testable import TenonStore
@testable import TenonSimulator

/// Clients write faster than the store merges, and do not stop.
@Suite(.needs(.optimisedEngine)) struct `Writes that never stop` {
    /// Forty clients, each of which begins its next write when the last one is answered.
    private final class Writers {
        private let cluster: SimulatedCluster
        private(set) var written = 0
        private(set) var failures: [CallResult] = []
        var isStopped = false

        init(_ cluster: SimulatedCluster) {
            self.cluster = cluster
            for number in 0..<40 { write(cluster.makeClient(), number) }
        }

        private func write(_ client: SimulatedClient, _ number: Int) {
            guard !isStopped else { return }
            let key = Bytes("key \(number * 7_919 % 10_007)")
            let value = Bytes([UInt8](repeating: UInt8(number % 251), count: 2_000))
            client.start(
                client.write(.put(key: key, value: value, condition: .none)),
                tablet: TabletID(2), within: .seconds(10)
            ) { [self] result in
                if case .answer(.outcome(.written, _)) = result {
                    written += 1
                } else {
                    failures.append(result)
                }
                write(client, number + 40)
            }
        }
    }

    /// Flushes and compactions take hundreds of milliseconds, compactions by far the most.
    private func slowStores() -> ClusterOptions {
        var options = ClusterOptions(seed: 21)
        options.bulkDelay = .milliseconds(10)...(.milliseconds(20))
        // One turn's writes of all clients go into one entry.
        options.log.segmentBytes = 4 << 20
        options.log.batchBytesMax = 1 << 20
        options.store.memtableBytesMax = 64 << 10
        options.store.tableBytesMax = 64 << 10
        options.store.levelBytesBase = 4 << 20
        options.store.sliceBytes = 16 << 10
        options.store.levelZeroTablesToCompact = 4
        options.store.levelZeroTablesSlow = 6
        options.store.levelZeroTablesStall = 12
        return options
    }

    @Test func `level 0 keeps its bound, no write is refused, and the leader stays`() throws {
        Coverage.clear()
        let cluster = SimulatedCluster(slowStores())
        #expect(cluster.form())
        let leader = try #require(cluster.leader())
        let writers = Writers(cluster)
        var most = 0
        for _ in 0..<20 {
            cluster.run(for: .seconds(1))
            let store = cluster.host(leader).node?.tablets.peek(TabletID(2))?.store
            // The bound holds for sessions and for user keys separately, because no read sees both.
            most = max(most, store?.levels.levelZeroDepth ?? 0)
        }
        #expect(most <= 12)
        #expect(writers.written > 1_000)
        #expect(Coverage.count(of: .writeHeldForStore) > 0)
        #expect(writers.failures.isEmpty, "\(writers.failures.prefix(3))")
        #expect(cluster.leader() == leader)
        writers.isStopped = true
        #expect(cluster.awaitEqualReplicas(within: .seconds(60)))
    }

    /// Returns the most memory that the leader's memtables and entries use under constant writes.
    private func peakMemory(bound: Int) throws -> Int {
        var options = slowStores()
        options.store.memtableBytesMax = 64 << 20
        options.store.sliceBytes = 256 << 10
        options.store.tableBytesMax = 4 << 20
        options.writeMemoryBytesMax = bound
        let cluster = SimulatedCluster(options)
        #expect(cluster.form())
        let leader = try #require(cluster.leader().flatMap { cluster.host($0).node })
        let writers = Writers(cluster)
        var peak = 0
        while writers.written < 8_000, writers.failures.isEmpty {
            cluster.run(for: .milliseconds(10))
            peak = max(peak, leader.host.space.allowance.memory.bytes)
        }
        #expect(writers.failures.isEmpty, "\(writers.failures.prefix(3))")
        return peak
    }

    @Test func `memtables and entries stay near the bound of the node`() throws {
        #expect(try peakMemory(bound: 1 << 30) > 16 << 20)
        #expect(try peakMemory(bound: 8 << 20) < 10 << 20)
    }

    @Test func `other tablets free the log while one tablet holds the oldest segment`() throws {
        var options = ClusterOptions(seed: 22)
        (options.nodeCount, options.tabletCount) = (1, 2)
        options.store.memtableBytesMax = 64 << 20
        let cluster = SimulatedCluster(options)
        #expect(cluster.form())
        let value = Bytes([UInt8](repeating: 7, count: 8_000))
        for _ in 0..<20 { #expect(cluster.put("0", value) != nil) }
        // The flush of the first tablet never ends, so its entries stay.
        let process = try #require(cluster.host(1).process)
        cluster.holdWritingJobs(of: 1)
        process.node.tablets.prepare(cluster.tablet(holding: "0"))?.storeWork.wantFlush()
        #expect(cluster.put("0", "") != nil)
        #expect(cluster.run(within: .seconds(1)) { process.heldWritingJobs?.count == 1 })
        process.heldWritingJobs = nil
        for _ in 0..<100 { try #require(cluster.put(Bytes([0xF0]), value) != nil) }
    }

    @Test func `if all nodes flush too slowly, writes get overloaded and never diskFull`() throws {
        var options = ClusterOptions(seed: 23)
        options.store.memtableBytesMax = 64 << 20
        let cluster = SimulatedCluster(options)
        #expect(cluster.form())
        let leader = try #require(cluster.leader().flatMap { cluster.host($0).node })
        for node in 1...3 { cluster.holdWritingJobs(of: node) }
        let writers = Writers(cluster)
        #expect(
            cluster.run(within: .seconds(20)) { leader.host.space.allowance.shortage.isLasting })
        cluster.run(for: .seconds(12))
        let reasons = writers.failures.compactMap { failure -> Refusal.Reason? in
            switch failure {
            case .notApplied(let refusal), .unknown(let refusal): refusal?.reason
            default: nil
            }
        }
        #expect(reasons.contains(.overloaded) && !reasons.contains(.diskFull))
        for node in 1...3 { cluster.releaseWritingJobs(of: node) }
        let written = writers.written
        #expect(cluster.run(within: .seconds(5)) { writers.written > written + 100 })
    }

    @Test func `if only the followers flush too slowly, the leader names the cause`() throws {
        var options = ClusterOptions(seed: 23)
        options.store.memtableBytesMax = 64 << 20
        let cluster = SimulatedCluster(options)
        #expect(cluster.form())
        let leader = try #require(cluster.leader())
        let tablet = try #require(cluster.host(leader).node?.tablets.peek(TabletID(2)))
        let followers = (1...3).filter { $0 != leader }
        for node in followers { cluster.holdWritingJobs(of: node) }
        let value = Bytes([UInt8](repeating: 7, count: 8_000))
        for _ in 0..<1_000 {
            if cluster.put("a", value, within: .seconds(1)) == nil { break }
            // Dense writes would make one follower spare, and this small log would drop the entries
            // that it waits for. Both followers must get every entry to fill their logs.
            cluster.run(for: .milliseconds(100))
        }
        try #require(cluster.run(within: .seconds(20)) { tablet.raft.logSpace == .nowhere })

        let put = Operation.put(key: "b", value: value, condition: .none)
        switch cluster.write(put, tablet: TabletID(2), within: .milliseconds(500)) {
        case .notApplied(let refusal), .unknown(let refusal):
            #expect(refusal?.reason == .overloaded)
        case .answer(let answer): Issue.record("\(answer) instead of a refusal")
        }
        #expect(cluster.leader() == leader && !tablet.logShare.isShort)
        for node in followers { cluster.releaseWritingJobs(of: node) }
        #expect(cluster.run(within: .seconds(5)) { tablet.raft.logSpace == .here })
        #expect(cluster.put("b", value) != nil)
    }

    @Test func `a log that is short gets room, and one whose node cannot write tables does not`() {
        var shortage = LogShortage()
        func noteRefusal(isShort: Bool, canFlush: Bool, second: Int) -> Bool {
            shortage.note(
                isShort: isShort, canFlush: canFlush, now: .zero + .seconds(100 + second))
        }
        #expect(!noteRefusal(isShort: false, canFlush: true, second: 0))
        #expect(noteRefusal(isShort: true, canFlush: true, second: 0))
        #expect(shortage.isShort && !shortage.isLasting)
        #expect(noteRefusal(isShort: true, canFlush: false, second: 0))
        #expect(shortage.isLasting)
        #expect(noteRefusal(isShort: false, canFlush: true, second: 1))
        #expect(noteRefusal(isShort: true, canFlush: true, second: 2))
        #expect(!noteRefusal(isShort: true, canFlush: true, second: 11))
        #expect(noteRefusal(isShort: true, canFlush: true, second: 12))
        #expect(shortage.isLasting, "nobody knows what keeps the log from getting room")
    }
}
