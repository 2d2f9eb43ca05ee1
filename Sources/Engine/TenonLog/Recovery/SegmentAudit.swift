internal import TenonCore

/// Accounts for each byte of a file of an encrypted log, also for the bytes that recovery does not
/// need: padding, free space, and batches that are void or released (Rule L8).
///
/// The audit only reports. So no record is ever lost because of the bytes around it.
struct SegmentAudit {
    /// How a file differs from the bytes that the log has written.
    enum Finding {
        /// A later batch of the file proves that the differing bytes were durable.
        case changed
        /// A torn write can explain the difference.
        case tornOrChanged
    }

    /// Nil if the file is as it was written.
    private(set) var finding: Finding?
    /// The present content of the file, which its next use builds on.
    private(set) var sums = BlockSums()

    /// Reads the whole file, unless the file is not encrypted.
    ///
    /// - Throws: ``LogError/failed(_:)``.
    init(
        _ scan: SegmentScan, keyring: any Keyring, configuration: LogConfiguration
    ) throws(LogError) {
        guard scan.file.contentKey != KeyID.plain else { return }
        var pieces = try SegmentPieces(of: scan.file.file, limit: configuration.segmentBytes)
        var isHeaderPadded = true
        for offset in stride(from: 0, through: pieces.end - Block.bytes, by: Block.bytes) {
            let (piece, place) = try pieces.bytes(at: offset, count: Block.bytes)
            let end = place + Block.bytes
            guard end <= piece.count else { break }
            sums.note(Bytes(sharing: piece, in: place..<end), at: offset)
            guard offset == 0 else { continue }
            let headerBytes = scan.header == nil ? 0 : SegmentHeader.encryptedBytes
            isHeaderPadded = Block.isZero(piece, in: place + headerBytes..<end)
        }
        guard let header = scan.header, let stamp = header.keyStamp else {
            if !isHeaderPadded || sums.sum(from: Block.bytes) != 0 { finding = .tornOrChanged }
            return
        }
        // A key outlives its headers, unless a power cut has undone the last write of a wipe.
        guard (try? FileKey(stamp, from: keyring)) != nil else {
            finding = .tornOrChanged
            return
        }
        // A free file under an old key may be half wiped.
        guard scan.isStarted || stamp.key == keyring.current else { return }
        var batches = scan.batches
        if scan.key == nil {
            // Recovery has read only the header of this released file.
            batches = try SegmentScan(
                scan.file, head: (header, false), oldestUse: .none, keyring: keyring,
                configuration: configuration
            ).batches
        }
        finding = follow(batches, after: header, isPadded: isHeaderPadded)
    }

    /// Checks that the batches are exact and without gaps, and that the last rest sum is right.
    private func follow(
        _ batches: [FoundBatch], after header: SegmentHeader, isPadded: Bool
    ) -> Finding? {
        var (end, restSum, isExact) = (Block.bytes, header.restSum, isPadded)
        for batch in batches {
            guard isExact, batch.offset == end else { return .changed }
            end += batch.header.batchBytes
            (restSum, isExact) = (batch.header.restSum, batch.isBodyWhole && batch.isPadded)
        }
        let isRestKnown = sums.sum(from: end) == restSum || isPlanted(.freeSpaceTrusted)
        return isExact && isRestKnown ? nil : .tornOrChanged
    }
}
