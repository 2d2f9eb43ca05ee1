package import TenonCore
package import TenonRaft
import TenonWire

/// A node's heartbeat to a peer. ``HeartbeatPace`` chooses its times.
///
/// The heartbeat proves that the sender runs (Rule C1), and names the nodes that the sender reaches
/// (Rule C8). It also speaks for the sender's idle groups (Rule C9).
package struct NodeHeartbeat: Hashable, Sendable {
    /// The sender's boot.
    package var boot: BootNumber
    /// The receiver's boot as the sender knows it; 0 while unknown.
    package var peerBoot: BootNumber
    /// The time of sending, on the sender's monotonic clock. The answer contains the same time.
    package var sentAt: Instant
    /// The number of the sender's set of idle groups that the receiver follows. See ``QuietSet``.
    package var set: UInt64
    /// The nodes with recent round trips to the sender, in ascending order.
    package var reaches: [NodeID]
    /// Whether the sender has predicted its own failure, and should get no further leaderships.
    package var isAiling = false
    /// Whether the sender's wall clock is wrong or was so recently, and the sender should get no
    /// leaderships (Rule S2).
    package var isClockDoubtful = false

    package init(
        boot: BootNumber, peerBoot: BootNumber, sentAt: Instant, set: UInt64, reaches: [NodeID]
    ) {
        self.boot = boot
        self.peerBoot = peerBoot
        self.sentAt = sentAt
        self.set = set
        self.reaches = reaches
    }
}

/// The answer to a ``NodeHeartbeat``. The receiver of the heartbeat answers at once.
package struct NodeHeartbeatAnswer: Hashable, Sendable {
    /// The boot of the answering node.
    package var boot: BootNumber
    /// The boot of the node that sent the heartbeat.
    package var peerBoot: BootNumber
    /// The time in the heartbeat.
    package var sentAt: Instant
    /// The set number in the heartbeat.
    package var namedSet: UInt64
    /// The number of the set that the answering node holds; 0 for none.
    package var heldSet: UInt64
    /// Groups of that set that are no longer idle on the answering node, in ascending order.
    package var left: [TabletID]

    package init(
        boot: BootNumber, peerBoot: BootNumber, sentAt: Instant, namedSet: UInt64,
        heldSet: UInt64, left: [TabletID]
    ) {
        self.boot = boot
        self.peerBoot = peerBoot
        self.sentAt = sentAt
        self.namedSet = namedSet
        self.heldSet = heldSet
        self.left = left
    }
}

/// An idle group. The leader's node announces the group to the node of each follower.
package struct QuietGroup: Hashable, Sendable {
    package var tablet: TabletID
    /// The follower's replica on the receiving node (Rule I3).
    package var receiver: ReplicaID
    package var point: Raft.RestPoint

    package init(tablet: TabletID, receiver: ReplicaID, point: Raft.RestPoint) {
        self.tablet = tablet
        self.receiver = receiver
        self.point = point
    }
}

/// A change of a node's set of idle groups, from one set number to a later number.
package struct QuietChange: Hashable, Sendable {
    package var boot: BootNumber
    package var peerBoot: BootNumber
    package var epoch: Epoch
    /// The set number that the receiver must hold. If this is 0, `joined` is the whole set, and any
    /// receiver can take the change.
    package var from: UInt64
    package var to: UInt64
    package var joined: [QuietGroup]
    package var gone: [TabletID]

    package init(
        boot: BootNumber, peerBoot: BootNumber, epoch: Epoch, from: UInt64, to: UInt64,
        joined: [QuietGroup], gone: [TabletID]
    ) {
        self.boot = boot
        self.peerBoot = peerBoot
        self.epoch = epoch
        self.from = from
        self.to = to
        self.joined = joined
        self.gone = gone
    }
}

// MARK: Codec

/// The largest number of groups or nodes in a list of a message.
private let listMax = Directory.tabletsMax

