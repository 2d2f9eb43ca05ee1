internal import TenonCompression
internal import TenonCore

/// The header of a batch (Rule L1). A batch is one write: the header, the body, and zeros up to the
/// end of the last 4 KiB block.
///
/// Each header contains the *record list* of the previous batch, which the code calls *directory*.
/// If a batch is lost, recovery finds the summaries of its records in the next header.
///
///     offset  bytes
///       0     8     magic "TENONBAT"
///       8     2     format version (1; 2 if encrypted; 3 if encrypted with a nonce mask)
///      10     2     cell
///      12     1     compression of the body (0: none, 1: an LZ4 block)
///      13     3     zeros
///      16     4     key ID (0: not encrypted)
///      20     4     bytes of this header: 68, 124 or 132 by version, + 53 for each listed record
///      24     8     use number of the segment
///      32     8     batch number
///      40     4     bytes of the body as stored
///      44     4     bytes of the body before compression
///      48     4     number of records in the body (0: a seal)
///      52     4     header checksum of the previous batch (0: this is the first batch)
///      56     4     number of records in the previous batch
///      60     4     CRC-32C of the body as stored
///      64           record list of the previous batch (RecordSummary, 53 bytes each)
///       …     8     version 3: the nonce mask
///       …    32     if encrypted: the salt of the segment use
///       …     8     if encrypted: the rest sum (``BlockSums``)
///       …    16     if encrypted: the tag of all header bytes before this field
///       …     4     CRC-32C of all header bytes before this field
///
/// An encrypted body ends with a tag of its own, unless the body is empty. So a header still proves
/// its record list if its body is damaged (Rule L8).
///
/// All integers are little-endian. A new version of this header also needs a new version of the
/// segment header, or a cluster version in the folder (Rule U1). Older software refuses those, but
/// would take an unknown batch header for a torn write.
struct BatchHeader: Hashable, Sendable {
    /// The compression of the body.
    enum Algorithm: UInt8, Sendable {
        case none = 0
        case lz4 = 1
    }

    var cell: UInt16
    var algorithm: Algorithm
    var use: SegmentUse
    var number: BatchNumber
    var storedBytes: Int
    var bodyBytes: Int
    var recordCount: Int
    var previousChecksum: UInt32
    var bodyChecksum: UInt32
    /// The encoded record list of the previous batch.
    var previousDirectory: Bytes
    /// CRC-32C of this header. The next header repeats the checksum.
    var checksum: UInt32
    /// The key of the segment use; nil if the batch is not encrypted.
    var keyStamp: KeyStamp?
    /// The ``BlockSums`` of the file after this batch; 0 if the batch is not encrypted.
    var restSum: UInt64 = 0
    /// Random bits that are combined with both nonces of the batch; 0 before version 3.
    var nonceMask: UInt64 = 0

    static let magic: UInt64 = 0x5441_424E_4F4E_4554  // "TENONBAT" in byte order
    static let formatVersion: UInt16 = 1
    static let encryptedVersion: UInt16 = 2
    static let maskedVersion: UInt16 = 3
    static let maskBytes = 8
    static let fixedBytes = 64
    /// Bytes that encryption adds to a header: the salt, the rest sum and the tag.
    static let keyFieldsBytes = KeyStamp.saltBytes + 8 + KeyStamp.tagBytes
    /// Bytes that encryption adds to a batch, at most.
    static let encryptionBytes = maskBytes + keyFieldsBytes + KeyStamp.tagBytes
    /// The largest body in bytes, and so the bound of ``LogConfiguration/batchBytesMax``. Headers
    /// with a larger value are invalid.
    static let bodyBytesMax = Limits.frameBytesMax * 2

    /// Returns the size of a header that lists `directoryCount` records, in bytes.
    static func bytes(directoryCount: Int) -> Int {
        fixedBytes + RecordSummary.encodedBytes * directoryCount + 4
    }

    /// Bytes of this header.
    var bytes: Int {
        BatchHeader.fixedBytes + previousDirectory.count + 4
            + (keyStamp == nil ? 0 : BatchHeader.keyFieldsBytes)
            + (nonceMask == 0 ? 0 : BatchHeader.maskBytes)
    }
    /// Bytes of the batch on disk, including the padding.
    var batchBytes: Int { Block.roundedUp(bytes + storedBytes) }

