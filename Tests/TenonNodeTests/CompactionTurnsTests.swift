import TenonCore
import TenonDirectory
import TenonNodeLoop
import TenonNodeSettings
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonReplica
@testable import TenonSimulator
@testable import TenonStore

struct `Compaction turns` {
    private var turns = CompactionTurns(width: 2)
    private var running: Set<TabletID> = []

    /// Begins all compactions that get a turn.
    private mutating func begin() -> [UInt64] {
        var begun: [UInt64] = []
        while let tablet = turns.takeNext(isCompacting: running.contains) {
            if running.insert(tablet).inserted { begun.append(tablet.rawValue) }
        }
        return begun
    }

    @Test mutating func `a tablet that has compacted waits behind the others`() {
        for number: UInt64 in [5, 3, 3, 9, 7] { turns.add(TabletID(number), .usual) }
        #expect(begin() == [5, 3])
        running.remove(TabletID(5))
        turns.add(TabletID(5), .usual)
        #expect(begin() == [9])
        running = []
        #expect(begin() == [7, 5])
    }

    @Test mutating func `a deep level 0 has turns of its own, and takes no second one`() {
        for number: UInt64 in 1...3 { turns.add(TabletID(number), .usual) }
        #expect(begin() == [1, 2])
        for number: UInt64 in 3...5 { turns.add(TabletID(number), .pressing) }
        turns.add(TabletID(6), .usual)
        #expect(begin() == [3, 4])
        running.subtract([TabletID(1), TabletID(2)])
        #expect(begin() == [5, 6])
    }

    @Test mutating func `a tablet that continues with a pressing turn gives its usual one back`() {
        for number: UInt64 in 1...3 { turns.add(TabletID(number), .usual) }
        #expect(begin() == [1, 2])
        running.remove(TabletID(1))
        turns.add(TabletID(1), .pressing)
        #expect(begin() == [1, 3])
    }

    /// Returns a node with a table in each of its many tablets, and a key of each tablet.
    private func crowdedNode() throws -> (SimulatedCluster, Node, [Bytes]) {
        var options = ClusterOptions(seed: 1)
        (options.nodeCount, options.tabletCount, options.hasMasterKeys) = (1, 60, true)
        options.store.memtableBytesMax = 4 << 10
        let cluster = SimulatedCluster(options)
        let isFormed = cluster.form()
        try #require(isFormed)
        let keys = InitialDirectory.tablets(count: options.tabletCount).map {
            Bytes($0.lower.array + [1])
        }
        for key in keys { try #require(cluster.put(key, value) != nil) }
        cluster.run(for: .seconds(1))
        return (cluster, try #require(cluster.host(1).node), keys)
    }

    private let value = Bytes(Array(repeating: 1, count: 5_000))

    @Test func `a change of keys rewrites a few tablets at a time, and ends`() throws {
        let (cluster, node, keys) = try crowdedNode()
        var most = 0
        cluster.afterTurn = { _ in
            most = max(most, node.tablets.all.count { $0.store.isCompacting })
        }
        try #require(cluster.direct(.key(.enable(.aes256GCM))) == nil)
        cluster.run(for: .seconds(1))
        #expect(cluster.run(within: .seconds(60)) { node.encryptionStatus?.work == "" })
        #expect(most == node.loop.configuration.compactionTurns)
        #expect(!node.tablets.all.contains { $0.store.wantsRekeying })
        #expect(keys.allSatisfy { cluster.text(of: $0)?.utf8.count == value.count })
    }

    @Test func `a crowded node compacts level 0`() throws {
        let (cluster, node, keys) = try crowdedNode()
        for _ in 0..<30 { try #require(cluster.put(keys[7], value) != nil) }
        cluster.run(for: .seconds(1))
        let store = try #require(node.tablets.peek(cluster.tablet(holding: keys[7]))).store
        #expect(store.levels.levelZeroDepth < cluster.options.store.levelZeroTablesToCompact)
    }
}
