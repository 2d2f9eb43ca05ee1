import TenonCore
import TenonNodeLoop
import TenonPeerWire
import TenonRaft
import TenonStore
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonDataDirectory
@testable import TenonNode
@testable import TenonReplica
@testable import TenonReplicaHost
@testable import TenonSimulator

/// A node that was away gets the entries that it has missed, from the disk (Rule C17).
@Suite(.needs(.optimisedEngine)) struct ArchiveTests {
    /// A cluster with 400 kB of data, of which a follower has missed the last writes.
    private struct Stage {
        let cluster: SimulatedCluster
        let (leader, absent): (Int, Int)
        private var generator = SeededGenerator(seed: 1)

        init(missing count: Int = 30, isEncrypted: Bool = false, memory: Int = 1 << 30) throws {
            var options = ClusterOptions.smallTables(seed: 1)
            (options.retainedLogBytes, options.hasMasterKeys) = (0, true)
            options.archivePercent = 50
            options.writeMemoryBytesMax = memory
            cluster = SimulatedCluster(options)
            try #require(cluster.form())
            cluster.run(for: .seconds(2))
            if isEncrypted { try #require(cluster.direct(.key(.enable(.aes256GCM))) == nil) }
            cluster.run(for: .seconds(5))
            leader = try #require(cluster.leader())
            absent = leader % 3 + 1
            try write(0..<200)
            cluster.crash(absent)
            cluster.run(for: .seconds(2))
            try write(200..<200 + count)
        }

        var other: Int { absent % 3 + 1 }

        mutating func write(_ numbers: Range<Int>) throws {
            for number in numbers {
                let noise = (0..<2_000).map { _ in UInt8(truncatingIfNeeded: generator.next()) }
                let value = Bytes(Array(EncryptedCluster.canary.utf8) + noise)
                try #require(cluster.put(Bytes("key\(number)"), value) != nil)
            }
            cluster.run(for: .seconds(1))
        }

        /// Returns the paths of the archive's files on a node.
        func files(on node: Int) -> [String] {
            let (disk, parent) = (
                cluster.host(node).disk, DataDirectory.snapshots(in: SimulatedHost.directory)
            )
            return ((try? disk.list(parent)) ?? []).filter { $0.hasPrefix("archive") }
                .flatMap { name in
                    ((try? disk.list("\(parent)/\(name)")) ?? []).map { "\(parent)/\(name)/\($0)" }
                }
        }

        func showsCanary(on node: Int) -> Bool {
            files(on: node).contains {
                (cluster.host(node).disk.contents(of: $0) ?? [])
                    .firstRange(of: Array(EncryptedCluster.canary.utf8)) != nil
            }
        }

        /// Lets the node return. Returns the number of snapshots that it has needed.
        func finish() throws -> UInt64? {
            cluster.start(absent)
            guard cluster.awaitEqualReplicas(within: .seconds(30)) else {
                throw BrokenPromise(promise: "the replicas are equal")
            }
            return cluster.host(absent).node?.loop.counters.snapshotsInstalled
        }

        /// Changes a byte of a value in the leader's archive.
        func damage() throws {
            let path = try #require(files(on: leader).last)
            cluster.host(leader).disk.flipBit(1, at: 1_000, of: path)
        }
    }

    @Test(arguments: [false, true])
    func `a returning node is sent what it has missed`(isEncrypted: Bool) throws {
        let stage = try Stage(isEncrypted: isEncrypted)
        #expect(!stage.files(on: stage.leader).isEmpty)
        #expect(stage.showsCanary(on: stage.leader) == !isEncrypted)
        let catchUps = try #require(stage.cluster.host(stage.leader).node?.host.snapshots.catchUps)
        let before = catchUps.sentBytes
        #expect(try stage.finish() == 0)
        #expect((40_000...90_000).contains(catchUps.sentBytes - before))
        stage.cluster.run(for: .seconds(15))
        #expect((1...3).flatMap(stage.files).isEmpty)
    }

    /// The absence has exceeded the archive, and the further writes exceed the memory.
    @Test func `the receiver of a snapshot is sent what was written meanwhile`() throws {
        var stage = try Stage(missing: 330, memory: 192 << 10)
        let (cluster, absent) = (stage.cluster, stage.absent)
        try #require(stage.files(on: stage.leader).isEmpty)
        cluster.start(absent)
        let hasBegun = cluster.run(within: .seconds(20), every: .microseconds(100)) {
            cluster.host(absent).node?.host.snapshots.incoming.transfers.first?.written ?? 0 > 0
        }
        try #require(hasBegun)
        let incoming = try #require(cluster.host(absent).node?.host.snapshots.incoming)
        let transfer = incoming.transfers.first?.key.transfer
        cluster.isolate(absent, isBreaking: true)
        try stage.write(0..<150)
        cluster.heal()
        try #require(cluster.awaitEqualReplicas(within: .seconds(30)))
        let reports = incoming.reports.messages(to: cluster.host(stage.leader).nodeID)
        guard cluster.host(absent).node?.loop.counters.snapshotsInstalled == 1,
            reports.contains(where: { $0.transfer == transfer && $0.state == .installed })
        else {
            throw BrokenPromise(promise: "one snapshot suffices")
        }
    }

    #if PLANTED_FAULTS
        @Test func `an archive that ignores the snapshot is found`() async {
            await #expect(processExitsWith: .success) {
                BrokenPromise.find(.archiveIgnoresSnapshot, breaking: "one snapshot suffices") {
                    try ArchiveTests()
                        .`the receiver of a snapshot is sent what was written meanwhile`()
                }
            }
        }
    #endif

    @Test func `a new leader has the entries, too`() throws {
        let stage = try Stage()
        stage.cluster.crash(stage.leader)
        #expect(stage.cluster.start(stage.absent))
        let applied = try #require(stage.cluster.status(stage.other)?.applied)
        #expect(
            stage.cluster.run(within: .seconds(10)) {
                stage.cluster.status(stage.absent)?.applied ?? 0 >= applied
            })
        #expect(stage.cluster.host(stage.absent).node?.loop.counters.snapshotsInstalled == 0)
    }

    @Test func `a split during the absence costs no snapshot`() throws {
        var stage = try Stage(missing: 10)
        try #require(stage.cluster.direct(.splitTablet(TabletID(2), at: "key22")) == nil)
        stage.cluster.run(for: .seconds(2))
        try stage.write(210..<240)
        #expect(try stage.finish() == 0)
    }

    @Test func `a snapshot replaces entries that are nearly as large`() throws {
        let stage = try Stage(missing: 300)
        #expect(stage.files(on: stage.leader).isEmpty)
        #expect(try stage.finish() == 1)
    }

    @Test func `a snapshot replaces damaged entries`() throws {
        let stage = try Stage()
        try stage.damage()
        #expect(try stage.finish() == 1)
    }

    @Test func `a catch-up outlasts a broken link`() throws {
        let stage = try Stage(missing: 80)
        stage.cluster.start(stage.absent)
        let sender = try #require(stage.cluster.host(stage.leader).node).host.snapshots.catchUps
        try #require(
            stage.cluster.run(within: .seconds(5), every: .microseconds(50)) {
                sender.sentBytes > 0
            })
        stage.cluster.reset(from: stage.leader, to: stage.absent, .consensus)
        #expect(stage.cluster.awaitEqualReplicas(within: .seconds(10)))
        #expect(stage.cluster.host(stage.absent).node?.loop.counters.snapshotsInstalled == 0)
    }

    @Test func `encryption leaves no plain entry in the archive`() throws {
        let stage = try Stage()
        try #require(stage.cluster.direct(.key(.enable(.aes256GCM))) == nil)
        stage.cluster.run(for: .seconds(10))
        guard !stage.showsCanary(on: stage.leader) else {
            throw BrokenPromise(promise: "no file is plain")
        }
        #expect(stage.cluster.host(stage.leader).node?.encryptionStatus?.work == "")
    }

    @Test func `no entry is archived under the earlier key, even before the next upkeep`() throws {
        let stage = try Stage()
        let node = try #require(stage.cluster.host(stage.leader).node)
        stage.cluster.client.start(
            .direct(.key(.enable(.aes256GCM))), tablet: .directory, within: .seconds(5)
        ) { _ in }
        let archive = node.host.snapshots.archive
        let hasNewKey = stage.cluster.run(within: .seconds(10)) { archive.currentFolder == nil }
        try #require(hasNewKey)
        let tablet = try #require(node.tablets.peek(TabletID(2)))
        let base = tablet.raft.basePosition
        let entry = Entry(index: base.index.next, term: base.term, kind: .commands, payload: [1])
        archive.take(Raft.Stretch(previous: base, entries: [entry]), of: tablet)
        let bytes = archive.bytes
        #expect(bytes == 0)
    }

    @Test func `a full file takes no further run`() {
        let entries = [Entry(index: LogIndex(1), term: Term(1), kind: .commands, payload: [1])]
        let runBytes = ArchivedRun.bytes(of: entries, isEncrypted: false)
        var files = ArchiveFiles(in: "/node", fileBytesMax: 2 * runBytes)
        let runs = (2...4).map { files.add(entries, after: .zero, of: TabletID($0), nil) }
        #expect(runs.map(\.file) == [1, 1, 2])
    }

    #if PLANTED_FAULTS
        @Test func `the scenarios find their planted faults`() async {
            await #expect(processExitsWith: .success) {
                BrokenPromise.find(.archiveOutlivesKey, breaking: "no file is plain") {
                    try ArchiveTests().`encryption leaves no plain entry in the archive`()
                }
                unsafe plantedFault = .archiveUnchecked
                let stage = try Stage()
                try stage.damage()
                let isFound = (try? stage.finish()) != 1
                #expect(isFound)
            }
        }
    #endif
}
