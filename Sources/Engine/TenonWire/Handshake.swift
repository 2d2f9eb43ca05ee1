package import TenonCore

/// The first eight bytes of a connection, which distinguish clients from peers. No HTTP method
/// begins with these bytes.
package enum Preface {
    package static let client: [UInt8] = Array("TNNCLNT\n".utf8)
    package static let peer: [UInt8] = Array("TNNPEER\n".utf8)
    package static let byteCount = 8
}

/// The protocol versions that a client or a node supports. Both ends use the highest common
/// version.
package struct ProtocolRange: Hashable, Sendable {
    package var oldest: UInt16
    package var newest: UInt16

    package init(oldest: UInt16, newest: UInt16) {
        self.oldest = oldest
        self.newest = newest
    }

    /// The versions that this build supports. A changed message needs a new version, so that a node
    /// of an older build learns why it is refused.
    package static let current = ProtocolRange(oldest: 7, newest: 7)

    /// Returns the version to use with `other`; nil if there is no common version.
    package func agreed(with other: ProtocolRange) -> UInt16? {
        let version = min(newest, other.newest)
        return version >= max(oldest, other.oldest) ? version : nil
    }

    func encode(to writer: inout ByteWriter) {
        writer.uint16(oldest)
        writer.uint16(newest)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        oldest = try reader.uint16()
        newest = try reader.uint16()
    }
}

/// The first frame of a client.
///
/// Layout: versions 4 · cluster id 16 (0 = any) · highest epoch seen 8 · token, from version 3 ·
/// cluster version of the library 1, from cluster version 5 ·
/// fields of later versions, which this version ignores.
package struct ClientHello: Hashable, Sendable {
    package var versions: ProtocolRange
    package var cluster: ClusterID
    package var epoch: Epoch
    /// The service token as whose principal the client acts; empty for none.
    package var token: Secret
    /// Whether the library's scans and exports keep their positions in a merge (Rule M7). Nodes
    /// refuse older libraries.
    package var followsMerges = true

    /// The longest token, in bytes.
    package static let tokenBytesMax = 256

    package init(
        versions: ProtocolRange = .current, cluster: ClusterID, epoch: Epoch, token: Secret = .empty
    ) {
        self.token = token
        self.versions = versions
        self.cluster = cluster
        self.epoch = epoch
    }

    package func encode(to writer: inout ByteWriter) {
        versions.encode(to: &writer)
        writer.identifier(cluster)
        writer.identifier(epoch)
        if versions.newest >= 3 { writer.lengthPrefixed(token.revealed) }
        if followsMerges { writer.uint8(UInt8(ClusterVersion.rangeTransactions.rawValue)) }
    }

    package init(from body: Bytes) throws(DecodingError) {
        var reader = ByteReader(body)
        versions = try ProtocolRange(from: &reader)
        cluster = try reader.identifier(ClusterID.self)
        epoch = try reader.identifier(Epoch.self)
        token =
            versions.newest < 3
            ? .empty
            : Secret(try reader.lengthPrefixedBytes("token", atMost: ClientHello.tokenBytesMax))
        let library = reader.isAtEnd ? 0 : try reader.uint8()
        followsMerges = library >= ClusterVersion.rangeTransactions.rawValue
    }
}

