import TenonCore
import TenonLog
import TenonNodeLoop
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonPeerWire
@testable import TenonNode
@testable import TenonReplica
@testable import TenonReplicaHost
@testable import TenonSimulator
@testable import TenonStore

/// A snapshot continues after a cut (Rule C11).
@Suite(.needs(.optimisedEngine)) struct SnapshotCutTests {
    /// A cluster in the middle of a snapshot, with chunks on their way.
    private struct Stage {
        let cluster: SimulatedCluster
        let leader: Int
        let follower: Int
        let transfer: UInt64

        /// - Parameter chunks: the chunks that the follower has written before the cut.
        init(isEncrypted: Bool = false, values: Int = 80, chunks: UInt64 = 1) throws {
            var options = ClusterOptions.smallTables(seed: 1)
            (options.retainedLogBytes, options.hasMasterKeys) = (0, isEncrypted)
            let cluster = SimulatedCluster(options)
            try #require(cluster.form())
            cluster.run(for: .seconds(2))
            if isEncrypted {
                try #require(cluster.direct(.key(.enable(.aes256GCM))) == nil)
                cluster.run(for: .seconds(5))
            }
            let leader = try #require(cluster.leader())
            let follower = leader % 3 + 1
            cluster.crash(follower)
            var generator = SeededGenerator(seed: 1)
            for number in 0..<values {
                let value = Bytes(
                    (0..<2_000).map { _ in UInt8(truncatingIfNeeded: generator.next()) })
                try #require(cluster.put(Bytes("key\(number)"), value) != nil)
            }
            cluster.start(follower)
            var incoming: IncomingSnapshot?
            let hasBegun = cluster.run(within: .seconds(20), every: .microseconds(100)) {
                incoming = cluster.host(follower).node?.host.snapshots.incoming.transfers.first {
                    $0.key.tablet == TabletID(2)
                }
                return incoming?.written ?? 0 >= chunks
            }
            try #require(hasBegun && incoming?.phase == .receiving)
            (self.cluster, self.leader, self.follower) = (cluster, leader, follower)
            transfer = try #require(incoming).key.transfer
            cluster.isolate(follower, isBreaking: true)
        }

        /// Heals the cut, and checks that the first transfer is the one that is installed.
        func finish() throws {
            cluster.heal()
            let isInstalled = cluster.run(within: .seconds(10)) {
                let reports = cluster.host(follower).node?.host.snapshots.incoming.reports.messages(
                    to: cluster.host(leader).nodeID)
                return reports?.contains { $0.transfer == transfer && $0.state == .installed }
                    == true
            }
            guard isInstalled else { throw BrokenPromise(promise: "the snapshot continues") }
            #expect(cluster.awaitEqualReplicas())
        }
    }

    @Test(arguments: [(7, false), (7, true), (40, false)])
    func `the transfer outlasts a cut`(seconds: Int, isEncrypted: Bool) throws {
        let stage = try Stage(isEncrypted: isEncrypted)
        stage.cluster.run(for: .seconds(seconds))
        try stage.finish()
    }

    @Test func `chunks that arrive twice are written once`() throws {
        let stage = try Stage()
        stage.cluster.heal()
        stage.cluster.host(stage.follower).diskStallsUntil = stage.cluster.now + .seconds(2)
        for _ in 0..<4 {
            stage.cluster.reset(from: stage.leader, to: stage.follower, .bulk)
            stage.cluster.run(for: .milliseconds(300))
        }
        try stage.finish()
    }

    @Test func `a split during the cut reaches the follower`() throws {
        let stage = try Stage()
        stage.cluster.run(for: .seconds(2))
        try #require(stage.cluster.direct(.splitTablet(TabletID(2), at: "key4")) == nil)
        stage.cluster.run(for: .seconds(2))
        let applied = try #require(stage.cluster.status(stage.leader, TabletID(3))?.applied)
        try stage.finish()
        #expect(
            stage.cluster.run(within: .seconds(10)) {
                stage.cluster.status(stage.follower, TabletID(3))?.applied ?? 0 >= applied
            })
    }

    @Test(arguments: [false, true])
    func `a new transfer begins soon after the restart of either end`(isLeader: Bool) throws {
        let stage = try Stage()
        let node = isLeader ? stage.leader : stage.follower
        stage.cluster.run(for: .seconds(2))
        stage.cluster.crash(node)
        stage.cluster.start(node)
        stage.cluster.heal()
        #expect(stage.cluster.awaitEqualReplicas(within: .seconds(10)))
    }

    @Test(arguments: [false, true])
    func `a receiver that restarts twice is not sent its tables again`(isEncrypted: Bool) throws {
        let stage = try Stage(isEncrypted: isEncrypted, values: 300, chunks: 8)
        let (cluster, follower) = (stage.cluster, stage.follower)
        var incoming: IncomingSnapshot?
        for least in [7, 9] {
            cluster.crash(follower)
            cluster.heal()
            cluster.start(follower)
            let hasContinued = cluster.run(within: .seconds(20), every: .microseconds(200)) {
                incoming = cluster.host(follower).node?.host.snapshots.incoming.transfers.first {
                    $0.key.tablet == TabletID(2)
                }
                return incoming?.written ?? 0 >= OutgoingSnapshot.window + 2
            }
            try #require(hasContinued)
            let kept = try #require(incoming?.receiver?.keptFiles)
            #expect(kept >= least && incoming?.receiver?.expected?.file ?? .max >= kept + 2)
        }
        #expect(cluster.awaitEqualReplicas())
    }

    @Test func `the files of a snapshot that never continues are removed`() throws {
        let stage = try Stage()
        let host = stage.cluster.host(stage.follower)
        let folder = try #require(host.node?.tablets.peek(TabletID(2))?.status.incomingDirectory)
        for node in 1...3 where node != stage.follower { stage.cluster.crash(node) }
        stage.cluster.run(for: OutgoingSnapshot.patienceAfterCut + .seconds(2))
        #expect(try host.disk.exists(folder))
        stage.cluster.run(for: SnapshotRemains.patience)
        #expect(try !host.disk.exists(folder))
    }

    @Test func `the number of kept files travels with the progress`() throws {
        var progress = SnapshotProgress(
            tablet: TabletID(2), transfer: 1, chunk: 2, state: .received)
        progress.keptFiles = 258
        var writer = ByteWriter()
        NodeMessage.snapshotProgress(progress).encode(to: &writer)
        #expect(writer.bytes.suffix(5) == [3, 2, 1, 0, 0])
        var reader = ByteReader(writer.take())
        #expect(try reader.uint8() == 8 && SnapshotProgress(from: &reader) == progress)
    }

    @Test func `both ends give up after a long cut`() throws {
        let stage = try Stage()
        stage.cluster.run(for: OutgoingSnapshot.patienceAfterCut + .seconds(2))
        #expect(stage.cluster.hosts.allSatisfy { $0.node?.host.snapshots.isEmpty == true })
    }

    @Test func `a failed load from before a cut blames no file of the repeated chunks`() {
        let files = ["first", "second"].map {
            SnapshotFile(name: $0, bytes: 1, checksum: CRC32C([]))
        }
        let manifest = SnapshotManifest(
            files: files, flush: FlushRecord(index: LogIndex(1), term: Term(1), payload: ""))
        var transfer = OutgoingSnapshot(
            key: SnapshotKey(tablet: TabletID(2), peer: NodeID(2), transfer: 1),
            follower: ReplicaID(2), directory: "/", applied: LogIndex(1), now: .zero)
        transfer.begin(
            SnapshotReader(fileSystem: SimulatedDisk(seed: 1), directory: "/", manifest: manifest),
            opening: .begin(manifest), now: .zero)
        _ = transfer.takeLoad()
        _ = transfer.didLoad(next: SnapshotPosition(file: 1, offset: 0))
        _ = transfer.takeLoad()
        var uncut = transfer
        transfer.linkDown()
        _ = transfer.linkUp()
        _ = transfer.acknowledge(0, now: .zero)
        let blamed = [uncut.didFailToLoad(), transfer.didFailToLoad()]
        #expect(blamed == ["second", nil])
    }

    @Test func `two snapshots arrive on a slow line`() throws {
        var options = ClusterOptions(seed: 1)
        (options.retainedLogBytes, options.log) = (0, LogConfiguration())
        let cluster = SimulatedCluster(options)
        try #require(cluster.form() && cluster.direct(.splitTablet(TabletID(2), at: "b")) == nil)
        cluster.run(for: .seconds(3))
        cluster.crash(3)
        var generator = SeededGenerator(seed: 1)
        for key in ["a1", "a2", "b1", "b2"] as [Bytes] {
            let noise = (0..<300_000).map { _ in UInt8(truncatingIfNeeded: generator.next()) }
            try #require(cluster.put(key, Bytes(noise)) != nil)
        }
        for tablet in cluster.hosts.flatMap({ $0.node?.tablets.all ?? [] }) { tablet.wantFlush() }
        for host in cluster.hosts { host.node?.tablets.touchAll() }
        cluster.run(for: .seconds(3))
        SimulatedLine(from: [1, 2], in: cluster, kilobits: 160, buffer: .milliseconds(200))
        cluster.start(3)
        let hasArrived = cluster.run(within: .seconds(100), every: .seconds(1)) {
            cluster.host(3).node?.loop.counters.snapshotsInstalled ?? 0 >= 2
        }
        guard hasArrived else { throw BrokenPromise(promise: "the snapshots arrive") }
    }

    #if PLANTED_FAULTS
        @Test func `the scenario finds its planted faults`() async {
            await #expect(processExitsWith: .success) {
                BrokenPromise.find(.slowLineEndsSnapshots, breaking: "the snapshots arrive") {
                    try SnapshotCutTests().`two snapshots arrive on a slow line`()
                }
                for fault in [PlantedFault.snapshotStartsAgain, .snapshotSkipsLostChunks] {
                    BrokenPromise.find(fault, breaking: "the snapshot continues") {
                        try SnapshotCutTests().`the transfer outlasts a cut`(
                            seconds: 7, isEncrypted: false)
                    }
                }
            }
        }
    #endif
}
