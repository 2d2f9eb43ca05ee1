internal import TenonCore

/// A batch with a valid header.
struct FoundBatch: Sendable {
    var header: BatchHeader
    var offset: Int
    /// Whether the body matches the checksum in the header, and its tag.
    var isBodyWhole: Bool
    /// Whether only zeros follow the body. The records count in either case.
    var isPadded: Bool

    var number: BatchNumber { header.number }
}

/// The batches of a segment file, from the newest use of the file.
struct SegmentScan: Sendable {
    /// The valid header of a file, and whether the file has a header with a wrong tag instead.
    typealias Head = (header: SegmentHeader?, isTampered: Bool)

    var file: SegmentFile
    /// The segment header. Nil if the file is unused, or if the header is torn or damaged.
    var header: SegmentHeader?
    /// The use number in the header. Without a header, the highest use number of the batches.
    var use: SegmentUse
    /// Sorted by number.
    var batches: [FoundBatch] = []
    /// The position of an unfinished batch after the last valid batch, in bytes. Nil if there is
    /// none.
    var tornOffset: Int?
    /// The key of the use; nil if the segment is not encrypted.
    private(set) var key: FileKey?
    /// The number of headers and bodies with a valid checksum, but a wrong tag.
    private(set) var tamperedCount: Int
    /// The result of the file's audit; nil if nothing differs, or if the log has no keys.
    var finding: SegmentAudit.Finding?

    /// The number of the first batch. Without a segment header, this is the first batch with a
    /// valid header. The number stays if the replay drops the batch.
    private(set) var firstBatch: BatchNumber?

    /// Whether the log had continued in this segment. The proof is an undamaged first batch, or any
    /// later batch. Without proof, the log still ends in the previous segment.
    var isStarted: Bool {
        guard let first = batches.first else { return false }
        let isFirst = header.map { $0.firstBatch == first.number } ?? (first.offset == Block.bytes)
        return first.isBodyWhole || batches.count > 1 || !isFirst
    }

    /// The position after the last batch, in bytes. Without batches, this is the header's end.
    private var end: Int { batches.last.map { $0.offset + $0.header.batchBytes } ?? Block.bytes }

    /// Scans the file.
    ///
    /// - Parameters:
    ///   - head: the result of ``SegmentFile/head(_:)``.
    ///   - oldestUse: the oldest use that is not over. Of an older use, only the header is read.
    /// - Throws: ``LogError/foreign(_:)``, ``LogError/key(_:)``, ``LogError/failed(_:)``.
    init(
        _ file: SegmentFile, head: Head, oldestUse: SegmentUse, keyring: (any Keyring)?,
        configuration: LogConfiguration
    ) throws(LogError) {
        self.file = file
        let header = head.header
        self.header = header
        tamperedCount = head.isTampered ? 1 : 0
        if let header { try SegmentScan.check(header, configuration) }
        use = header?.use ?? .none
        var pieces = try SegmentPieces(of: file.file, limit: configuration.segmentBytes)
        var stamp = header?.keyStamp
        if header == nil, let newest = try SegmentScan.newestBatch(in: &pieces) {
            (use, stamp) = (newest.use, newest.keyStamp)
        }
        guard use != .none else { return }
        self.file.contentKey = stamp?.key ?? KeyID.plain
        guard use >= oldestUse else { return }
        do throws(KeyError) {
            if let stamp { key = try FileKey(stamp, from: keyring) }
        } catch {
            throw .key(error)
        }
        try findBatches(in: &pieces)
        // If no tag at all is right, the key is wrong. A repair would destroy an intact log.
        if head.isTampered, tamperedCount > 1, batches.isEmpty { throw .key(.tampered) }
        firstBatch = header?.firstBatch ?? batches.first?.number
        guard end < pieces.end else { return }
        let (piece, place) = try pieces.bytes(at: end, count: Block.bytes)
        if BatchHeader.begins(in: piece, at: place, use: use) { tornOffset = end }
    }

    /// Drops the part after the last batch from the page cache. Only the scan reads this part
    /// (Docs/Design/Storage.md).
    func dropUnusedFromCache() throws(FileError) {
        guard end < file.zeroedBytes else { return }
        try file.file.dropFromCache(end..<file.zeroedBytes)
    }

    private static func check(
        _ header: SegmentHeader, _ configuration: LogConfiguration
    ) throws(LogError) {
        guard header.cell == configuration.cell else {
            throw .foreign("log of cell \(header.cell), not \(configuration.cell)")
        }
        guard header.segmentBytes == configuration.segmentBytes else {
            throw .foreign(
                "segments of \(header.segmentBytes) B, configured \(configuration.segmentBytes)")
        }
    }

    /// Finds the batches of the current use. After an invalid header, the scan checks every later
    /// block. So a batch after a damaged header is found (Rule L2).
    private mutating func findBatches(in pieces: inout SegmentPieces) throws(LogError) {
        var offset = Block.bytes
        var least = header?.firstBatch ?? .first
        while offset < pieces.end {
            guard let (found, bytes, place) = try pieces.batch(at: offset),
                authenticate(found, in: bytes, at: place),
                (found.use == use && found.number >= least) || isPlanted(.staleRecordAccepted)
            else {
                if isPlanted(.damagedMiddleTruncated), !batches.isEmpty { return }
                offset += Block.bytes
                continue
            }
            let body = place + found.bytes..<place + found.bytes + found.storedBytes
            var isWhole = CRC32C(bytes, in: body).rawValue == found.bodyChecksum
            if isWhole, found.decrypted(Bytes(sharing: bytes, in: body), key: key) == nil {
                (isWhole, tamperedCount) = (false, tamperedCount + 1)
            }
            if isPlanted(.damagedMiddleTruncated), !isWhole { return }
            batches.append(
                FoundBatch(
                    header: found, offset: offset,
                    isBodyWhole: isWhole || isPlanted(.tornTailAccepted),
                    isPadded: Block.isZero(bytes, in: body.upperBound..<place + found.batchBytes)))
            least = found.number.next
            offset += found.batchBytes
        }
    }

    /// Returns whether a header has the tag of this use, and counts forged headers. The header of
    /// an earlier use is not forged: both its number and its salt differ.
    private mutating func authenticate(_ found: BatchHeader, in piece: [UInt8], at place: Int)
        -> Bool
    {
        if found.isAuthentic(in: piece, at: place, key: key) { return true }
        if found.use == use || found.keyStamp == key?.stamp { tamperedCount += 1 }
        return false
    }

    /// Includes lost batches at the start of the segment in ``firstBatch``, if the segment header
    /// is lost too. Each lost block counts as a batch, because a batch has at least one block.
    mutating func includeLostStart() {
        guard header == nil, let found = batches.first else { return }
        let lostBlocks = UInt64(found.offset / Block.bytes - 1)
        let earlierBatches = found.number.rawValue - BatchNumber.first.rawValue
        firstBatch = BatchNumber(found.number.rawValue - min(lostBlocks, earlierBatches))
    }

    /// Returns a batch with the highest use number in a file without a valid header. An
    /// earlier use of a file always has a lower number.
    private static func newestBatch(
        in pieces: inout SegmentPieces
    ) throws(LogError) -> BatchHeader? {
        var newest: BatchHeader?
        for offset in stride(from: Block.bytes, to: pieces.end, by: Block.bytes) {
            guard let found = try pieces.batch(at: offset)?.header else { continue }
            if found.use > newest?.use ?? SegmentUse.none { newest = found }
        }
        return newest
    }
}
