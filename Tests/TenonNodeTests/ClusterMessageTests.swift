import TenonCore
import TenonDirectory
import TenonPlacement
import TenonRaft
import TenonWire
import Testing

@testable import TenonPeerWire
@testable import TenonNode

/// What nodes say of the cluster itself, and what the log keeps of replicas.
@Suite struct ClusterMessages {
    private static let record = ReplicaRecord(
        tablet: TabletID(2), replica: ReplicaID(7), keyspace: KeyspaceID(3),
        generation: Generation(4), lower: "a", upper: "b",
        birth: LogPosition(index: LogIndex(5), term: Term(6)), parent: TabletID(8),
        membership: try! Membership(incoming: [Member(replica: ReplicaID(7), node: NodeID(1))]))

    private static let messages: [ClusterMessage] = [
        .directoryVersion(Timestamp(1)), .haveDirectory(Timestamp(2)),
        .wantDirectory(Timestamp(3), from: 7),
        .directory(DirectoryPiece(of: [1, 2, 3], version: Timestamp(3), from: 1)),
        .removedNode(Timestamp(4)), .wantDirectoryChanges(after: Timestamp(5)),
        .directoryDelta(delta),
        .report([InitialDirectory.directory], knowing: Timestamp(4)),
        .setMembers(
            TabletID(2), target: [Member(replica: ReplicaID(7), node: NodeID(1))],
            learners: [Member(replica: ReplicaID(8), node: NodeID(2))],
            Acknowledgement(.city, sites: [SiteID(1)])),
        .setLeader(TabletID(2), NodeID(3)), .createReplica(record, provedBy: Generation(3)),
        .removeReplica(TabletID(2), ReplicaID(7), provedBy: Generation(5)),
        .replicaRemoved(TabletID(2), ReplicaID(7)),
        .askMembership(TabletID(2), ReplicaID(7), newest: Generation(6)), .splitTablet(split),
        .locality("city=sh"),
        .load(load), .load(loadWithCosts),
        .disk(.init(spareBytes: 1, reserveBytes: 2, largestReplicaBytes: 3, isFull: true)),
        .vacated(knowing: Timestamp(7)), .vitals(vitals), .copies(copies), .catchingUp,
        .quotaUse(
            QuotaUse(
                demands: [.init(keyspace: KeyspaceID(3), rate: 4)],
                sizes: [.init(tablet: TabletID(2), generation: Generation(4), bytes: 5)])),
        .mergeBan,
        .comparison(.init(tablet: TabletID(4), ticket: 9, isAnswer: true, finding: .incomplete)),
        .requestSplit(
            SplitRequest(
                tablet: TabletID(2), generation: Generation(4), at: "m", bytesBelow: 5,
                bytesFrom: 6)),
    ]

    private static let load = LoadReport(
        tablets: [
            .init(
                id: TabletID(2), generation: Generation(4), rate: 9,
                cuts: [.init(key: "m", percentBelow: 50)])
        ], otherRate: 7)

    private static var loadWithCosts: LoadReport {
        var report = load
        (report.busyPercent, report.tablets[0].cuts[0].extraPercent) = (80, 6)
        report.tablets[0].partners = [.init(tablet: TabletID(3), percent: 12)]
        return report
    }

    private static let vitals = Vitals(
        logWait: .milliseconds(258), lostPercent: 3, lastingPercent: 4, freezes: 5)

    private static var copies: CopyReport {
        var report = CopyReport()
        (report.spaceBytes, report.advancing) = (1, [TabletID(4)])
        report.sizes = [CopyReport.Size(tablet: TabletID(2), bytes: 3)]
        return report
    }

    @Test func `a report of copies has a fixed layout`() {
        func eight(_ number: UInt8) -> [UInt8] { [number, 0, 0, 0, 0, 0, 0, 0] }
        let parts: [[UInt8]] = [
            [22, 1], eight(1), [1, 0, 0, 0], eight(2), eight(3), [1, 0, 0, 0], eight(4),
            [0, 0, 0, 0],
        ]
        #expect(encoded(.copies(ClusterMessages.copies)) == parts.flatMap { $0 })
    }

    private static var delta: DirectoryDelta {
        var delta = DirectoryDelta(besides: Directory(nodes: [], keyspaces: [], tablets: []))
        delta.changed.tablets = [InitialDirectory.directory]
        (delta.removedKeyspaces, delta.removedTablets) = ([KeyspaceID(3)], [TabletID(4)])
        delta.digest = 5
        return delta
    }

