import TenonCore
import TenonSimulator
import Testing

@testable import TenonPeerWire
@testable import TenonNode
@testable import TenonReplicaHost
@testable import TenonStore

/// The pauses of snapshots, and the sizes of their chunks (Rule Q4).
@Suite struct SnapshotPaceTests {
    private let now = Instant.zero + .seconds(1)

    private func pace(eventsPerSecond events: Int) -> SnapshotPace {
        let pace = SnapshotPace()
        pace.note(nil, SnapshotPace.Work(events: events), now: now)
        return pace
    }

    @Test func `an idle node copies at full speed`() {
        let pace = pace(eventsPerSecond: 10)
        pace.sent(1 << 20, now: now)
        pace.wrote(1 << 20, now: now)
        #expect(pace.allowsSend && pace.allowsWrite)
        #expect(pace.chunkBytes(roundTrip: .zero) == SnapshotChunk.bytesMax)
    }

    @Test func `under light load, chunks are small unless the peer is distant`() {
        let pace = pace(eventsPerSecond: 100)
        #expect(pace.chunkBytes(roundTrip: .zero) == 128 << 10)
        #expect(pace.chunkBytes(roundTrip: .milliseconds(300)) == SnapshotChunk.bytesMax)
    }

    @Test(arguments: [1, 10])
    func `all copies of a node share one speed in each direction`(copies: Int) {
        let pace = pace(eventsPerSecond: 100)
        for _ in 0..<copies {
            pace.sent(1 << 20, now: now)
            pace.wrote(1 << 20, now: now)
        }
        #expect(!pace.allowsWrite && pace.nextDeadline == now + .seconds(copies) / 64)
        pace.endPauses(now: pace.nextDeadline)
        #expect(pace.allowsWrite && !pace.allowsSend)
        #expect(pace.nextDeadline == now + .seconds(copies) / 32)
        pace.endPauses(now: pace.nextDeadline)
        #expect(pace.allowsSend && pace.nextDeadline == .distantFuture)
    }

    @Test func `a chunk that is repeated after a cut keeps its size`() {
        let manifest = SnapshotManifest(
            files: [SnapshotFile(name: "table", bytes: 100, checksum: CRC32C(Bytes()))],
            flush: FlushRecord(index: LogIndex(1), term: Term(1), payload: ""))
        let reader = SnapshotReader(
            fileSystem: SimulatedDisk(seed: 1), directory: "/", manifest: manifest)
        var transfer = OutgoingSnapshot(
            key: SnapshotKey(tablet: TabletID(2), peer: NodeID(1), transfer: 1),
            follower: ReplicaID(1), directory: "/", applied: .zero, now: now)
        transfer.begin(reader, opening: .begin(manifest), now: now)
        func load(_ wanted: Int) -> Range<Int>? {
            guard let start = transfer.takeLoad()?.offset else { return nil }
            let end = start + transfer.sizeOfLoad(wanted: wanted)
            _ = transfer.didLoad(next: SnapshotPosition(file: 0, offset: end))
            return start..<end
        }
        #expect([1, 2, 3].map(load) == [0..<1, 1..<3, 3..<6])
        transfer.linkDown()
        _ = transfer.linkUp()
        _ = transfer.acknowledge(1, now: now)
        #expect([9, 9, 9].map(load) == [1..<3, 3..<6, 6..<15])
    }

    @Test func `one failed snapshot delays only its tablet, and two delay all`() {
        var transfers = SnapshotPauses()
        func paused(at time: Instant) -> [UInt64] {
            [2, 3, 4].filter { transfers.isPaused(TabletID($0), to: NodeID(1), now: time) }
        }
        transfers.failed(SnapshotKey(tablet: TabletID(2), peer: NodeID(1), transfer: 1), now: now)
        #expect(paused(at: now) == [2])
        transfers.failed(SnapshotKey(tablet: TabletID(3), peer: NodeID(1), transfer: 2), now: now)
        #expect(paused(at: now) == [2, 3, 4])
        #expect(paused(at: now + .seconds(2)).isEmpty)
    }
}
