package import TenonCore

/// The sizes of the log's segment files and batches.
package struct LogConfiguration: Hashable, Sendable {
    /// Bytes of a segment file: a multiple of 4 KiB, at most 1 GiB, 64 MiB by default. All segments
    /// of a folder have the same size, which never changes. Larger segments start less often, and
    /// smaller segments can be reused sooner. A server needs at least
    /// ``smallestServingSegmentBytes``.
    package var segmentBytes = 64 << 20
    /// The largest number of segment files: 5 to 1,024, 8 by default. Together with
    /// ``segmentBytes``, this number is the *reserve*: the disk space that the log may use.
    package var segmentsReserved = 8
    /// Batch bodies of at least this many bytes are compressed with LZ4 if this saves an eighth.
    /// 4 KiB by default. A lower threshold costs processor time, and a higher threshold costs disk
    /// bandwidth.
    package var compressionThresholdBytes = 4 << 10
    /// The largest total size of the records in one batch, in bytes. This also bounds a single
    /// entry. 16 MiB by default. ``init(segmentBytes:)`` chooses less for small segments.
    package var batchBytesMax = Limits.frameBytesMax
    /// The largest number of records in one batch, 1,024 by default. This bounds the record list in
    /// the header of the next batch.
    package var batchRecordsMax = 1_024
    /// Bytes of zeros in each write that prepares a new segment file, 256 KiB by default. An append
    /// may have to wait for one such write. Writes of several megabytes take tens of milliseconds,
    /// and delay other logs on the same disk.
    package var zeroingStepBytes = 256 << 10
    /// The least number of bytes that the log copies forward after an append, if copying is due.
    /// 256 KiB by default. After a large append, the log copies twice the bytes of the append.
    package var forwardingStepBytes = 256 << 10
    /// The number of the cell, which is a part of the data folder. This version has only cell 0.
    /// The log refuses a folder of another cell.
    package var cell: UInt16 = 0

    package init() {}

    /// Creates the configuration of a server with segments of `segmentBytes` bytes.
    ///
    /// Two of the largest batches fit into one segment, so little space stays unused at its end.
    /// Small segments may hold only one such batch, because every batch must have space for the
    /// largest entry.
    package init(segmentBytes: Int) {
        self.segmentBytes = segmentBytes
        let half = usableSegmentBytes / 2 - BatchHeader.bytes(directoryCount: batchRecordsMax)
        batchBytesMax = min(batchBytesMax, max(LogConfiguration.largestEntryBatchBytes, half))
    }

    /// Returns a configuration that opens the log in `directory`, for tools that do not know the
    /// settings of the node.
    ///
    /// The segment size comes from the existing files, and the reserve allows at least two more
    /// files. Without files, the result is the default configuration.
    ///
    /// - Throws: ``LogError/failed(_:)``, ``LogError/unsupportedFormat(version:)``.
    package static func found(
        in directory: String, fileSystem: any FileSystem
    ) throws(LogError) -> LogConfiguration {
        let folder = LogFolder(fileSystem: fileSystem, path: directory)
        let files: [SegmentFile]
        var sizes: [Int] = []
        do throws(FileError) {
            files = try fileSystem.exists(directory) ? folder.openSegments() : []
        } catch {
            throw .failed(error)
        }
        for file in files {
            if let header = try file.header() { sizes.append(header.segmentBytes) }
        }
        var found = sizes.first.map { LogConfiguration(segmentBytes: $0) } ?? LogConfiguration()
        found.segmentsReserved = max(found.segmentsReserved, files.count + 2)
        return found
    }

    /// The smallest segment size of a server, in bytes: 9 MiB, enough for the largest entry.
    ///
    /// Every follower must be able to store each entry that a leader proposes, although nodes may
    /// have different segment sizes. The alternative is to limit commands by the segment size of
    /// the leader. Then a follower with smaller segments would stop.
    package static let smallestServingSegmentBytes = 9 << 20

    /// Bytes of a batch with the largest entry: one command, and the headers of entry and record.
    private static let largestEntryBatchBytes = Limits.commandBytesMax + Block.bytes

    /// Checks all settings.
    ///
    /// - Throws: ``LogError/configuration(_:)`` with the wrong setting and its bounds.
    package func validate() throws(LogError) {
        try require(
            segmentBytes > 0 && segmentBytes % Block.bytes == 0 && segmentBytes <= 1 << 30,
            "segmentBytes \(segmentBytes): a multiple of 4096, at most 1 GiB")
        try require(
            (5...1_024).contains(segmentsReserved), "segmentsReserved \(segmentsReserved): 5-1024")
        try require(compressionThresholdBytes >= 0, "compressionThresholdBytes below 0")
        try require(
            (1...Limits.frameBytesMax * 2).contains(batchBytesMax),
            "batchBytesMax \(batchBytesMax): 1-\(Limits.frameBytesMax * 2)")
        try require((1...65_536).contains(batchRecordsMax), "batchRecordsMax \(batchRecordsMax)")
        try require(
            largestBatchBytes <= usableSegmentBytes,
            "a batch of up to \(largestBatchBytes) B: more than a segment holds")
        try require(
            zeroingStepBytes > 0 && zeroingStepBytes % Block.bytes == 0,
            "zeroingStepBytes \(zeroingStepBytes): a multiple of 4096")
        try require(forwardingStepBytes > 0, "forwardingStepBytes \(forwardingStepBytes)")
    }

    /// The largest size of a batch on disk, in bytes, including the header.
    var largestBatchBytes: Int {
        Block.roundedUp(
            BatchHeader.bytes(directoryCount: batchRecordsMax) + batchBytesMax
                + BatchHeader.encryptionBytes)
    }

    /// Bytes of a segment that can hold batches: all blocks but the first.
    var usableSegmentBytes: Int { segmentBytes - Block.bytes }

    /// The total size of the live records, in bytes, up to which the log accepts entries.
    ///
    /// Four segments are kept back, so that copying forward always gains space: the active segment,
    /// two segments that can still start, and one segment of space for dead records.
    var entriesBytesMax: Int { (segmentsReserved - 4) * usableSegmentBytes }

    private func require(
        _ condition: Bool, _ text: @autoclosure () -> String
    ) throws(LogError) {
        if !condition { throw .configuration(text()) }
    }
}

/// The unit of alignment in segment files. Two batches never share a block, so writing a batch
/// never rewrites another batch.
enum Block {
    static let bytes = 4_096

    /// One block of zeros, for padding.
    static let zeros = [UInt8](repeating: 0, count: bytes)

    /// Returns `count`, rounded up to whole blocks.
    static func roundedUp(_ count: Int) -> Int { (count + bytes - 1) / bytes * bytes }
}
