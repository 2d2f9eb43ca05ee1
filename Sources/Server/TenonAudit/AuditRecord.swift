package import TenonCore
package import TenonSecurity
package import TenonWire

/// Content with the certificates and the signature of its author, so that a reader needs only the
/// authorities.
///
/// Layout: content · certificate count 4 · certificates in DER · signature of all earlier bytes.
/// Content, certificates and signature each begin with a length of 4 bytes.
struct SignedBytes: Sendable {
    private static let chainMax = 8
    private static let partBytesMax = 16 << 10

    let content: Bytes
    let chain: [Bytes]
    /// The bytes that the signature covers.
    let message: Bytes
    let signature: Bytes

    /// Returns `content` with the certificates and the signature of `author`.
    static func sign(_ content: Bytes, as author: Credentials) throws(SecurityError) -> Bytes {
        var writer = ByteWriter()
        writer.lengthPrefixed(content)
        writer.uint32(UInt32(author.chain.count))
        for certificate in author.chain { writer.lengthPrefixed(certificate.bytes) }
        writer.lengthPrefixed(try author.key.sign(Bytes(writer.bytes)))
        return Bytes(writer.take())
    }

    /// Reads the parts, without checking the signature.
    init(_ bytes: Bytes) throws(DecodingError) {
        var reader = ByteReader(bytes)
        content = try reader.lengthPrefixedBytes("content", atMost: Limits.valueBytesMax)
        let count = try reader.count("certificates", itemBytes: 4, atMost: Self.chainMax)
        chain = try (0..<count).map { _ throws(DecodingError) in
            try reader.lengthPrefixedBytes("certificate", atMost: Self.partBytesMax).compacted()
        }
        message = bytes[0..<bytes.count - reader.remaining]
        signature = try reader.lengthPrefixedBytes("signature", atMost: Self.partBytesMax)
        try reader.finish()
    }
}

/// One record of the audit log: a batch of one node's events.
///
/// Layout, as the content of ``SignedBytes``:
///
///     format 2 · number and SHA-256 of the previous record · node 4 · boot 8 · count 8 · time 8 ·
///     events
package struct AuditRecord: Hashable, Sendable, WireValue {
    /// The place of a record among the records of its node.
    package struct Origin: Hashable, Sendable {
        package var node: NodeID
        package var boot: BootNumber
        /// The number of the record within the boot, counted from 1.
        package var count: UInt64

        package init(node: NodeID, boot: BootNumber, count: UInt64) {
            self.node = node
            self.boot = boot
            self.count = count
        }
    }

    /// Format 1 uses SHA-256. Another digest, such as SM3, will have another format.
    private static let format: UInt16 = 1
    private static let eventsMax = 1 << 16

    package var previous: AuditHead
    package var origin: Origin
    package var time: WallTime
    package var events: [AuditEvent]

    package var number: UInt64 { previous.number + 1 }

    package init(
        after previous: AuditHead, from origin: Origin, at time: WallTime, events: [AuditEvent]
    ) {
        self.previous = previous
        self.origin = origin
        self.time = time
        self.events = events
    }

    /// Reads a stored record, without checking its signature.
    package init(stored bytes: Bytes, number: UInt64) throws(AuditFlaw) {
        do throws(DecodingError) {
            try self.init(decoding: SignedBytes(bytes).content)
        } catch {
            throw AuditFlaw(at: number, "cannot be read: \(error)")
        }
    }

    /// Returns the record as it is stored.
    package func signed(as node: Credentials) throws(SecurityError) -> Bytes {
        try SignedBytes.sign(encoded(), as: node)
    }

    package func encode(to writer: inout ByteWriter) {
        writer.uint16(AuditRecord.format)
        previous.encode(to: &writer)
        writer.identifier(origin.node)
        writer.identifier(origin.boot)
        writer.uint64(origin.count)
        writer.time(time)
        writer.list(events)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        let format = try reader.uint16()
        guard format == AuditRecord.format else {
            throw .unknownKind(field: "format", value: UInt64(format))
        }
        previous = try AuditHead(from: &reader)
        origin = Origin(
            node: try reader.identifier(NodeID.self), boot: try reader.identifier(BootNumber.self),
            count: try reader.uint64())
        guard max(previous.number, origin.count) < Limits.numberBound else {
            throw .malformed("the number of a record")
        }
        time = try reader.time()
        events = try reader.list("events", atMost: AuditRecord.eventsMax)
    }
}

extension AuditHead {
    /// The head as `NUMBER:DIGEST`, for people who store it outside the cluster.
    package var text: String { "\(number):\(digest.hexadecimalText)" }

    /// Reads `NUMBER:DIGEST`; nil for any other text.
    package init?(text: String) {
        let parts = text.split(separator: ":").map(Array.init)
        guard parts.count == 2, let number = UInt64(String(parts[0])),
            parts[1].count == 2 * AccessRules.digestBytes
        else { return nil }
        let digest = (0..<AccessRules.digestBytes).compactMap {
            UInt8(String(parts[1][2 * $0...2 * $0 + 1]), radix: 16)
        }
        guard digest.count == AccessRules.digestBytes else { return nil }
        self.init(number: number, digest: Bytes(digest))
    }
}
