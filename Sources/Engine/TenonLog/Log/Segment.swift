internal import TenonCore

/// A segment file in use, and the positions of its batches.
struct Segment: Sendable {
    var file: SegmentFile
    var use: SegmentUse
    var firstBatch: BatchNumber
    /// The key of this use; nil if the segment is not encrypted.
    var key: FileKey?
    /// The position of each batch in the file, in blocks, from the first batch on. 0 marks a lost
    /// batch.
    var blocks: [UInt32] = []

    /// The number after the last batch.
    var endBatch: BatchNumber { BatchNumber(firstBatch.rawValue + UInt64(blocks.count)) }

    /// Returns the position of `batch` in the file, in bytes. The result is nil if the batch is
    /// lost or in another segment.
    func offset(of batch: BatchNumber) -> Int? {
        guard batch >= firstBatch, batch < endBatch else { return nil }
        let block = Int(blocks[firstBatch.distance(to: batch)])
        return block == 0 ? nil : block * Block.bytes
    }
}

/// A segment file, used or free.
struct SegmentFile: Sendable {
    var name: String
    var file: any File
    /// The number of bytes from the start of the file that were written before. Writes in this
    /// range need no new disk space, and their syncs change no metadata of the file system.
    var zeroedBytes: Int
    /// The key of all content, also of earlier uses (Rule L8); nil if the file has only zeros.
    var contentKey: KeyID?
    /// Whether recovery may still read the file. A release counts only when a later segment header
    /// has recorded it.
    var isNamed = true
    /// The position from which a wipe has overwritten the file; nil if no wipe has begun.
    var wipedFrom: Int?
    /// The checksums of the content; empty if the file is not encrypted.
    var sums = BlockSums()

    /// Whether the file has no content under another key than `key`.
    func fits(_ key: KeyID) -> Bool { contentKey ?? key == key }
}

extension SegmentFile {
    /// Reads the header in the first block. The result is nil if the header is missing or damaged.
    ///
    /// - Throws: ``LogError/unsupportedFormat(version:)``, ``LogError/failed(_:)``.
    func header() throws(LogError) -> SegmentHeader? {
        try SegmentHeader(decoding: firstBlock())
    }

    /// Reads the header like ``header()``, and checks its tag if `keyring` has its key.
    func head(_ keyring: (any Keyring)?) throws(LogError) -> SegmentScan.Head {
        let block = try firstBlock()
        let header = try SegmentHeader(decoding: block)
        guard let stamp = header?.keyStamp, let key = try? FileKey(stamp, from: keyring),
            !SegmentHeader.isAuthentic(block, key: key)
        else { return (header, false) }
        return (nil, true)
    }

    private func firstBlock() throws(LogError) -> [UInt8] {
        do throws(FileError) {
            return try file.read(at: 0, count: Block.bytes)
        } catch {
            throw .failed(error)
        }
    }
}

/// The folder of a log, with its segment files.
struct LogFolder: Sendable {
    let fileSystem: any FileSystem
    let path: String

    private static let prefix = "segment-"

    /// Creates the folder, and makes its name durable.
    func create() throws(FileError) {
        try fileSystem.createDirectory(path)
        let parent = path.split(separator: "/").dropLast().joined(separator: "/")
        try fileSystem.syncDirectory(path.hasPrefix("/") ? "/" + parent : parent)
    }

    /// Opens all segment files, sorted by name.
    ///
    /// The call first syncs the folder. An earlier process may have created a file and ended before
    /// its own sync. A power cut could then remove the file, with everything that is written now
    /// (Rule L3).
    func openSegments() throws(FileError) -> [SegmentFile] {
        try fileSystem.syncDirectory(path)
        var segments: [SegmentFile] = []
        for name in try fileSystem.list(path) where name.hasPrefix(LogFolder.prefix) {
            let file = try fileSystem.open("\(path)/\(name)", .readWrite)
            let size = try file.size()
            segments.append(
                SegmentFile(
                    name: name, file: file, zeroedBytes: size / Block.bytes * Block.bytes))
        }
        return segments
    }

    /// Creates an empty segment file with the lowest unused number.
    func createSegment(besides names: Set<String>) throws(FileError) -> SegmentFile {
        var number = 0
        while names.contains(LogFolder.name(number)) { number += 1 }
        let name = LogFolder.name(number)
        let file = try fileSystem.open("\(path)/\(name)", .create)
        try fileSystem.syncDirectory(path)
        return SegmentFile(name: name, file: file, zeroedBytes: 0)
    }

    func removeSegment(_ name: String) throws(FileError) {
        try fileSystem.remove("\(path)/\(name)")
        try fileSystem.syncDirectory(path)
    }

    private static func name(_ number: Int) -> String {
        let digits = String(number)
        return prefix + String(repeating: "0", count: max(0, 4 - digits.utf8.count)) + digits
    }
}
