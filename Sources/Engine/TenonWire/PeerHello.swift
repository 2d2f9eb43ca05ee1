package import TenonCore

/// The purpose of a connection between two nodes. A node opens a connection of each kind to every
/// peer, and sends its messages there. The node receives messages on the connections that its peers
/// open.
@usableFromInline package enum PeerStream: UInt8, Hashable, Sendable {
    /// Consensus messages and other messages between nodes.
    case consensus = 1
    /// Snapshots, which have their own connection so that they never delay consensus.
    case bulk = 2
}

/// The identity of a node, which the node sends to its peers before anything else (Rules I1, I2).
package struct PeerIdentity: Hashable, Sendable {
    /// ``ClusterID/none`` until the data folder has taken part in a formation.
    package var cluster: ClusterID
    package var node: NodeID
    package var folder: FolderID
    package var boot: BootNumber
    /// A random number that is new with each boot. Two processes on copies of one folder have
    /// different nonces.
    package var nonce: UInt64
    package var epoch: Epoch
    /// Whether the node's log contains anything besides the formation.
    package var hasEntries: Bool
    /// A durable position of the node's log, which peers remember. If the hello lists no boots,
    /// this is the position at the start of the boot.
    package var logPosition: UInt64
    /// A digest of the settings with which the cluster was formed: the `--cluster` list and
    /// the number of tablets.
    package var memberListDigest: UInt64

    package init(
        cluster: ClusterID, node: NodeID, folder: FolderID, boot: BootNumber, nonce: UInt64,
        epoch: Epoch, hasEntries: Bool, logPosition: UInt64, memberListDigest: UInt64
    ) {
        self.cluster = cluster
        self.node = node
        self.folder = folder
        self.boot = boot
        self.nonce = nonce
        self.epoch = epoch
        self.hasEntries = hasEntries
        self.logPosition = logPosition
        self.memberListDigest = memberListDigest
    }

    /// Layout:
    ///
    ///     cluster 16 · node 4 · folder 16 · boot 8 · nonce 8 · epoch 8 · has entries 1 ·
    ///     log position 8 · member list digest 8
    package func encode(to writer: inout ByteWriter) {
        writer.identifier(cluster)
        writer.identifier(node)
        writer.identifier(folder)
        writer.identifier(boot)
        writer.uint64(nonce)
        writer.identifier(epoch)
        writer.flag(hasEntries)
        writer.uint64(logPosition)
        writer.uint64(memberListDigest)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        cluster = try reader.identifier(ClusterID.self)
        node = try reader.identifier(NodeID.self)
        folder = try reader.identifier(FolderID.self)
        boot = try reader.identifier(BootNumber.self)
        nonce = try reader.uint64()
        epoch = try reader.identifier(Epoch.self)
        hasEntries = try reader.flag("has entries")
        logPosition = try reader.uint64()
        memberListDigest = try reader.uint64()
    }
}

/// The first frame in each direction of a connection between nodes.
///
/// Layout: versions 4 · cluster version 2 · stream 1 · receiver 4 · identity · (tag 1, address ·
/// unlisted in 8) · (tag 1, boots · remembered) · fields of later versions, which this version
/// ignores.
package struct PeerHello: Hashable, Sendable {
    package var versions: ProtocolRange
    /// The newest cluster version that this node applies (Rule S6).
    package var clusterVersion: ClusterVersion
    package var stream: PeerStream
    /// The node that the sender expects at the other end.
    package var receiver: NodeID
    package var identity: PeerIdentity
    /// The address at which the sender wants to be reached; empty if it names none.
    package var address = ""
    /// The version of the sender's directory, if that directory lacks the receiver; zero otherwise.
    package var unlistedIn = Timestamp.zero
    /// The starts of the sender's last boots, including this boot; empty before cluster version 5.
    package var boots: [BootPoint] = []
    /// The sender's memories of the receiver. They travel only together with ``boots``.
    package var remembered: [BootPoint] = []

    /// The history of the sender's folder.
    package var history: BootHistory {
        let start = boots.last { $0.boot == identity.boot }?.position ?? identity.logPosition
        return BootHistory(
            BootPoint(boot: identity.boot, nonce: identity.nonce, position: start), after: boots)
    }

    /// The byte before the fields that came with cluster version 4.
    private static let placeTag: UInt8 = 4
    /// The byte before the fields that came with cluster version 5.
    private static let bootsTag: UInt8 = 5

    package init(
        versions: ProtocolRange = .current, clusterVersion: ClusterVersion = .newest,
        stream: PeerStream, receiver: NodeID, identity: PeerIdentity
    ) {
        self.versions = versions
        self.clusterVersion = clusterVersion
        self.stream = stream
        self.receiver = receiver
        self.identity = identity
    }

    package func encode(to writer: inout ByteWriter) {
        versions.encode(to: &writer)
        writer.identifier(clusterVersion)
        writer.uint8(stream.rawValue)
        writer.identifier(receiver)
        identity.encode(to: &writer)
        guard !address.isEmpty || unlistedIn > .zero || !boots.isEmpty else { return }
        writer.uint8(PeerHello.placeTag)
        writer.lengthPrefixed(address)
        writer.identifier(unlistedIn)
        guard !boots.isEmpty else { return }
        writer.uint8(PeerHello.bootsTag)
        BootPoint.encode(boots, to: &writer)
        BootPoint.encode(remembered, to: &writer)
    }

    package init(from body: Bytes) throws(DecodingError) {
        var reader = ByteReader(body)
        versions = try ProtocolRange(from: &reader)
        clusterVersion = try reader.identifier(ClusterVersion.self)
        let streamByte = try reader.uint8()
        guard let stream = PeerStream(rawValue: streamByte) else {
            throw .unknownKind(field: "stream", value: UInt64(streamByte))
        }
        self.stream = stream
        receiver = try reader.identifier(NodeID.self)
        identity = try PeerIdentity(from: &reader)
        guard !reader.isAtEnd, try reader.uint8() == PeerHello.placeTag else { return }
        address = try reader.lengthPrefixedText("address", atMost: Limits.addressBytesMax)
        unlistedIn = try reader.identifier(Timestamp.self)
        guard !reader.isAtEnd, try reader.uint8() == PeerHello.bootsTag else { return }
        boots = try BootPoint.list(from: &reader)
        remembered = try BootPoint.list(from: &reader)
    }
}