/// A node's answer to the hello of a client.
///
/// Layout: version 2 · cluster id 16 · node 4 · epoch 8 · cluster time 8 · flags 1, unless they are
/// 0 (1 = tunnels, 2 = batches, 4 = batches of transactions, 8 = a term follows) · term 4 ·
/// partner 16 · fields of later versions, which this version ignores.
package struct ServerWelcome: Hashable, Sendable {
    /// The highest protocol version that both ends support. Both ends use this version from now on.
    package var version: UInt16
    package var cluster: ClusterID
    package var node: NodeID
    package var epoch: Epoch
    /// The time of the cluster, from which the client derives the times of first attempts
    /// (Rule S3). Zero means that the node does not know the time yet. The node then sends a second
    /// welcome later.
    package var clusterTime: Timestamp
    /// Whether the node accepts a ``TunnelRequest``.
    package var offersTunnels = false
    /// Whether the node accepts a ``RequestBatch``.
    package var offersBatches = false
    /// Whether such a batch may also consist of transactions.
    package var offersTransactionBatches = false
    /// The ``Pairing/term`` and the ``Pairing/partner``. A client follows the higher term (Rule B8).
    package var term: UInt32 = 0
    package var partner = ClusterID.none

    package init(
        version: UInt16, cluster: ClusterID, node: NodeID, epoch: Epoch, clusterTime: Timestamp
    ) {
        self.version = version
        self.cluster = cluster
        self.node = node
        self.epoch = epoch
        self.clusterTime = clusterTime
    }

    package func encode(to writer: inout ByteWriter) {
        writer.uint16(version)
        writer.identifier(cluster)
        writer.identifier(node)
        writer.identifier(epoch)
        writer.identifier(clusterTime)
        let flags: UInt8 =
            (offersTunnels ? 1 : 0) | (offersBatches ? 2 : 0) | (offersTransactionBatches ? 4 : 0)
        guard term > 0 || partner != .none else {
            if flags != 0 { writer.uint8(flags) }
            return
        }
        writer.uint8(flags | 8)
        writer.uint32(term)
        writer.identifier(partner)
    }

    package init(from body: Bytes) throws(DecodingError) {
        var reader = ByteReader(body)
        version = try reader.uint16()
        cluster = try reader.identifier(ClusterID.self)
        node = try reader.identifier(NodeID.self)
        epoch = try reader.identifier(Epoch.self)
        clusterTime = try reader.identifier(Timestamp.self)
        let flags = reader.isAtEnd ? 0 : try reader.uint8()
        offersTunnels = flags & 1 != 0
        offersBatches = flags & 2 != 0
        offersTransactionBatches = flags & 4 != 0
        guard flags & 8 != 0 else { return }
        term = try reader.uint32()
        partner = try reader.identifier(ClusterID.self)
    }
}

/// The reason why a client or a node closes a connection. The other end writes the reason to its
/// log.
///
/// Layout: length 4 · text · a byte 1, only for a denial.
package struct Goodbye: Hashable, Sendable {
    package var reason: String
    /// Whether the other end lacks a valid certificate or token, so that a retry with it cannot
    /// help.
    package var isDenial = false
    private static let reasonBytesMax = 1_024

    package init(reason: String, isDenial: Bool = false) {
        self.reason = reason
        self.isDenial = isDenial
    }

    /// The answer of a node with TLS to a connection without TLS.
    package static let plaintext = Goodbye(
        reason: "this cluster requires TLS: give --certs DIR", isDenial: true)

    /// The beginning of ``otherCluster(_:than:)``. The layout has no code for a reason, and clients
    /// refuse further bytes. So these words are the code, and never change.
    private static let otherClusterCode = "this is cluster "

    /// The answer of a node of `cluster` to a client that expects another cluster.
    package static func otherCluster(_ cluster: ClusterID, than expected: ClusterID) -> Goodbye {
        Goodbye(reason: otherClusterCode + "\(cluster), not \(expected): check the endpoints")
    }

    /// Whether this is an ``otherCluster(_:than:)``.
    package var isOfOtherCluster: Bool { reason.hasPrefix(Self.otherClusterCode) }

    /// Returns the goodbye as a whole frame.
    package func framed() -> [UInt8] {
        var writer = ByteWriter()
        writer.frame(.goodbye) { encode(to: &$0) }
        return writer.take()
    }

    package func encode(to writer: inout ByteWriter) {
        writer.lengthPrefixed(reason, cutAt: Goodbye.reasonBytesMax)
        if isDenial { writer.flag(true) }
    }

    package init(from body: Bytes) throws(DecodingError) {
        var reader = ByteReader(body)
        reason = try reader.lengthPrefixedText("reason", atMost: Goodbye.reasonBytesMax)
        if !reader.isAtEnd { isDenial = try reader.flag("denial") }
        try reader.finish()
    }
}
