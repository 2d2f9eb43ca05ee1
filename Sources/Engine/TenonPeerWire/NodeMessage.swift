package import TenonCore
package import TenonRaft

/// A message between two nodes on the consensus stream.
package enum NodeMessage: Sendable {
    /// A message between two replicas of a tablet.
    case raft(RaftMessage)
    /// Asks the receiver to save this cluster ID, while the cluster forms (Rule I1).
    case proposeCluster(ClusterID)
    /// The sender has saved this cluster ID.
    case acknowledgeCluster(ClusterID)
    /// All founders have saved this cluster ID.
    case announceCluster(ClusterID)
    /// The log digest of a tablet at an index (Rule S5). The tablet's leader asks with its own
    /// digest, and the other replicas answer with theirs.
    case logDigest(DigestReport, isQuestion: Bool)
    /// The sender's content digest of a tablet at a version, for the tablet's leader (Rule S5).
    case contentDigest(tablet: TabletID, version: Timestamp, digest: UInt64)
    /// The receiver's replica differs from a majority that agrees, so it must stop serving
    /// (Rule S5).
    case diverged(tablet: TabletID, index: LogIndex)
    /// No majority of the tablet's replicas agrees, so all replicas must stop serving (Rule S5).
    case undecided(tablet: TabletID, index: LogIndex)
    /// The oldest version that scans still read on the sender's replica; 0 for none (Rule S4).
    case historyHold(tablet: TabletID, version: Timestamp)
    /// A version that scans on any node still read, and the time for which the receiver must keep
    /// its history (Rule S4). The receiver may be new, or may have forgotten the version at a
    /// restart.
    case historyRemembered(tablet: TabletID, version: Timestamp, lasts: TimeSpan)
    /// The progress of a snapshot, from its receiver to its sender.
    case snapshotProgress(SnapshotProgress)
    /// A message about the directory, or about the members of tablets.
    case cluster(ClusterMessage)
    /// Asks for the clocks that the receiver knows (Rule S2).
    case clockQuestion(askedAt: Instant)
    case clockAnswer(ClockAnswer)
    /// Asks for entries that the sender's log has lost (Rule L7).
    case repairQuestion(tablet: TabletID, Raft.LostRange)
    case repairAnswer(RepairAnswer)
    /// Asks the tablet's leader for a snapshot, because the sender's store of the tablet is lost
    /// (Rule L7).
    case snapshotRequest(TabletID)
    /// A heartbeat between nodes, which the receiver answers at once (Rules C1, C9).
    case nodeHeartbeat(NodeHeartbeat)
    case nodeHeartbeatAnswer(NodeHeartbeatAnswer)
    /// A change of the sender's set of idle groups (Rule C9).
    case quietChange(QuietChange)
    /// Confirms the reads of many tablets at once, and renews their leases (Rule C15).
    case readRound(ReadRound)
    case readRoundAnswer(ReadRoundAnswer)
    /// Consensus messages on their way through a third node (Rule C8).
    case relayed(RelayedMessages)
    /// Asks for the receiver's record of a node that has connected to the sender with an unknown
    /// boot (Rule I2). The nonce names this boot.
    case peerQuestion(node: NodeID, nonce: UInt64)
    case peerAnswer(PeerMemoryAnswer)
    /// A message between the leaders of a transaction's participants (Rule S10).
    indirect case transaction(TransactionMessage)
    case flow(FlowMessage)
}

/// A replica's log digest at an index.
package struct DigestReport: Hashable, Sendable {
    package var tablet: TabletID
    package var index: LogIndex
    package var digest: UInt64

    package init(tablet: TabletID, index: LogIndex, digest: UInt64) {
        self.tablet = tablet
        self.index = index
        self.digest = digest
    }
}

/// The progress of a snapshot, which its receiver reports to its sender.
package struct SnapshotProgress: Hashable, Sendable {
    package enum State: UInt8, Hashable, Sendable {
        /// The receiver has written `chunk` chunks, and accepts more.
        case received = 0
        /// The snapshot is installed, or the receiver's log has already passed the snapshot.
        case installed = 1
        /// The receiver has given up. The sender may begin a new transfer.
        case failed = 2
    }

    package var tablet: TabletID
    package var transfer: UInt64
    package var chunk: UInt64
    package var state: State
    /// The number of first files that the receiver has from an earlier transfer. Only with
    /// ``State/received``, and from ``ClusterVersion/safeDefaults`` on.
    package var keptFiles = 0

    package init(tablet: TabletID, transfer: UInt64, chunk: UInt64, state: State) {
        self.tablet = tablet
        self.transfer = transfer
        self.chunk = chunk
        self.state = state
    }
}

