internal import TenonCore

/// Reads a segment file from start to end, in pieces of 1 MiB.
///
/// Opening a log therefore needs memory for one piece or for the largest batch, not for a whole
/// segment. Fresh memory for a whole segment would cost more processor time than the reading.
struct SegmentPieces {
    /// The position at which reading stops, in bytes.
    let end: Int
    private let file: any File
    private var piece: [UInt8] = []
    private var start = 0

    private static let pieceBytes = 1 << 20

    /// - Parameter limit: the largest number of bytes to read from the file.
    init(of file: any File, limit: Int) throws(LogError) {
        self.file = file
        do throws(FileError) { end = min(limit, try file.size()) } catch { throw .failed(error) }
    }

    /// Returns a piece of the file that contains `count` bytes at `offset`, and their place in the
    /// piece. Bytes after ``end`` are missing.
    mutating func bytes(
        at offset: Int, count: Int
    ) throws(LogError) -> (piece: [UInt8], place: Int) {
        let wanted = min(offset + count, end)
        if offset < start || wanted > start + piece.count {
            let length = min(max(count, SegmentPieces.pieceBytes), end - offset)
            do throws(FileError) {
                piece = try file.read(at: offset, count: length)
            } catch {
                throw .failed(error)
            }
            start = offset
        }
        return (piece, offset - start)
    }

    /// Returns the header of the batch at `offset`, and a piece that contains the batch at `place`.
    /// The result is nil if the header is damaged, or if the batch does not end before ``end``. The
    /// body may still be damaged.
    mutating func batch(
        at offset: Int
    ) throws(LogError) -> (header: BatchHeader, piece: [UInt8], place: Int)? {
        let block = try bytes(at: offset, count: Block.bytes)
        guard
            let length = BatchHeader.batchBytes(announcedIn: block.piece, at: block.place),
            offset + length <= end
        else { return nil }
        let (piece, place) = try bytes(at: offset, count: length)
        return BatchHeader(decoding: piece, at: place).map { ($0, piece, place) }
    }
}
