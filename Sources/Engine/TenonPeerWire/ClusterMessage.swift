package import TenonCore
package import TenonDirectory
package import TenonPlacement
package import TenonWire

/// A message between nodes about the cluster itself: the directory, and the members of tablets.
///
/// Any message can be lost. The sender repeats a message as long as its content is true and a node
/// needs it.
package enum ClusterMessage: Sendable {
    /// From the directory's leader to all nodes: the sender leads the directory, and its copy has
    /// this version.
    case directoryVersion(Timestamp)
    /// From any node to any node: the sender's copy of the directory has this version. A node that
    /// was away may not know the directory's leader, and learns of new versions in this way.
    case haveDirectory(Timestamp)
    /// The answer to either of these messages: a request for the piece at this offset of the copy
    /// with this version. An offset of 0 requests the first piece of a newer copy.
    case wantDirectory(Timestamp, from: Int)
    case directory(DirectoryPiece)
    /// In place of the request for a first piece: a request for the changes after this version.
    /// The answer is a delta or a first piece.
    case wantDirectoryChanges(after: Timestamp)
    indirect case directoryDelta(DirectoryDelta)
    /// The receiver was removed from the cluster: the sender's directory, which has this version,
    /// no longer lists the receiver.
    case removedNode(Timestamp)
    /// From a leader of tablets to the directory's leader: the state of these tablets (Rule C5),
    /// and the version of the sender's copy of the directory.
    case report([TabletDescriptor], knowing: Timestamp)
    /// From the directory's leader to a tablet's leader: the voters and the learners that the
    /// tablet should have, and the acknowledgement that commits should need.
    case setMembers(TabletID, target: [Member], learners: [Member], Acknowledgement)
    /// From the directory's leader to a tablet's leader: hand the leadership to this node.
    case setLeader(TabletID, NodeID)
    /// Asks a node to create a replica. `provedBy` is the number of a committed configuration that
    /// lists this replica, and no other replica on the node; 0 if there is none.
    case createReplica(ReplicaRecord, provedBy: Generation)
    /// Asks a node to remove a replica that is no longer a member. `provedBy` is the number of a
    /// committed configuration without the replica. If the replica's log contains a newer
    /// configuration, the replica stays (Rule C4).
    case removeReplica(TabletID, ReplicaID, provedBy: Generation)
    /// The sender is removing the replica, or does not have it. The message answers
    /// `removeReplica`, or tells the directory's leader that the sender refused a `createReplica`.
    case replicaRemoved(TabletID, ReplicaID)
    /// From a replica without a leader to the directory's leader: a question whether the replica is
    /// still a member.
    ///
    /// `newest` is the number of the newest configuration in the replica's log. If this
    /// configuration is not committed there, the question also goes to the other members.
    /// A replica with lost entries names ``Generation/last``, and asks all nodes (Rule R5).
    case askMembership(TabletID, ReplicaID, newest: Generation)

    /// To the directory's leader: the sender's ``Locality``, which differs from the directory's
    /// record.
    case locality(String)
    /// To the directory's leader: the sender's addresses after the first, which differ from the
    /// directory's record.
    case otherAddresses([String])
    /// To all nodes. Only keyspaces with a quota appear.
    case quotaUse(QuotaUse)
    /// To the directory's leader: the load of the sender's tablets.
    case load(LoadReport)
    /// To all nodes: the sender has little space.
    case disk(DiskReport)
    /// To the directory's leader: space, sizes and copies.
    case copies(CopyReport)
    /// To all nodes: the sender has missed progress.
    case vitals(Vitals)
    /// To the directory's leader: the sender leaves by this version of the directory, and has no
    /// working replica.
    case vacated(knowing: Timestamp)
    /// To the directory's leader, from cluster version 7 on: the sender has returned, and its
    /// replicas still catch up.
    case catchingUp

    /// From the directory's leader to the nodes of a tablet's replicas: split the tablet.
    case splitTablet(TabletSplit)
    /// From a tablet's leader to the directory's leader: a split request, because the tablet is too
    /// large.
    case requestSplit(SplitRequest)
    indirect case merge(MergeMessage)
    /// Has no effect. A node of cluster version 6 sends it for clients that are no longer served.
    case mergeBan
    case comparison(ComparisonMessage)
    case access(AccessMessage)
    case backupKeys(BackupKeyMessage)
    /// To the directory's leader: the sender's data directory names this cluster version (Rule U1).
    case logicSaved(ClusterVersion)

    /// The largest number of reports in a message.
    package static let reportsMax = 512
    /// The bytes of tablet borders at which a message of reports ends.
    package static let reportBordersBytesMax = 512 << 10
}

