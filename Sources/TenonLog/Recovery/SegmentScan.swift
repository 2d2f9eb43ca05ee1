internal import TenonCore

/// A batch with a valid header.
struct FoundBatch: Sendable {
    var header: BatchHeader
    var offset: Int
    /// Whether the body matches the checksum in the header.
    var isBodyWhole: Bool

    var number: BatchNumber { header.number }
}

/// The batches of a segment file, from the newest use of the file.
struct SegmentScan: Sendable {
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

    /// The number of the first batch. Without a segment header, this is the first batch with a
    /// valid header. The number stays if the replay drops the batch.
    private(set) var firstBatch: BatchNumber?

    /// Whether the log had continued in this segment. The proof is an undamaged first batch, or any
    /// later batch. Without proof, the log still ends in the previous segment.
    var isStarted: Bool {
        guard let first = batches.first else { return false }
        return first.isBodyWhole || batches.count > 1 || first.number != header?.firstBatch
    }

    /// The position after the last batch, in bytes. Without batches, this is the header's end.
    private var end: Int { batches.last.map { $0.offset + $0.header.batchBytes } ?? Block.bytes }

    /// Scans the file.
    ///
    /// - Parameters:
    ///   - header: the result of ``SegmentFile/header()``.
    ///   - isOver: whether the use of the segment is known to be over. Then only the first block is
    ///     read.
    /// - Throws: ``LogError/foreign(_:)``, ``LogError/failed(_:)``.
    init(
        _ file: SegmentFile, header: SegmentHeader?, isOver: Bool, configuration: LogConfiguration
    ) throws(LogError) {
        self.file = file
        self.header = header
        if let header { try SegmentScan.check(header, configuration) }
        use = header?.use ?? .none
        var pieces = try SegmentPieces(
            of: file.file, limit: isOver ? Block.bytes : configuration.segmentBytes)
        if header == nil { use = try SegmentScan.newestUse(in: &pieces) ?? .none }
        guard use != .none else { return }
        try findBatches(in: &pieces)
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
                (found.use == use && found.number >= least) || isPlanted(.staleRecordAccepted)
            else {
                if isPlanted(.damagedMiddleTruncated), !batches.isEmpty { return }
                offset += Block.bytes
                continue
            }
            let body = place + found.bytes..<place + found.bytes + found.storedBytes
            let isWhole = CRC32C(bytes, in: body).rawValue == found.bodyChecksum
            if isPlanted(.damagedMiddleTruncated), !isWhole { return }
            batches.append(
                FoundBatch(
                    header: found, offset: offset,
                    isBodyWhole: isWhole || isPlanted(.tornTailAccepted)))
            least = found.number.next
            offset += found.batchBytes
        }
    }

    /// Includes lost batches at the start of the segment in ``firstBatch``, if the segment header
    /// is lost too. Each lost block counts as a batch, because a batch has at least one block.
    mutating func includeLostStart() {
        guard header == nil, let found = batches.first else { return }
        let lostBlocks = UInt64(found.offset / Block.bytes - 1)
        let earlierBatches = found.number.rawValue - BatchNumber.first.rawValue
        firstBatch = BatchNumber(found.number.rawValue - min(lostBlocks, earlierBatches))
    }

    /// Returns the highest use number among the batches of a file without a valid header. An
    /// earlier use of a file always has a lower number.
    private static func newestUse(
        in pieces: inout SegmentPieces
    ) throws(LogError) -> SegmentUse? {
        var newest: SegmentUse?
        for offset in stride(from: Block.bytes, to: pieces.end, by: Block.bytes) {
            guard let use = try pieces.batch(at: offset)?.header.use else { continue }
            newest = max(newest ?? use, use)
        }
        return newest
    }
}
