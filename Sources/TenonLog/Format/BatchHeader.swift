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
///       8     2     format version (1)
///      10     2     cell
///      12     1     compression of the body (0: none, 1: an LZ4 block)
///      13     3     zeros
///      16     4     key ID (0: not encrypted)
///      20     4     bytes of this header: 68 + 53 for each record of the previous batch
///      24     8     use number of the segment
///      32     8     batch number
///      40     4     bytes of the body as stored
///      44     4     bytes of the body before compression
///      48     4     number of records in the body (0: a seal)
///      52     4     header checksum of the previous batch (0: this is the first batch)
///      56     4     number of records in the previous batch
///      60     4     CRC-32C of the body as stored
///      64           record list of the previous batch (RecordSummary, 53 bytes each)
///       …     4     CRC-32C of all header bytes before this field
///
/// All integers are little-endian. A new version of this header also needs a new version of the
/// segment header. Older software refuses an unknown segment header, but would take an unknown
/// batch header for a torn write.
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

    static let magic: UInt64 = 0x5441_424E_4F4E_4554  // "TENONBAT" in byte order
    static let formatVersion: UInt16 = 1
    static let fixedBytes = 64
    /// The largest body in bytes, and so the bound of ``LogConfiguration/batchBytesMax``. Headers
    /// with a larger value are invalid.
    static let bodyBytesMax = Limits.frameBytesMax * 2

    /// Returns the size of a header that lists `directoryCount` records, in bytes.
    static func bytes(directoryCount: Int) -> Int {
        fixedBytes + RecordSummary.encodedBytes * directoryCount + 4
    }

    /// Bytes of this header.
    var bytes: Int { BatchHeader.fixedBytes + previousDirectory.count + 4 }
    /// Bytes of the batch on disk, including the padding.
    var batchBytes: Int { Block.roundedUp(bytes + storedBytes) }

    /// Writes the fixed fields and the checksum into the space at the start of `writer`. The record
    /// list is already there.
    ///
    /// - Returns: the checksum of the header.
    func stamp(_ writer: inout ByteWriter) -> UInt32 {
        writer.replace(from: 0, with: fixedFields())
        let checksum = CRC32C(writer.bytes, in: 0..<bytes - 4).rawValue
        writer.patch(uint32: checksum, at: bytes - 4)
        return checksum
    }

    private func fixedFields() -> [UInt8] {
        var writer = ByteWriter(capacity: BatchHeader.fixedBytes)
        writer.uint64(BatchHeader.magic)
        writer.uint16(BatchHeader.formatVersion)
        writer.uint16(cell)
        writer.uint8(algorithm.rawValue)
        writer.zeros(3)
        writer.uint32(0)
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
        guard try reader.uint16() == formatVersion else { throw .malformed("version") }
        let cell = try reader.uint16()
        let algorithmByte = try reader.uint8()
        guard let algorithm = Algorithm(rawValue: algorithmByte) else {
            throw .unknownKind(field: "algorithm", value: UInt64(algorithmByte))
        }
        try reader.skip(3 + 4)
        let headerBytes = Int(try reader.uint32())
        let use = try reader.identifier(SegmentUse.self)
        let number = try reader.identifier(BatchNumber.self)
        let storedBytes = Int(try reader.uint32())
        let bodyBytes = Int(try reader.uint32())
        let recordCount = Int(try reader.uint32())
        let previousChecksum = try reader.uint32()
        let directoryCount = Int(try reader.uint32())
        let bodyChecksum = try reader.uint32()
        guard headerBytes == bytes(directoryCount: directoryCount), bodyBytes <= bodyBytesMax,
            storedBytes <= bodyBytes
        else { throw .malformed("lengths") }
        let directory = try reader.bytes(directoryCount * RecordSummary.encodedBytes)
        let checksum = try reader.uint32()
        var checked = start
        guard CRC32C(try checked.bytes(headerBytes - 4)).rawValue == checksum else {
            throw .malformed("checksum")
        }
        return BatchHeader(
            cell: cell, algorithm: algorithm, use: use, number: number, storedBytes: storedBytes,
            bodyBytes: bodyBytes, recordCount: recordCount, previousChecksum: previousChecksum,
            bodyChecksum: bodyChecksum, previousDirectory: directory.compacted(),
            checksum: checksum)
    }

    /// Decodes the records of this batch from the body `stored`.
    ///
    /// - Throws: if the checksum, the compression or a record is invalid.
    func records(inStored stored: Bytes) throws(DecodingError) -> [BatchRecord] {
        let isWhole = CRC32C(stored).rawValue == bodyChecksum || isPlanted(.tornTailAccepted)
        guard stored.count == storedBytes, isWhole else { throw .malformed("body checksum") }
        let body =
            switch algorithm {
            case .none: stored
            case .lz4: Bytes(try LZ4.decompress(stored, size: bodyBytes))
            }
        return try BatchRecord.records(in: body, count: recordCount)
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
        guard storedBytes <= bodyBytesMax, headerBytes <= bodyBytesMax else { return nil }
        return Block.roundedUp(Int(headerBytes) + Int(storedBytes))
    }
}