extension ClusterMessage {
    /// Layout: kind 1 · body.
    func encode(to writer: inout ByteWriter) {
        switch self {
        case .directoryVersion(let version):
            writer.uint8(1)
            writer.identifier(version)
        case .wantDirectory(let version, let offset):
            writer.uint8(2)
            writer.identifier(version)
            writer.uint32(UInt32(offset))
        case .directory(let piece): encode(3, piece.encode(to:), to: &writer)
        case .wantDirectoryChanges(let version): encode(14, { $0.identifier(version) }, to: &writer)
        case .directoryDelta(let delta): encode(15, delta.encode(to:), to: &writer)
        case .removedNode(let version): encode(13, { $0.identifier(version) }, to: &writer)
        case .report(let tablets, let version):
            writer.uint8(4)
            writer.identifier(version)
            writer.uint32(UInt32(tablets.count))
            for tablet in tablets { tablet.encode(to: &writer) }
        case .setMembers(let tablet, let target, let learners, let acknowledgement):
            writer.uint8(5)
            writer.identifier(tablet)
            target.encode(to: &writer)
            learners.encode(to: &writer)
            acknowledgement.encode(to: &writer)
        case .setLeader(let tablet, let node):
            writer.uint8(6)
            writer.identifier(tablet)
            writer.identifier(node)
        case .createReplica(let record, let configuration):
            writer.uint8(7)
            record.encode(to: &writer)
            writer.identifier(configuration)
        case .removeReplica(let tablet, let replica, let configuration):
            encode(8, tablet, replica, to: &writer)
            writer.identifier(configuration)
        case .replicaRemoved(let tablet, let replica):
            encode(9, tablet, replica, to: &writer)
        case .haveDirectory(let version): encode(11, { $0.identifier(version) }, to: &writer)
        case .askMembership(let tablet, let replica, let newest):
            encode(10, tablet, replica, to: &writer)
            writer.identifier(newest)
        case .disk(let report): encode(20, report.encode(to:), to: &writer)
        case .vacated(let version): encode(21, { $0.identifier(version) }, to: &writer)
        case .copies(let report): encode(22, report.encode(to:), to: &writer)
        case .vitals(let vitals): encode(23, vitals.encode(to:), to: &writer)
        case .catchingUp: writer.uint8(24)
        case .load(let report): encode(report.hasCosts ? 72 : 70, report.encode(to:), to: &writer)
        case .quotaUse(let use): encode(90, use.encode(to:), to: &writer)
        case .otherAddresses(let list): encode(71, { $0.list(list) }, to: &writer)
        case .locality(let text):
            writer.uint8(12)
            writer.lengthPrefixed(text)
        case .merge(let message): encode(42, message.encode(to:), to: &writer)
        case .mergeBan: encode(43, { $0.uint64(0) }, to: &writer)
        case .comparison(let message): encode(110, message.encode(to:), to: &writer)
        case .splitTablet(let split): encode(40, split.encode(to:), to: &writer)
        case .requestSplit(let request):
            writer.uint8(41)
            writer.identifier(request.tablet)
            writer.identifier(request.generation)
            writer.lengthPrefixed(request.at)
            writer.uint64(request.bytesBelow)
            writer.uint64(request.bytesFrom)
        case .backupKeys(let message): encode(95, message.encode(to:), to: &writer)
        case .access(let message): encode(50, message.encode(to:), to: &writer)
        case .logicSaved(let version): encode(60, { $0.identifier(version) }, to: &writer)
        }
    }

    private func encode(
        _ kind: UInt8, _ body: (inout ByteWriter) -> Void, to writer: inout ByteWriter
    ) {
        writer.uint8(kind)
        body(&writer)
    }

