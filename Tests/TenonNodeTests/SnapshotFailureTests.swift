import TenonCore
import TenonDirectory
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonPeerWire
@testable import TenonNode
@testable import TenonReplicaHost
@testable import TenonSimulator
@testable import TenonStore

/// Snapshots while a disk takes no more files, or a link loses messages.
@Suite(.needs(.optimisedEngine)) struct `A snapshot on a failing disk or link` {
    /// Returns a cluster with a leader and a stopped follower, which needs a snapshot.
    private func formed() throws -> (cluster: SimulatedCluster, leader: Int, follower: Int) {
        var options = ClusterOptions.smallTables(seed: 1)
        options.retainedLogBytes = 16 << 10
        let cluster = SimulatedCluster(options)
        #expect(cluster.form())
        let leader = try #require(cluster.leader())
        let follower = leader % 3 + 1
        cluster.crash(follower)
        fill(cluster, prefix: "key", count: 120)
        #expect(try #require(cluster.status(leader)).first > 20, "the log was trimmed")
        return (cluster, leader, follower)
    }

    /// Writes `count` random values of 2,000 bytes.
    private func fill(_ cluster: SimulatedCluster, prefix: Bytes, count: Int) {
        var generator = SeededGenerator(seed: 1)
        for number in 0..<count {
            let value = Bytes((0..<2_000).map { _ in UInt8(truncatingIfNeeded: generator.next()) })
            let version = cluster.put(Bytes(prefix.array + "\(number)".utf8), value)
            #expect(version != nil)
        }
    }

    private func notices(of host: Int, with text: String, _ cluster: SimulatedCluster) -> Int {
        cluster.host(host).notices.count { $0.text.contains(text) }
    }

    /// Seed 66000935 of the simulator.
    @Test(arguments: [IncomingSnapshot.Phase.receiving, .installing])
    func `a transfer continues when the link for its progress messages returns`(
        phase: IncomingSnapshot.Phase
    ) throws {
        let (cluster, leader, follower) = try formed()
        let sender = try #require(cluster.host(leader).node)
        cluster.start(follower)
        let isInPhase = cluster.run(within: .seconds(20), every: .microseconds(100)) {
            cluster.host(follower).node?.host.snapshots.incoming.transfers.first?.phase == phase
        }
        try #require(isInPhase)
        cluster.cut(from: follower, to: leader)
        cluster.reset(from: follower, to: leader, .consensus)
        cluster.run(for: .milliseconds(300))
        let waiting = sender.host.snapshots.outgoing.transfers.count
        #expect(waiting == 1)

        cluster.heal([(follower, leader)])
        let isSent = cluster.run(within: .seconds(5)) { sender.counters.snapshotsSent == 1 }
        try #require(isSent)
        #expect(cluster.awaitEqualReplicas(within: .seconds(5)))
    }

    /// Returns a cluster of five nodes. Node 1 leads several tablets, and the stopped nodes 2 and 3
    /// need a snapshot of each tablet.
    private func formedWithTwoAbsentNodes() throws -> SimulatedCluster {
        var options = ClusterOptions.smallTables(seed: 1)
        (options.nodeCount, options.tabletCount, options.retainedLogBytes) = (5, 12, 16 << 10)
        let cluster = SimulatedCluster(options)
        let isFormed = cluster.form()
        try #require(isFormed)
        for node in [2, 3] { cluster.crash(node) }
        for tablet in InitialDirectory.tablets(count: options.tabletCount) {
            fill(cluster, prefix: tablet.lower, count: 40)
        }
        return cluster
    }

    @Test func `a node sends at most two snapshots at a time`() throws {
        let cluster = try formedWithTwoAbsentNodes()
        let sender = try #require(cluster.host(1).node)
        for node in [2, 3] { cluster.start(node) }
        var most = 0
        let areSent = cluster.run(within: .seconds(10)) {
            most = max(most, sender.host.snapshots.outgoing.transfers.count)
            return sender.counters.snapshotsSent >= 3
        }
        #expect(areSent && most == 2)
    }

    @Test func `transfers to a node behind a relay leave room for other nodes`() throws {
        let cluster = try formedWithTwoAbsentNodes()
        let sender = try #require(cluster.host(1).node)
        cluster.start(2)
        let hasBegun = cluster.run(within: .seconds(10)) {
            !sender.host.snapshots.outgoing.transfers.isEmpty
        }
        try #require(hasBegun)
        cluster.cut(from: 2, to: 1)
        // The transfers from before the cut end, and new transfers begin.
        cluster.run(for: OutgoingSnapshot.patience + .seconds(2))

        let before = sender.counters.snapshotsSent
        cluster.start(3)
        let isSent = cluster.run(within: .seconds(10)) { sender.counters.snapshotsSent > before }
        #expect(isSent)
    }

    @Test func `transfers to a node with a hung disk leave room for other nodes`() throws {
        let cluster = try formedWithTwoAbsentNodes()
        let sender = try #require(cluster.host(1).node)
        cluster.start(2)
        let areBothBegun = cluster.run(within: .seconds(10), every: .microseconds(100)) {
            sender.host.snapshots.outgoing.transfers.count == 2
        }
        try #require(areBothBegun)
        cluster.host(2).diskStallsUntil = cluster.now + .seconds(60)
        let before = sender.counters.snapshotsSent
        cluster.start(3)
        let isSent = cluster.run(within: .seconds(12)) { sender.counters.snapshotsSent > before }
        #expect(isSent)
        #expect(sender.host.snapshots.outgoing.transfers.count { $0.key.peer == NodeID(2) } == 1)
    }

    @Test func `only a transfer whose chunks stay unwritten is stuck`() {
        let key = SnapshotKey(tablet: TabletID(2), peer: NodeID(2), transfer: 1)
        let (start, late) = (Instant.zero, Instant.zero + .seconds(10))
        var transfer = OutgoingSnapshot(
            key: key, follower: ReplicaID(2), directory: "", applied: .zero, now: start)
        #expect(!transfer.isStuck(now: late))
        let manifest = SnapshotManifest(
            files: [SnapshotFile(name: "table", bytes: 1, checksum: CRC32C([]))],
            flush: FlushRecord(index: LogIndex(1), term: Term(1), payload: ""))
        transfer.begin(
            SnapshotReader(fileSystem: SimulatedDisk(seed: 1), directory: "/", manifest: manifest),
            opening: .begin(manifest), now: start)
        _ = transfer.takeLoad()
        _ = transfer.didLoad(next: nil)
        #expect(transfer.isStuck(now: late) && !transfer.isStuck(now: start + .seconds(4)))

        var resumed = transfer
        resumed.linkDown()
        #expect(resumed.isStuck(now: start))
        _ = resumed.linkUp()
        #expect(!resumed.isStuck(now: late))

        _ = transfer.acknowledge(1, now: start)
        #expect(!transfer.isStuck(now: late), "the receiver installs the snapshot")
    }

    @Test func `a leader that cannot make a checkpoint tries again once per second`() throws {
        let (cluster, leader, follower) = try formed()
        let disk = cluster.host(leader).disk
        disk.inject(DiskFault(.failWrite, on: "/snapshots/", count: 1_000_000))
        cluster.start(follower)
        let hasFailed = cluster.run(within: .seconds(20)) {
            notices(of: leader, with: "tried again in a second", cluster) > 0
        }
        #expect(hasFailed)
        cluster.run(for: .seconds(5))
        let attempts = notices(of: leader, with: "tried again in a second", cluster)
        #expect((4...6).contains(attempts), "\(attempts) attempts")
        disk.removeFaults()
        #expect(cluster.awaitEqualReplicas(within: .seconds(60)))
    }

    @Test func `a node that cannot store a snapshot deletes it, and gets the next after a pause`()
        throws
    {
        let (cluster, leader, follower) = try formed()
        let disk = cluster.host(follower).disk
        disk.inject(DiskFault(.failWrite, on: "/incoming/", count: 1_000_000))
        cluster.start(follower)
        let hasFailed = cluster.run(within: .seconds(20)) {
            cluster.host(follower).noticed("the snapshot is given up")
        }
        #expect(hasFailed)
        cluster.run(for: .seconds(1))
        let tablets = SimulatedHost.directory + "/cell-0/tablets"
        let folder = try #require(try disk.list(tablets).first { $0.hasPrefix("2-") })
        #expect(try !disk.exists("\(tablets)/\(folder)/incoming"))
        cluster.run(for: .seconds(7))
        let attempts = notices(of: leader, with: "needs a snapshot", cluster)
        #expect((2...5).contains(attempts), "\(attempts) attempts")
        disk.removeFaults()
        #expect(cluster.awaitEqualReplicas(within: .seconds(60)))
    }
}
