import TenonCore
import TenonDirectory
import TenonLog
import TenonNodeLoop
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonReplica
@testable import TenonReplicaHost
@testable import TenonSimulator
@testable import TenonStore

/// Flushes for log space and for memory take turns (Rule L6).
@Suite(.needs(.optimisedEngine)) struct `Flush turns` {
    private let width = FlushTurns.widths.lowerBound
    private let many = (1...5_000).map { TabletID($0) }

    @Test func `a few tablets need no turns`() {
        var turns = FlushTurns()
        let few = [TabletID(9), TabletID(2)]
        #expect(turns.begin(among: few, now: .zero) { _ in true } == few)
    }

    @Test func `each flush that ends makes room for the next tablet`() {
        var turns = FlushTurns()
        #expect(turns.begin(among: many, now: .zero) { _ in true } == Array(many[..<width]))
        #expect(turns.begin(among: many, now: .zero) { _ in true }.isEmpty)
        #expect(turns.begin(among: many, now: .zero) { $0 != many[3] } == [many[width]])
    }

    @Test func `a fast disk gets more turns, and every tablet gets one`() {
        var turns = FlushTurns()
        let rounds = (0..<9).map { _ in turns.begin(among: many, now: .zero) { _ in false } }
        #expect(rounds.map(\.count).suffix(6) == [512] + Array(repeating: 1_024, count: 5))
        #expect(Set(rounds.joined()).count == many.count)
    }

    @Test func `slow flushes that end together get no more turns`() {
        var turns = FlushTurns()
        let rounds = (0..<4).map { second in
            turns.begin(among: many, now: .zero + .seconds(second)) { _ in false }
        }
        #expect(rounds.map(\.count) == Array(repeating: width, count: 4))
    }

    @Test func `flushes that never end stop no others`() {
        var turns = FlushTurns()
        _ = turns.begin(among: many, now: .zero) { _ in true }
        let later = turns.begin(among: many, now: .zero + .seconds(10)) { _ in true }
        #expect(later == Array(many[width..<2 * width]))
    }

    @Test func `a node with a full log does not flush all its tablets together`() throws {
        var options = ClusterOptions(seed: 1)
        (options.nodeCount, options.tabletCount) = (1, 6 * width)
        (options.log.segmentBytes, options.log.batchBytesMax) = (1 << 20, 256 << 10)
        let cluster = SimulatedCluster(options)
        let isFormed = cluster.form()
        try #require(isFormed)
        let node = try #require(cluster.host(1).node)
        let keys = InitialDirectory.tablets(count: options.tabletCount).map(\.lower)
        let value = Bytes(Array(repeating: 1, count: 1_000))
        var most = 0
        cluster.afterTurn = { _ in
            guard node.loop.log.status.wantsTrimming else { return }
            most = max(most, node.tablets.all.count { !$0.store.canFreeze })
        }
        for number in 0..<10_000 where most == 0 {
            _ = cluster.put(Bytes(keys[number % keys.count].array + [1]), value)
        }
        cluster.run(for: .milliseconds(50))
        #expect((1...2 * width).contains(most))
    }

    @Test func `with full memory, tablets wait for their turns without writing`() throws {
        let bound = 2 << 20
        var options = ClusterOptions(seed: 1)
        (options.nodeCount, options.tabletCount) = (1, 4 * width)
        options.writeMemoryBytesMax = bound
        (options.log.segmentBytes, options.log.batchBytesMax) = (4 << 20, 1 << 20)
        let cluster = SimulatedCluster(options)
        let isFormed = cluster.form()
        try #require(isFormed)
        let node = try #require(cluster.host(1).node)
        let keys = InitialDirectory.tablets(count: options.tabletCount).map {
            Bytes($0.lower.array + [1])
        }
        let value = Bytes(Array(repeating: 1, count: 1_000))
        var (clients, written) = ([SimulatedClient](), 0)
        let largest = try #require(keys.last)
        try #require(cluster.put(largest, Bytes(Array(repeating: 1, count: 20_000))) != nil)
        cluster.holdWritingJobs(of: 1)
        for _ in 0..<10 {
            for key in keys {
                let client = cluster.makeClient()
                let put = client.write(.put(key: key, value: value, condition: .none))
                clients.append(client)
                client.start(put, tablet: cluster.tablet(holding: key), within: .seconds(10)) {
                    if case .answer(.outcome(.written, _)) = $0 { written += 1 }
                }
            }
            cluster.run(for: .milliseconds(50))
        }
        // Tablets whose writes wait have 16 further turns.
        #expect(node.tablets.all.count { !$0.store.canFreeze } == width + 16)
        #expect(node.tablets.peek(cluster.tablet(holding: largest))?.store.canFreeze == false)
        #expect((bound..<bound * 3 / 2).contains(node.host.space.writeMemoryBytes))
        cluster.releaseWritingJobs(of: 1)
        #expect(cluster.run(within: .seconds(5)) { written == clients.count })
        // No tablet keeps an old shortage, behind which its next write would wait.
        cluster.run(for: .seconds(1))
        #expect(!node.tablets.all.contains { $0.logShare.isMemoryFull })
    }
}