    @Test func `a delta of the directory has a fixed layout`() {
        let words: [UInt8] = [1, 3, 1, 4, 0, 5, 0]
        let tail: [UInt8] = words.flatMap { [$0, 0, 0, 0] }
        let changed = ClusterMessages.delta.changed.encoded().array
        #expect(encoded(.directoryDelta(ClusterMessages.delta)) == [15] + changed + tail)
        #expect(
            encoded(.wantDirectoryChanges(after: Timestamp(5))) == [14, 5, 0, 0, 0, 0, 0, 0, 0])
    }

    @Test func `the report of a backlog has a fixed layout`() {
        #expect(encoded(.catchingUp) == [24])
    }

    @Test func `the vitals of a node have a fixed layout`() {
        #expect(encoded(.vitals(ClusterMessages.vitals)) == [23, 2, 1, 0, 0, 3, 4, 5])
    }

    @Test func `a report of load has a fixed layout, and no cut without a side`() {
        let bytes = encoded(.load(ClusterMessages.load))
        let words: [UInt8] = [7, 1, 2, 0, 4, 0, 9, 1, 1]
        let body: [UInt8] = words.flatMap { [$0, 0, 0, 0] }
        #expect(bytes == [70] + body + [109, 50])
        #expect(throws: DecodingError.self) {
            var reader = ByteReader(Array(bytes.dropLast()) + [100])
            _ = try ClusterMessage(from: &reader)
        }
    }

    @Test func `only a report with a busy share has the layout with costs`() {
        let words: [UInt8] = [7, 1, 2, 0, 4, 0, 9, 1, 1]
        let partners: [UInt8] = [1, 0, 0, 0, 3, 0, 0, 0, 0, 0, 0, 0, 12]
        let parts: [[UInt8]] = [
            [72, 80], words.flatMap { [$0, 0, 0, 0] }, [109, 50, 6], partners,
        ]
        var report = ClusterMessages.loadWithCosts
        #expect(encoded(.load(report)) == parts.flatMap { $0 })
        report.busyPercent = nil
        #expect(encoded(.load(report)) == encoded(.load(ClusterMessages.load)))
    }

    private static let split = TabletSplit(
        tablet: TabletID(2), generation: Generation(4), configuration: Generation(5), at: "m",
        newTablet: TabletID(9), members: [Member(replica: ReplicaID(1), node: NodeID(1))],
        acknowledgement: Acknowledgement(.dc, sites: [SiteID(1)]))

    private func encoded(_ message: ClusterMessage) -> [UInt8] {
        var writer = ByteWriter()
        message.encode(to: &writer)
        return writer.take()
    }

    @Test(arguments: messages.indices)
    func `a message survives its encoding, and no part of it is one`(place: Int) throws {
        let bytes = encoded(ClusterMessages.messages[place])
        var reader = ByteReader(bytes)
        let decoded = try ClusterMessage(from: &reader)
        #expect(reader.isAtEnd)
        #expect(encoded(decoded) == bytes)
        for count in bytes.indices {
            #expect(throws: DecodingError.self) {
                var reader = ByteReader(Array(bytes[..<count]))
                _ = try ClusterMessage(from: &reader)
            }
        }
    }

    @Test func `a replica number that no cluster reaches is refused`() {
        let last = ReplicaID(.max)
        let messages: [ClusterMessage] = [
            .removeReplica(TabletID(2), last, provedBy: .first), .replicaRemoved(TabletID(2), last),
        ]
        for message in messages {
            #expect(throws: DecodingError.self) {
                var reader = ByteReader(encoded(message))
                _ = try ClusterMessage(from: &reader)
            }
        }
    }

    @Test func `every kind of message begins with a byte of its own`() {
        let kinds = ClusterMessages.messages.map { encoded($0)[0] }
        #expect(Set(kinds).count == kinds.count, "\(kinds)")
    }

    @Test func `a replica's record is read as it was written`() throws {
        let record = ClusterMessages.record
        #expect(try ReplicaRecord(decoding: record.encoded()) == record)
        #expect(ReplicaRecord.isMetadataKey(ReplicaRecord.metadataKey(of: record.tablet)))
        #expect(!ReplicaRecord.isMetadataKey(7))
    }

    @Test func `a replica's record of the first version has no parent`() throws {
        var record = ClusterMessages.record
        record.parent = TabletID(0)
        var bytes = record.encoded().array
        // Version 1 · tablet, replica 16 · keyspace 4 · generation 8 · birth 16, then the parent.
        bytes[0] = 1
        bytes.removeSubrange(45..<53)
        #expect(try ReplicaRecord(decoding: Bytes(bytes)) == record)
        bytes[0] = 3
        #expect(throws: DecodingError.self) { try ReplicaRecord(decoding: Bytes(bytes)) }
    }
}
