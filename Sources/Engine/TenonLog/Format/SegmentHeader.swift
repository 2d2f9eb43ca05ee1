internal import TenonCore

/// The number of one use of a segment file. Each use gets a new and higher number, so batches with
/// another number are left over from an earlier use (Rule L2).
struct SegmentUse: NumericIdentifier {
    let rawValue: UInt64
    init(_ rawValue: UInt64) { self.rawValue = rawValue }
    /// The number before the first use.
    static let none = SegmentUse(0)
}

/// The number of a batch, counted from 1 over the whole log.
struct BatchNumber: NumericIdentifier {
    let rawValue: UInt64
    init(_ rawValue: UInt64) { self.rawValue = rawValue }
    static let first = BatchNumber(1)

    /// The nonces of the batch. Each segment use has a key of its own, and its header has nonce 0.
    var headerNonce: UInt64 { rawValue << 1 }
    var bodyNonce: UInt64 { headerNonce | 1 }

    /// Returns how many batches `other` is after this batch.
    func distance(to other: BatchNumber) -> Int { Int(other.rawValue) - Int(rawValue) }
}

/// The first block of a segment file. The header is durable before the log writes the first batch
/// of the use (Rule L1).
///
/// Recovery writes the last batch again into a new segment (Rule L3). The old copy and a torn batch
/// after it can remain in the previous segment. They are void, because their numbers are not below
/// the first batch of the *next* use.
///
///     offset  bytes
///       0     8     magic "TENONSEG"
///       8     2     format version (1; 2 if encrypted)
///      10     2     cell
///      12     4     key ID (0: not encrypted)
///      16     8     use number
///      24     8     use number of the previous segment (0: none; own number: see isAfterLoss)
///      32     8     use number of the oldest segment that was still needed
///      40     8     number of the first batch
///      48     8     bytes of the segment file
///      56     4     CRC-32C of the 56 bytes before this field
///      60    32     if encrypted: the salt of this use
///      92     8     if encrypted: the rest sum (``BlockSums``)
///     100    16     if encrypted: the tag of all bytes before this field
///     116     4     if encrypted: CRC-32C of the salt, the rest sum and the tag
///       …           zeros up to 4,096
///
/// All integers are little-endian.
struct SegmentHeader: Hashable, Sendable {
    var cell: UInt16
    var use: SegmentUse
    var previousUse: SegmentUse
    var oldestUse: SegmentUse
    var firstBatch: BatchNumber
    var segmentBytes: Int
    /// The key of this use; nil if the segment is not encrypted.
    var keyStamp: KeyStamp?
    /// The ``BlockSums`` of the file after this block; 0 if the segment is not encrypted.
    var restSum: UInt64 = 0

    /// Whether the recovery that began this segment found lost batches whose records no header
    /// lists, and no replica that is newer than the loss. Every replica with older records is then
    /// suspect (Rule L2), even if no other record says so yet.
    var isAfterLoss: Bool { previousUse == use }

    static let magic: UInt64 = 0x4745_534E_4F4E_4554  // "TENONSEG" in byte order
    static let formatVersion: UInt16 = 1
    static let encryptedVersion: UInt16 = 2
    /// Bytes of the fields that all versions share.
    static let bytes = 60
    private static let taggedBytes = bytes + BatchHeader.keyFieldsBytes
    /// Bytes of an encrypted header, without its padding.
    static let encryptedBytes = taggedBytes + 4

    /// Whether a holder of `key` wrote the encrypted header in `block`.
    static func isAuthentic(_ block: [UInt8], key: FileKey) -> Bool {
        key.sealer.isAuthentic(Bytes(sharing: block, in: 0..<taggedBytes), nonce: 0)
    }

    /// Returns the first block of the segment file.
    func encoded(key: FileKey?) -> [UInt8] {
        var writer = ByteWriter(capacity: Block.bytes)
        writer.uint64(SegmentHeader.magic)
        writer.uint16(key == nil ? SegmentHeader.formatVersion : SegmentHeader.encryptedVersion)
        writer.uint16(cell)
        writer.identifier(key?.stamp.key ?? KeyID.plain)
        writer.identifier(use)
        writer.identifier(previousUse)
        writer.identifier(oldestUse)
        writer.identifier(firstBatch)
        writer.uint64(UInt64(segmentBytes))
        writer.uint32(CRC32C(writer.bytes).rawValue)
        if let key {
            writer.raw(key.stamp.salt)
            writer.uint64(restSum)
            writer.raw(key.sealer.tag(of: Bytes(writer.bytes), nonce: 0))
            writer.uint32(CRC32C(writer.bytes, in: SegmentHeader.bytes..<writer.count).rawValue)
        }
        writer.raw(Bytes(sharing: Block.zeros, in: 0..<Block.bytes - writer.count))
        return writer.bytes
    }
}

extension SegmentHeader {
    /// Decodes the header at the start of `block`. The result is nil if the header is missing or
    /// damaged.
    ///
    /// - Throws: ``LogError/unsupportedFormat(version:)`` if the header is valid, but of another
    ///   version.
    init?(decoding block: [UInt8]) throws(LogError) {
        guard block.count >= SegmentHeader.bytes,
            let decoded = try? SegmentHeader.fields(of: block)
        else { return nil }
        guard
            [SegmentHeader.formatVersion, SegmentHeader.encryptedVersion].contains(decoded.version)
        else {
            throw .unsupportedFormat(version: decoded.version)
        }
        self = decoded.header
    }

    private init(from reader: inout ByteReader, cell: UInt16) throws(DecodingError) {
        self.cell = cell
        use = try reader.identifier(SegmentUse.self)
        previousUse = try reader.identifier(SegmentUse.self)
        oldestUse = try reader.identifier(SegmentUse.self)
        firstBatch = try reader.identifier(BatchNumber.self)
        segmentBytes = Int(clamping: try reader.uint64())
    }

    private static func fields(
        of block: [UInt8]
    ) throws(DecodingError) -> (version: UInt16, header: SegmentHeader) {
        var reader = ByteReader(block)
        guard try reader.uint64() == magic else { throw .malformed("magic") }
        let version = try reader.uint16()
        let cell = try reader.uint16()
        let key = try reader.identifier(KeyID.self)
        var header = try SegmentHeader(from: &reader, cell: cell)
        guard try reader.uint32() == CRC32C(block, in: 0..<bytes - 4).rawValue else {
            throw .malformed("checksum")
        }
        if version == encryptedVersion {
            let rest = try reader.bytes(BatchHeader.keyFieldsBytes)
            guard try reader.uint32() == CRC32C(rest).rawValue else { throw .malformed("checksum") }
            var fields = ByteReader(rest)
            header.keyStamp = KeyStamp(key: key, salt: try fields.bytes(KeyStamp.saltBytes).array)
            header.restSum = try fields.uint64()
        } else if version == formatVersion, key != .plain {
            throw .malformed("key")
        }
        return (version, header)
    }
}