    /// Writes the fixed fields and the checksum into the space at the start of `writer`. The record
    /// list is already there.
    ///
    /// - Returns: the checksum of the header.
    func stamp(_ writer: inout ByteWriter, key: FileKey?) -> UInt32 {
        writer.replace(from: 0, with: fixedFields())
        if let key {
            let end = bytes - 4 - KeyStamp.tagBytes
            let salt = end - 8 - KeyStamp.saltBytes
            if nonceMask != 0 { writer.patch(uint64: nonceMask, at: salt - BatchHeader.maskBytes) }
            writer.replace(from: salt, with: key.stamp.salt)
            writer.patch(uint64: restSum, at: end - 8)
            let tag = key.sealer.tag(
                of: Bytes(writer.bytes)[0..<end], nonce: number.headerNonce ^ nonceMask)
            writer.replace(from: end, with: tag)
        }
        let checksum = CRC32C(writer.bytes, in: 0..<bytes - 4).rawValue
        writer.patch(uint32: checksum, at: bytes - 4)
        return checksum
    }

    private func fixedFields() -> [UInt8] {
        var writer = ByteWriter(capacity: BatchHeader.fixedBytes)
        writer.uint64(BatchHeader.magic)
        let encrypted = nonceMask == 0 ? BatchHeader.encryptedVersion : BatchHeader.maskedVersion
        writer.uint16(keyStamp == nil ? BatchHeader.formatVersion : encrypted)
        writer.uint16(cell)
        writer.uint8(algorithm.rawValue)
        writer.zeros(3)
        writer.identifier(keyStamp?.key ?? KeyID.plain)
        writer.uint32(UInt32(bytes))
        writer.identifier(use)
        writer.identifier(number)
        writer.uint32(UInt32(storedBytes))
        writer.uint32(UInt32(bodyBytes))
        writer.uint32(UInt32(recordCount))
        writer.uint32(previousChecksum)
        writer.uint32(UInt32(previousDirectory.count / RecordSummary.encodedBytes))
        writer.uint32(bodyChecksum)
        return writer.bytes
    }

    /// Whether a batch header of the segment use `use` begins at `offset`. The rest of the header
    /// may be missing, as after a torn write.
    static func begins(in bytes: [UInt8], at offset: Int, use: SegmentUse) -> Bool {
        var reader = ByteReader(bytes, in: offset..<bytes.count)
        return (try? reader.uint64()) == magic && (try? reader.skip(16)) != nil
            && (try? reader.uint64()) == use.rawValue
    }

    private static func decoded(
        _ start: ByteReader
    ) throws(DecodingError) -> BatchHeader {
        var reader = start
        guard try reader.uint64() == magic else { throw .malformed("magic") }
        let version = try reader.uint16()
        let isMasked = version == maskedVersion
        let isEncrypted = version == encryptedVersion || isMasked
        guard version == formatVersion || isEncrypted else { throw .malformed("version") }
        let cell = try reader.uint16()
        let algorithmByte = try reader.uint8()
        guard let algorithm = Algorithm(rawValue: algorithmByte) else {
            throw .unknownKind(field: "algorithm", value: UInt64(algorithmByte))
        }
        try reader.skip(3)
        let key = try reader.identifier(KeyID.self)
        let headerBytes = Int(try reader.uint32())
        let use = try reader.identifier(SegmentUse.self)
        let number = try reader.identifier(BatchNumber.self)
        let storedBytes = Int(try reader.uint32())
        let bodyBytes = Int(try reader.uint32())
        let recordCount = Int(try reader.uint32())
        let previousChecksum = try reader.uint32()
        let directoryCount = Int(try reader.uint32())
        let bodyChecksum = try reader.uint32()
        guard
            headerBytes == bytes(directoryCount: directoryCount)
                + (isEncrypted ? keyFieldsBytes : 0) + (isMasked ? maskBytes : 0),
            bodyBytes <= bodyBytesMax,
            storedBytes <= bodyBytes + (isEncrypted ? KeyStamp.tagBytes : 0)
        else { throw .malformed("lengths") }
        let directory = try reader.bytes(directoryCount * RecordSummary.encodedBytes)
        let nonceMask = isMasked ? try reader.uint64() : 0
        guard isMasked == (nonceMask != 0) else { throw .malformed("nonce mask") }
        var keyStamp: KeyStamp?
        var restSum: UInt64 = 0
        if isEncrypted {
            keyStamp = KeyStamp(key: key, salt: try reader.bytes(KeyStamp.saltBytes).array)
            restSum = try reader.uint64()
            try reader.skip(KeyStamp.tagBytes)
        }
        let checksum = try reader.uint32()
        var checked = start
        guard CRC32C(try checked.bytes(headerBytes - 4)).rawValue == checksum else {
            throw .malformed("checksum")
        }
        return BatchHeader(
            cell: cell, algorithm: algorithm, use: use, number: number, storedBytes: storedBytes,
            bodyBytes: bodyBytes, recordCount: recordCount, previousChecksum: previousChecksum,
            bodyChecksum: bodyChecksum, previousDirectory: directory.compacted(),
            checksum: checksum, keyStamp: keyStamp, restSum: restSum, nonceMask: nonceMask)
    }