    private func encode(
        _ kind: UInt8, _ tablet: TabletID, _ replica: ReplicaID, to writer: inout ByteWriter
    ) {
        writer.uint8(kind)
        writer.identifier(tablet)
        writer.identifier(replica)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        let kind = try reader.uint8()
        switch kind {
        case 1: self = .directoryVersion(try reader.identifier(Timestamp.self))
        case 2:
            let version = try reader.identifier(Timestamp.self)
            self = .wantDirectory(version, from: Int(try reader.uint32()))
        case 3: self = .directory(try DirectoryPiece(from: &reader))
        case 14: self = .wantDirectoryChanges(after: try reader.identifier(Timestamp.self))
        case 15: self = .directoryDelta(try DirectoryDelta(from: &reader))
        case 13: self = .removedNode(try reader.identifier(Timestamp.self))
        case 4:
            let version = try reader.identifier(Timestamp.self)
            let count = try reader.count(
                "reports", itemBytes: 29, atMost: ClusterMessage.reportsMax)
            var tablets: [TabletDescriptor] = []
            tablets.reserveCapacity(count)
            for _ in 0..<count { tablets.append(try TabletDescriptor(from: &reader)) }
            self = .report(tablets, knowing: version)
        case 5: self = try Self.target(from: &reader)
        case 6:
            let tablet = try reader.identifier(TabletID.self)
            self = .setLeader(tablet, try reader.identifier(NodeID.self))
        case 7:
            let record = try ReplicaRecord(from: &reader)
            self = .createReplica(record, provedBy: try reader.identifier(Generation.self))
        case 8...10: self = try Self.aboutReplica(kind: kind, from: &reader)
        case 20: self = .disk(try DiskReport(from: &reader))
        case 21: self = .vacated(knowing: try reader.identifier(Timestamp.self))
        case 22: self = .copies(try CopyReport(from: &reader))
        case 23: self = .vitals(try Vitals(from: &reader))
        case 24: self = .catchingUp
        case 70, 72: self = .load(try LoadReport(from: &reader, hasCosts: kind == 72))
        case 71: self = .otherAddresses(try reader.list("list", atMost: Limits.addressesMax - 1))
        case 90: self = .quotaUse(try QuotaUse(from: &reader))
        case 12:
            self = .locality(
                try reader.lengthPrefixedText("locality", atMost: Limits.localityBytesMax))
        case 42: self = .merge(try MergeMessage(from: &reader))
        case 43:
            _ = try reader.uint64()
            self = .mergeBan
        case 110: self = .comparison(try ComparisonMessage(from: &reader))
        case 40: self = .splitTablet(try TabletSplit(from: &reader))
        case 41:
            self = .requestSplit(
                SplitRequest(
                    tablet: try reader.identifier(TabletID.self),
                    generation: try reader.identifier(Generation.self), at: try reader.key(),
                    bytesBelow: try reader.uint64(), bytesFrom: try reader.uint64()))
        case 11: self = .haveDirectory(try reader.identifier(Timestamp.self))
        case 50: self = .access(try AccessMessage(from: &reader))
        case 60: self = .logicSaved(try reader.identifier(ClusterVersion.self))
        case 95: self = .backupKeys(try BackupKeyMessage(from: &reader))
        default: throw .unknownKind(field: "cluster message", value: UInt64(kind))
        }
    }

    private static func aboutReplica(
        kind: UInt8, from reader: inout ByteReader
    ) throws(DecodingError) -> Self {
        let tablet = try reader.identifier(TabletID.self)
        let replica = try reader.identifier(ReplicaID.self)
        guard replica.rawValue < Limits.numberBound else { throw .malformed("replica \(replica)") }
        if kind == 9 { return .replicaRemoved(tablet, replica) }
        let configuration = try reader.identifier(Generation.self)
        return kind == 8
            ? .removeReplica(tablet, replica, provedBy: configuration)
            : .askMembership(tablet, replica, newest: configuration)
    }

    private static func target(from reader: inout ByteReader) throws(DecodingError) -> Self {
        let tablet = try reader.identifier(TabletID.self)
        let target = try [Member](from: &reader)
        let learners = try [Member](from: &reader)
        let acknowledgement = try Acknowledgement(from: &reader)
        guard acknowledgement.fits(voters: target.count) else {
            throw .malformed("sites that are not those of the voters")
        }
        return .setMembers(tablet, target: target, learners: learners, acknowledgement)
    }
}