extension NodeHeartbeat {
    /// Layout: boot 8 · peer's boot 8 · sent at 8 · set 8 · count 4 · nodes 4 each · ailing 1 ·
    /// clock doubtful 1.
    func encode(to writer: inout ByteWriter) {
        writer.identifier(boot)
        writer.identifier(peerBoot)
        writer.uint64(sentAt.nanoseconds)
        writer.uint64(set)
        writer.uint32(UInt32(reaches.count))
        for node in reaches { writer.identifier(node) }
        writer.flag(isAiling)
        writer.flag(isClockDoubtful)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        boot = try reader.identifier(BootNumber.self)
        peerBoot = try reader.identifier(BootNumber.self)
        sentAt = Instant(nanoseconds: try reader.uint64())
        set = try reader.uint64()
        reaches = []
        for _ in 0..<(try reader.count("nodes", itemBytes: 4, atMost: listMax)) {
            reaches.append(try reader.identifier(NodeID.self))
        }
        isAiling = try reader.flag("ailing")
        isClockDoubtful = try reader.flag("clock doubtful")
    }
}

extension NodeHeartbeatAnswer {
    /// Layout: boot 8 · peer's boot 8 · sent at 8 · named set 8 · held set 8 · count 4 ·
    /// tablets 8 each.
    func encode(to writer: inout ByteWriter) {
        writer.identifier(boot)
        writer.identifier(peerBoot)
        writer.uint64(sentAt.nanoseconds)
        writer.uint64(namedSet)
        writer.uint64(heldSet)
        writer.uint32(UInt32(left.count))
        for tablet in left { writer.identifier(tablet) }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        boot = try reader.identifier(BootNumber.self)
        peerBoot = try reader.identifier(BootNumber.self)
        sentAt = Instant(nanoseconds: try reader.uint64())
        namedSet = try reader.uint64()
        heldSet = try reader.uint64()
        left = []
        for _ in 0..<(try reader.count("tablets", itemBytes: 8, atMost: listMax)) {
            left.append(try reader.identifier(TabletID.self))
        }
    }
}

extension QuietChange {
    /// Bytes of one group on the wire.
    private static let groupBytes = 40

    /// Layout:
    ///
    ///     boot 8 · peer's boot 8 · epoch 8 · from 8 · to 8
    ///     count 4 · groups (tablet 8 · receiver 8 · leader 8 · term 8 · commit 8)
    ///     count 4 · tablets 8 each
    func encode(to writer: inout ByteWriter) {
        writer.identifier(boot)
        writer.identifier(peerBoot)
        writer.identifier(epoch)
        writer.uint64(from)
        writer.uint64(to)
        writer.uint32(UInt32(joined.count))
        for group in joined {
            writer.identifier(group.tablet)
            writer.identifier(group.receiver)
            writer.identifier(group.point.leader)
            writer.identifier(group.point.term)
            writer.identifier(group.point.commit)
        }
        writer.uint32(UInt32(gone.count))
        for tablet in gone { writer.identifier(tablet) }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        boot = try reader.identifier(BootNumber.self)
        peerBoot = try reader.identifier(BootNumber.self)
        epoch = try reader.identifier(Epoch.self)
        from = try reader.uint64()
        to = try reader.uint64()
        guard from < to else { throw .malformed("a set that goes back") }
        joined = []
        let groupCount = try reader.count(
            "quiet groups", itemBytes: QuietChange.groupBytes, atMost: listMax)
        for _ in 0..<groupCount { joined.append(try QuietGroup(from: &reader)) }
        gone = []
        for _ in 0..<(try reader.count("tablets", itemBytes: 8, atMost: listMax)) {
            gone.append(try reader.identifier(TabletID.self))
        }
    }
}

extension QuietGroup {
    /// The upper bound of terms and indexes, as in a ``RaftMessage``.
    private static let numberBound: UInt64 = 1 << 62

    fileprivate init(from reader: inout ByteReader) throws(DecodingError) {
        tablet = try reader.identifier(TabletID.self)
        receiver = try reader.identifier(ReplicaID.self)
        let leader = try reader.identifier(ReplicaID.self)
        let term = try reader.identifier(Term.self)
        let commit = try reader.identifier(LogIndex.self)
        guard max(term.rawValue, commit.rawValue) < QuietGroup.numberBound else {
            throw .malformed("an index or term out of range")
        }
        point = Raft.RestPoint(leader: leader, term: term, commit: commit)
    }
}