    /// Whether a holder of `key` wrote this header, which begins at `offset` of `piece`. Without a
    /// key, whether the batch is not encrypted.
    func isAuthentic(in piece: [UInt8], at offset: Int, key: FileKey?) -> Bool {
        guard keyStamp == key?.stamp else { return false }
        guard let key, !isPlanted(.batchHeaderTrusted) else { return true }
        return key.sealer.isAuthentic(
            Bytes(sharing: piece, in: offset..<offset + bytes - 4),
            nonce: number.headerNonce ^ nonceMask)
    }

    /// Returns the body `stored` without its encryption; nil if the tag is wrong.
    func decrypted(_ stored: Bytes, key: FileKey?) -> Bytes? {
        guard let key, !stored.isEmpty else { return stored }
        return try? Bytes(
            key.sealer.open(stored, nonce: number.bodyNonce ^ nonceMask, authenticating: Bytes()))
    }

    /// Decodes the records of this batch from the body `stored`.
    ///
    /// - Throws: if the checksum, the tag, the compression or a record is invalid.
    func read(stored: Bytes, key: FileKey?) throws(DecodingError) -> ReadBatch {
        let isWhole = CRC32C(stored).rawValue == bodyChecksum || isPlanted(.tornTailAccepted)
        guard stored.count == storedBytes, isWhole else { throw .malformed("body checksum") }
        guard let stored = decrypted(stored, key: key) else { throw .malformed("body tag") }
        let body =
            switch algorithm {
            case .none: stored
            case .lz4: Bytes(try LZ4.decompress(stored, size: bodyBytes))
            }
        let records = try BatchRecord.records(in: body, count: recordCount)
        return ReadBatch(header: self, stored: stored, records: records)
    }
}

extension BatchHeader {
    /// Decodes the header at `offset` of `bytes`. The result is nil if the header is damaged, or if
    /// the batch does not end within `bytes`. The body may still be damaged.
    init?(decoding bytes: [UInt8], at offset: Int) {
        guard
            let decoded = try? BatchHeader.decoded(ByteReader(bytes, in: offset..<bytes.count)),
            offset + decoded.batchBytes <= bytes.count
        else { return nil }
        self = decoded
    }
}

extension BatchHeader {
    /// Returns the size of the batch that begins at `offset`, in bytes. The size comes from fields
    /// whose checksum is not checked yet. The result is nil if the fields cannot be right.
    static func batchBytes(announcedIn bytes: [UInt8], at offset: Int = 0) -> Int? {
        var reader = ByteReader(bytes, in: offset..<bytes.count)
        guard (try? reader.uint64()) == magic, (try? reader.skip(12)) != nil,
            let headerBytes = try? reader.uint32(), (try? reader.skip(16)) != nil,
            let storedBytes = try? reader.uint32()
        else { return nil }
        guard storedBytes <= bodyBytesMax + KeyStamp.tagBytes, headerBytes <= bodyBytesMax else {
            return nil
        }
        return Block.roundedUp(Int(headerBytes) + Int(storedBytes))
    }
}
