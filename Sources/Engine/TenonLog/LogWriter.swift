internal import TenonCompression
internal import TenonCore

/// A write that ``Log`` must perform in the active segment: `bytes` at `offset`, then one sync.
struct PlannedWrite: Sendable {
    var offset: Int
    var bytes: [UInt8]
    /// Whether the bytes should stay in the page cache, because the log may copy them forward.
    var isCached = true
}

/// Turns records into batches, without I/O. ``Log`` performs each planned write, and asks for the
/// next batch only when the previous batch is durable (Rule L1).
struct LogWriter: Sendable {
    /// The mean size of records from which their tablets are busy. These flush before the log must
    /// copy their entries forward, so nothing reads the batch again.
    private static let busyRecordBytes = 4 << 10

    private let cell: UInt16
    private let segmentBytes: Int
    private let compressionThresholdBytes: Int

    /// The use number of the active segment.
    private(set) var use: SegmentUse
    /// The key of the active segment; nil if the segment is not encrypted.
    private var key: FileKey?
    /// The source of random bits for nonces; nil while the batches must have version 2.
    var maskSource: (any Keyring)?
    /// The content that the file of the active segment had before this use.
    private var remains = BlockSums()
    /// The sum of ``remains`` from ``offset`` on.
    private var restSum: UInt64 = 0
    /// The position of the next batch in the active segment, in bytes.
    private(set) var offset: Int
    /// The number of the next batch.
    private(set) var nextBatch: BatchNumber
    /// Whether the last batch has records, and no later batch proves yet that they were durable.
    private(set) var needsSeal = false
    /// The header checksum of the last batch. The next header repeats the checksum.
    private var previousChecksum: UInt32
    /// The encoded record list of the last batch. The next header contains the list.
    private var previousDirectory: Bytes
    /// The buffer of the last planned write. The next plan reuses the memory.
    private var buffer = ByteWriter()
    private var compression = CompressionTrials()

    /// Creates a writer whose next batch is `nextBatch`. The caller must start a segment first.
    init(
        _ configuration: LogConfiguration, use: SegmentUse = .none,
        nextBatch: BatchNumber = .first, previousChecksum: UInt32 = 0,
        previousDirectory: Bytes = Bytes()
    ) {
        cell = configuration.cell
        segmentBytes = configuration.segmentBytes
        compressionThresholdBytes = configuration.compressionThresholdBytes
        self.use = use
        offset = configuration.segmentBytes
        self.nextBatch = nextBatch
        self.previousChecksum = previousChecksum
        self.previousDirectory = previousDirectory
    }

    /// Free bytes at the end of the active segment.
    var freeBytes: Int { segmentBytes - offset }

    /// Returns the largest possible size of a batch with records of `bytes`, in bytes on disk.
    /// Compression can make the batch smaller.
    func boundBytes(ofRecords bytes: Int) -> Int { Block.roundedUp(overheadBytes + bytes) }

    /// Bytes of the next batch's header.
    var headerBytes: Int { BatchHeader.fixedBytes + previousDirectory.count + trailerBytes }

    /// Bytes of the next batch besides its records and its padding.
    var overheadBytes: Int { headerBytes + (key == nil ? 0 : KeyStamp.tagBytes) }

    /// Bytes of a header after its record list.
    private var trailerBytes: Int {
        guard key != nil else { return 4 }
        return (maskSource == nil ? 0 : BatchHeader.maskBytes) + BatchHeader.keyFieldsBytes + 4
    }

    /// Continues in a new use of a segment file.
    ///
    /// - Returns: the segment header to write.
    mutating func startSegment(
        use: SegmentUse, previousUse: SegmentUse, oldestUse: SegmentUse, key: FileKey? = nil,
        remains: BlockSums = BlockSums()
    ) -> PlannedWrite {
        precondition(use > self.use, "segment use \(use) after \(self.use)")
        self.use = use
        self.key = key
        offset = Block.bytes
        (self.remains, restSum) = (remains, remains.sum(from: Block.bytes))
        let header = SegmentHeader(
            cell: cell, use: use, previousUse: previousUse, oldestUse: oldestUse,
            firstBatch: nextBatch, segmentBytes: segmentBytes, restSum: restSum)
        return PlannedWrite(offset: 0, bytes: header.encoded(key: key))
    }

    /// Returns the next batch with `records`. Without records, the batch is a seal. The caller
    /// makes sure that the batch fits into ``freeBytes``.
    ///
    /// - Parameter summaries: those of the records, if the caller has them.
    mutating func plan(_ records: [BatchRecord], _ summaries: [RecordSummary]? = nil)
        -> PlannedWrite
    {
        beginBatch()
        for record in records { record.encode(to: &buffer) }
        let bodyBytes = buffer.count - headerBytes
        let algorithm = compressBody()
        var planned = finishBatch(
            algorithm: algorithm, bodyBytes: bodyBytes, recordCount: records.count)
        planned.isCached = bodyBytes <= records.count * Self.busyRecordBytes
        var directory = ByteWriter(capacity: records.count * RecordSummary.encodedBytes)
        for summary in summaries ?? records.map(\.summary) { summary.encode(to: &directory) }
        previousDirectory = Bytes(directory.take())
        return planned
    }