extension NodeMessage {
    /// The kind of ``cluster(_:)`` on the wire.
    package static let clusterKind: UInt8 = 9
    /// The kind of ``relayed(_:)`` on the wire.
    package static let relayedKind: UInt8 = 23

    /// Layout: kind 1 · body.
    package func encode(to writer: inout ByteWriter) {
        switch self {
        case .raft(let message):
            writer.uint8(1)
            message.encode(to: &writer)
        case .proposeCluster(let cluster): encode(2, cluster, to: &writer)
        case .acknowledgeCluster(let cluster): encode(3, cluster, to: &writer)
        case .announceCluster(let cluster): encode(4, cluster, to: &writer)
        case .logDigest(let report, let isQuestion):
            writer.uint8(5)
            writer.flag(isQuestion)
            report.encode(to: &writer)
        case .contentDigest(let tablet, let version, let digest):
            writer.uint8(6)
            writer.identifier(tablet)
            writer.identifier(version)
            writer.uint64(digest)
        case .diverged(let tablet, let index): encode(7, tablet, index, to: &writer)
        case .undecided(let tablet, let index): encode(26, tablet, index, to: &writer)
        case .historyHold(let tablet, let version):
            encode(27, tablet, version, to: &writer)
        case .historyRemembered(let tablet, let version, let lasts):
            encode(28, tablet, version, to: &writer)
            writer.uint32(UInt32(clamping: lasts.wholeMilliseconds))
        case .snapshotProgress(let progress):
            writer.uint8(8)
            progress.encode(to: &writer)
        case .cluster(let message):
            writer.uint8(NodeMessage.clusterKind)
            message.encode(to: &writer)
        case .clockQuestion(let askedAt):
            writer.uint8(30)
            writer.uint64(askedAt.nanoseconds)
        case .clockAnswer(let answer):
            writer.uint8(31)
            answer.encode(to: &writer)
        case .repairQuestion(let tablet, let range):
            writer.uint8(32)
            writer.identifier(tablet)
            range.encode(to: &writer)
        case .repairAnswer(let answer): encode(33, answer.encode, to: &writer)
        case .snapshotRequest(let tablet): encode(34, tablet, to: &writer)
        case .nodeHeartbeat(let heartbeat):
            writer.uint8(20)
            heartbeat.encode(to: &writer)
        case .nodeHeartbeatAnswer(let answer):
            writer.uint8(21)
            answer.encode(to: &writer)
        case .quietChange(let change):
            writer.uint8(22)
            change.encode(to: &writer)
        case .relayed(let relayed):
            writer.uint8(NodeMessage.relayedKind)
            relayed.encode(to: &writer)
        case .peerQuestion(let node, let nonce):
            writer.uint8(24)
            writer.identifier(node)
            writer.uint64(nonce)
        case .peerAnswer(let answer):
            writer.uint8(25)
            answer.encode(to: &writer)
        case .transaction(let message):
            writer.uint8(message.header == nil ? 36 : 35)
            message.encode(to: &writer)
        case .readRound(let round): round.encode(to: &writer)
        case .readRoundAnswer(let answer): encode(51, answer.encode, to: &writer)
        case .flow(let message): message.encode(to: &writer)
        }
    }

    private func encode(
        _ kind: UInt8, _ body: (inout ByteWriter) -> Void, to writer: inout ByteWriter
    ) {
        writer.uint8(kind)
        body(&writer)
    }

    private func encode(_ kind: UInt8, _ cluster: ClusterID, to writer: inout ByteWriter) {
        writer.uint8(kind)
        writer.identifier(cluster)
    }

    private func encode(_ kind: UInt8, _ tablet: TabletID, to writer: inout ByteWriter) {
        writer.uint8(kind)
        writer.identifier(tablet)
    }

