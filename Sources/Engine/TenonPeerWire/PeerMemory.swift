package import TenonCore
package import TenonWire

/// A node's memory of a peer, which the node keeps in its log (Rule I2).
package struct PeerMemory: Hashable, Sendable {
    package var folder: FolderID
    package var boot: BootNumber
    package var nonce: UInt64
    /// The highest log position that the peer has reported as durable.
    package var position: UInt64

    package var point: BootPoint { BootPoint(boot: boot, nonce: nonce, position: position) }

    static let encodedBytes = 41

    /// Layout: version 1 · folder 16 · boot 8 · nonce 8 · position 8.
    package func encoded() -> Bytes {
        var writer = ByteWriter(capacity: PeerMemory.encodedBytes)
        writer.uint8(1)
        writer.identifier(folder)
        writer.identifier(boot)
        writer.uint64(nonce)
        writer.uint64(position)
        return Bytes(writer.take())
    }

    package init(decoding bytes: Bytes) throws(DecodingError) {
        var reader = ByteReader(bytes)
        let version = try reader.uint8()
        guard version == 1 else { throw .unknownKind(field: "version", value: UInt64(version)) }
        folder = try reader.identifier(FolderID.self)
        boot = try reader.identifier(BootNumber.self)
        nonce = try reader.uint64()
        position = try reader.uint64()
        try reader.finish()
    }

    package init(_ identity: PeerIdentity) {
        folder = identity.folder
        boot = identity.boot
        nonce = identity.nonce
        position = identity.logPosition
    }
}

/// A node's answer to a question about a peer.
package struct PeerMemoryAnswer: Sendable {
    /// The peer in question.
    package var node: NodeID
    /// The nonce of the boot in question, from the question.
    package var nonce: UInt64
    /// The sender's memory of the peer; nil if the sender has none.
    package var memory: PeerMemory?
    /// Whether the sender deals with another process of the peer.
    package var hasRival = false

    package init(node: NodeID, nonce: UInt64, memory: PeerMemory?) {
        self.node = node
        self.nonce = nonce
        self.memory = memory
    }

    /// Layout: node 4 · nonce 8 · length 4 · memory · (rival 1). The length is 0 without a memory.
    func encode(to writer: inout ByteWriter) {
        writer.identifier(node)
        writer.uint64(nonce)
        writer.lengthPrefixed(memory?.encoded() ?? Bytes())
        if hasRival { writer.flag(true) }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        node = try reader.identifier(NodeID.self)
        nonce = try reader.uint64()
        let bytes = try reader.lengthPrefixedBytes("peer memory", atMost: PeerMemory.encodedBytes)
        memory = bytes.isEmpty ? nil : try PeerMemory(decoding: bytes)
        if !reader.isAtEnd { hasRival = try reader.flag("rival") }
    }
}
