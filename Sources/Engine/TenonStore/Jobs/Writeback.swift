internal import TenonCore

/// Writes a growing file to the disk in parts, before the final sync.
///
/// A single sync of tens of megabytes would keep the disk busy for a long time. The syncs of the
/// log, which clients wait for, would be delayed. So at most two parts of a file are not on disk
/// yet, and the writer of the file waits instead.
struct Writeback {
    /// Size of a part, in bytes. Larger parts delay the log longer, and smaller parts need more
    /// system calls.
    private static let stepBytes = 256 << 10

    /// The part that the disk is writing now.
    private var underWay = 0..<0

    /// Records that `file` was written up to `end`. When a part is complete, waits for the previous
    /// part, then starts to write the new part to the disk.
    mutating func wrote(upTo end: Int, of file: any File) throws(FileError) {
        guard end - underWay.upperBound >= Writeback.stepBytes else { return }
        let next = underWay.upperBound..<end
        if !underWay.isEmpty { try file.awaitWriteback(underWay) }
        try file.beginWriteback(next)
        underWay = next
    }
}