    private func encode<Second: NumericIdentifier>(
        _ kind: UInt8, _ tablet: TabletID, _ second: Second, to writer: inout ByteWriter
    ) where Second.RawValue: BitwiseCopyable {
        writer.uint8(kind)
        writer.identifier(tablet)
        writer.identifier(second)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        let kind = try reader.uint8()
        switch kind {
        case 1: self = .raft(try RaftMessage(from: &reader))
        case 2: self = .proposeCluster(try reader.identifier(ClusterID.self))
        case 3: self = .acknowledgeCluster(try reader.identifier(ClusterID.self))
        case 4: self = .announceCluster(try reader.identifier(ClusterID.self))
        case 5:
            let isQuestion = try reader.flag("question")
            let tablet = try reader.identifier(TabletID.self)
            let index = try reader.identifier(LogIndex.self)
            self = .logDigest(
                DigestReport(tablet: tablet, index: index, digest: try reader.uint64()),
                isQuestion: isQuestion)
        case 6:
            let tablet = try reader.identifier(TabletID.self)
            let version = try reader.identifier(Timestamp.self)
            self = .contentDigest(
                tablet: tablet, version: version, digest: try reader.uint64())
        case 7:
            let tablet = try reader.identifier(TabletID.self)
            self = .diverged(tablet: tablet, index: try reader.identifier(LogIndex.self))
        case 8: self = .snapshotProgress(try SnapshotProgress(from: &reader))
        case NodeMessage.clusterKind: self = .cluster(try ClusterMessage(from: &reader))
        case 20: self = .nodeHeartbeat(try NodeHeartbeat(from: &reader))
        case 21: self = .nodeHeartbeatAnswer(try NodeHeartbeatAnswer(from: &reader))
        case 22: self = .quietChange(try QuietChange(from: &reader))
        case NodeMessage.relayedKind: self = .relayed(try RelayedMessages(from: &reader))
        case 24:
            let node = try reader.identifier(NodeID.self)
            self = .peerQuestion(node: node, nonce: try reader.uint64())
        case 25: self = .peerAnswer(try PeerMemoryAnswer(from: &reader))
        case 26:
            let tablet = try reader.identifier(TabletID.self)
            self = .undecided(tablet: tablet, index: try reader.identifier(LogIndex.self))
        case 27:
            let tablet = try reader.identifier(TabletID.self)
            self = .historyHold(tablet: tablet, version: try reader.identifier(Timestamp.self))
        case 28:
            let tablet = try reader.identifier(TabletID.self)
            let version = try reader.identifier(Timestamp.self)
            self = .historyRemembered(
                tablet: tablet, version: version,
                lasts: .milliseconds(Int(try reader.uint32())))
        case 30: self = .clockQuestion(askedAt: Instant(nanoseconds: try reader.uint64()))
        case 31: self = .clockAnswer(try ClockAnswer(from: &reader))
        case 32:
            let tablet = try reader.identifier(TabletID.self)
            self = .repairQuestion(tablet: tablet, try Raft.LostRange(from: &reader))
        case 33: self = .repairAnswer(try RepairAnswer(from: &reader))
        case 34: self = .snapshotRequest(try reader.identifier(TabletID.self))
        case 35, 36: self = .transaction(try TransactionMessage(from: &reader, isBrief: kind == 36))
        case ReadRound.plainKind, ReadRound.leaseKind:
            self = .readRound(try ReadRound(kind: kind, from: &reader))
        case 51: self = .readRoundAnswer(try ReadRoundAnswer(from: &reader))
        case FlowMessage.kinds: self = .flow(try FlowMessage(kind: kind, from: &reader))
        default: throw .unknownKind(field: "node message", value: UInt64(kind))
        }
    }
}

extension DigestReport {
    /// Layout: tablet 8 · index 8 · digest 8.
    fileprivate func encode(to writer: inout ByteWriter) {
        writer.identifier(tablet)
        writer.identifier(index)
        writer.uint64(digest)
    }
}

extension SnapshotProgress {
    /// The byte for ``State/received`` with kept files.
    private static let continued: UInt8 = 3

    /// Layout: tablet 8 · transfer 8 · chunk 8 · state 1 · kept files 4, if the state is 3.
    fileprivate func encode(to writer: inout ByteWriter) {
        writer.identifier(tablet)
        writer.uint64(transfer)
        writer.uint64(chunk)
        guard state == .received, keptFiles > 0 else { return writer.uint8(state.rawValue) }
        writer.uint8(SnapshotProgress.continued)
        writer.uint32(UInt32(keptFiles))
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        tablet = try reader.identifier(TabletID.self)
        transfer = try reader.uint64()
        chunk = try reader.uint64()
        let byte = try reader.uint8()
        let isContinued = byte == SnapshotProgress.continued
        guard let state = isContinued ? .received : State(rawValue: byte) else {
            throw .unknownKind(field: "snapshot progress", value: UInt64(byte))
        }
        self.state = state
        guard isContinued else { return }
        keptFiles = Int(try reader.uint32())
        guard keptFiles > 0 else { throw .malformed("a snapshot continues after no file") }
    }
}
