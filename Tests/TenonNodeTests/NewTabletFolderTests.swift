import TenonCore
import TenonNodeLoop
import TenonPeerWire
import TenonRaft
import TenonSimulator
import TenonWire
import Testing

@testable import TenonKV
@testable import TenonNode
@testable import TenonReplica
@testable import TenonReplicaHost
@testable import TenonStore

extension NewReplica {
    /// The folder that a job fills; nil if there is none.
    fileprivate var folderUnderWay: String? {
        if case .making(_, let folder) = self { folder } else { nil }
    }
}

/// The folder of a half, while its tablet is split and nothing else knows of it.
struct `The folder of a newTablet` {
    private static let whole = TabletID(2)
    private static let newTablet = TabletID(3)
    private static let tablets = SimulatedHost.directory + "/cell-0/tablets"

    /// A cluster that is told to split its tablet.
    private func splitting(_ seed: UInt64) -> SimulatedCluster {
        let cluster = SimulatedCluster(ClusterOptions(seed: seed))
        #expect(cluster.form())
        for letter in "abcmnoxyz" { #expect(cluster.put(Bytes("\(letter)"), "v") != nil) }
        #expect(cluster.direct(.splitTablet(Self.whole, at: "m")) == nil)
        return cluster
    }

    private func comes(_ cluster: SimulatedCluster, _ condition: @escaping () -> Bool) -> Bool {
        cluster.run(within: .seconds(20), every: .microseconds(20), until: condition)
    }

    @Test func `one whose files rot before it is opened begins anew, and gets all by a snapshot`()
        throws
    {
        let cluster = splitting(21)
        #expect(comes(cluster) { cluster.host(3).node?.host.replicas.recording[Self.whole] != nil })
        let disk = cluster.host(3).disk
        let folder = try #require(try disk.list(Self.tablets).first { $0.hasPrefix("3-") })
        disk.flipBit(1, at: 20, of: "\(Self.tablets)/\(folder)/MANIFEST")
        let isWhole = comes(cluster) {
            guard let newTablet = cluster.host(3).node?.tablets.prepare(Self.newTablet) else {
                return false
            }
            return newTablet.machine.appliedIndex > newTablet.record.birth.index
        }
        #expect(isWhole)
        let counters = try #require(cluster.host(3).node).counters
        #expect(counters.snapshotsInstalled > 0)
        let isAsideGone = comes(cluster) {
            (try? disk.list(Self.tablets))?.contains { $0.hasSuffix(".damaged") } == false
        }
        #expect(isAsideGone)
        let isEqual = cluster.awaitEqualReplicas()
        #expect(isEqual)
        #expect(cluster.text(of: "x") == "v")
    }

    @Test func `the job that opens one does not use the node's block cache`() throws {
        let cluster = splitting(24)
        #expect(comes(cluster) { cluster.host(1).node?.tablets.peek(Self.newTablet) != nil })
        let node = try #require(cluster.host(1).node)
        let tablet = try #require(node.tablets.peek(Self.newTablet))
        let isSharedOnLoop = tablet.store.cache.shared === node.host.replicas.opening.cache
        #expect(isSharedOnLoop)
        var record = tablet.record
        record.tablet = TabletID(99)
        let opened = try node.host.replicas.opening.openNew(record)
        let isSharedInJob = opened.store.cache.shared === node.host.replicas.opening.cache
        #expect(!isSharedInJob)
    }

    @Test func `one with the only copy stays in its place when it is damaged`() throws {
        var options = ClusterOptions(seed: 23)
        options.nodeCount = 1
        let cluster = SimulatedCluster(options)
        #expect(cluster.form())
        #expect(cluster.put("x", "v") != nil)
        #expect(cluster.direct(.splitTablet(Self.whole, at: "m")) == nil)
        #expect(comes(cluster) { cluster.host(1).node?.host.replicas.recording[Self.whole] != nil })
        let disk = cluster.host(1).disk
        let folder = try #require(try disk.list(Self.tablets).first { $0.hasPrefix("3-") })
        disk.flipBit(1, at: 20, of: "\(Self.tablets)/\(folder)/MANIFEST")
        cluster.run(for: .seconds(1))
        for _ in 0..<2 {
            cluster.crash(1)
            cluster.start(1)
            let statuses = try #require(cluster.host(1).node?.status(now: cluster.now).tablets)
            #expect(statuses.first { $0.tablet == Self.newTablet }?.role == "quarantined")
            let folders = try disk.list(Self.tablets).filter { $0.hasPrefix("3-") }
            #expect(folders == [folder])
        }
    }

    @Test func `one that is being filled goes with the tablet`() throws {
        let cluster = splitting(22)
        let isFilling = comes(cluster) {
            cluster.host(3).node?.tablets.prepare(Self.whole)?.split.newReplica.folderUnderWay
                != nil
        }
        #expect(isFilling)
        let node = try #require(cluster.host(3).node)
        let tablet = try #require(node.tablets.prepare(Self.whole))
        let folder = try #require(tablet.split.newReplica.folderUnderWay)
        // Nobody is there to tell it to make the half in another way.
        for other in 1...2 { cluster.crash(other) }
        node.host.replicas.remove(Self.whole, tablet.replica, provedBy: .last, now: cluster.now)
        cluster.run(for: .seconds(2))
        #expect(cluster.host(3).isRunning)
        let remains = try cluster.host(3).disk.exists(folder)
        #expect(!remains)
    }
}