    /// Returns the write that repeats the last recovered batch in the new segment, under the same
    /// number (Rule L3).
    ///
    /// - Parameters:
    ///   - stored: the decrypted body. Nil writes a seal instead, because the body was torn and so
    ///     was never acknowledged.
    ///   - directory: the record list of the body.
    mutating func rewrite(
        _ header: BatchHeader, stored: Bytes?, directory: [RecordSummary]
    ) -> PlannedWrite {
        precondition(
            header.number == nextBatch, "batch \(header.number) anew, next is \(nextBatch)")
        previousChecksum = header.previousChecksum
        previousDirectory = header.previousDirectory
        beginBatch()
        if let stored { buffer.raw(stored) }
        let planned = finishBatch(
            algorithm: stored == nil ? .none : header.algorithm,
            bodyBytes: stored == nil ? 0 : header.bodyBytes,
            recordCount: stored == nil ? 0 : header.recordCount)
        var encoded = ByteWriter()
        for summary in directory { summary.encode(to: &encoded) }
        previousDirectory = Bytes(encoded.take())
        return planned
    }

    private mutating func beginBatch() {
        buffer.removeAll()
        buffer.zeros(BatchHeader.fixedBytes)
        buffer.raw(previousDirectory)
        buffer.zeros(trailerBytes)
    }

    /// Replaces the body by its compressed form if this saves enough bytes.
    private mutating func compressBody() -> BatchHeader.Algorithm {
        let bytes = buffer.count - headerBytes
        guard bytes >= compressionThresholdBytes else { return .none }
        let compressed =
            compression.isWorthTrying
            ? LZ4.compress(slice: Bytes(buffer.bytes)[headerBytes..<buffer.count]) : nil
        compression.note(bytes: bytes, stored: compressed?.count ?? bytes)
        guard let compressed else { return .none }
        beginBatch()
        buffer.raw(compressed)
        return .lz4
    }

    /// Returns the nonce mask for a batch whose content is final.
    ///
    /// A machine that resumes twice from a snapshot of its memory repeats the key and the batch
    /// numbers. If it also repeats this mask, it encrypts the same content, which reveals nothing.
    /// The low bits stay a counter, and the high bit avoids the nonce of the segment header.
    private func drawNonceMask() -> UInt64 {
        guard key != nil, let maskSource else { return 0 }
        let random = maskSource.makeSalt()[..<8].reversed().reduce(UInt64(0)) {
            $0 << 8 | UInt64($1)
        }
        let nonceCount = 2 * (segmentBytes / Block.bytes - 1)
        return random << UInt64(Int.bitWidth - nonceCount.leadingZeroBitCount) | 1 << 63
    }

    private mutating func encryptBody(nonceMask: UInt64) {
        guard let key, buffer.count > headerBytes else { return }
        let sealed = key.sealer.seal(
            Bytes(buffer.bytes)[headerBytes..<buffer.count], nonce: nextBatch.bodyNonce ^ nonceMask,
            authenticating: Bytes())
        buffer.truncate(to: headerBytes)
        buffer.raw(sealed)
    }

    private mutating func finishBatch(
        algorithm: BatchHeader.Algorithm, bodyBytes: Int, recordCount: Int
    ) -> PlannedWrite {
        let nonceMask = drawNonceMask()
        encryptBody(nonceMask: nonceMask)
        if key != nil {
            restSum &-= remains.sum(from: offset, to: offset + Block.roundedUp(buffer.count))
        }
        let header = BatchHeader(
            cell: cell, algorithm: algorithm, use: use, number: nextBatch,
            storedBytes: buffer.count - headerBytes, bodyBytes: bodyBytes,
            recordCount: recordCount, previousChecksum: previousChecksum,
            bodyChecksum: CRC32C(buffer.bytes, in: headerBytes..<buffer.count).rawValue,
            previousDirectory: previousDirectory, checksum: 0, keyStamp: key?.stamp,
            restSum: restSum, nonceMask: nonceMask)
        previousChecksum = header.stamp(&buffer, key: key)
        buffer.raw(Bytes(sharing: Block.zeros, in: 0..<header.batchBytes - buffer.count))
        precondition(
            buffer.count <= freeBytes,
            "a batch of \(buffer.count) B for \(freeBytes) B")
        let planned = PlannedWrite(offset: offset, bytes: buffer.bytes)
        offset += buffer.count
        nextBatch = nextBatch.next
        needsSeal = recordCount > 0
        return planned
    }
}
