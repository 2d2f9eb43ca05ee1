internal import TenonCore

/// A batch that was read from the disk and is undamaged.
struct ReadBatch: Sendable {
    var header: BatchHeader
    /// The body as stored, but decrypted.
    var stored: Bytes
    var records: [BatchRecord]
}

extension Log {
    /// Reads `batch` and checks all checksums. The result is nil if the batch is lost or damaged.
    ///
    /// - Throws: ``LogError/failed(_:)``.
    func readBatch(_ batch: BatchNumber) throws(LogError) -> ReadBatch? {
        guard let segment = used.last(where: { $0.firstBatch <= batch }),
            let offset = segment.offset(of: batch)
        else { return nil }
        return try perform { () throws(FileError) in
            try segment.file.readBatch(batch, use: segment.use, key: segment.key, at: offset)
        }
    }
}

extension SegmentFile {
    /// Reads the batch at `offset`. The result is nil if the batch is damaged, or has another
    /// number or segment use.
    func readBatch(
        _ batch: BatchNumber, use: SegmentUse, key: FileKey?, at offset: Int
    ) throws(FileError) -> ReadBatch? {
        let block = try file.read(at: offset, count: Block.bytes)
        guard let bytes = BatchHeader.batchBytes(announcedIn: block) else { return nil }
        let whole = bytes <= block.count ? block : try file.read(at: offset, count: bytes)
        guard let header = BatchHeader(decoding: whole, at: 0), header.number == batch,
            header.use == use, header.isAuthentic(in: whole, at: 0, key: key)
        else { return nil }
        let stored = Bytes(sharing: whole, in: header.bytes..<header.bytes + header.storedBytes)
        return try? header.read(stored: stored, key: key)
    }
}
