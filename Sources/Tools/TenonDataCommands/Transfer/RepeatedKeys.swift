import Foundation
import TenonCore

/// Counts the records whose key has occurred before, with bounded memory.
///
/// The hashes of the first keys stay in memory. The others go to temporary files, by some bits of
/// their hash, and at the end each file is counted in the same way.
struct RepeatedKeys {
    struct Summary: Equatable {
        var count = 0
        /// The first line that repeats a key.
        var line = Int.max
        /// The first line with this key.
        var earlierLine = 0

        fileprivate mutating func add(_ other: Summary) {
            count += other.count
            if other.line < line { (line, earlierLine) = (other.line, other.earlierLine) }
        }
    }

    /// 128 bits, so that two keys of any file differ. The seed is secret, and hides the keys.
    private struct Digest: Hashable {
        let high: UInt64
        let low: UInt64

        func hash(into hasher: inout Hasher) { hasher.combine(low) }
    }

    private struct Spill {
        var file: FileHandle?
        var pending = ByteWriter()
    }

    private static let spillBits = 5
    /// A whole number of entries, which have a digest and a line.
    private static let pieceBytes = 24 * 1_024

    private let keysMax: Int
    private let folder: String
    private var level = 0
    private var lines: [Digest: Int] = [:]
    private var spills = [Spill](repeating: Spill(), count: 1 << spillBits)
    private var summary = Summary()

    /// - Parameter folder: the place of the files. `/tmp` can be in memory.
    init(
        keysMax: Int = 98_000,
        folder: String = ProcessInfo.processInfo.environment["TMPDIR"] ?? "/var/tmp"
    ) {
        self.keysMax = keysMax
        self.folder = folder
    }

    /// - Throws: the error of a temporary file.
    mutating func add(_ key: Bytes, line: Int) throws {
        var hasher = Hasher()
        hasher.combine(key)
        let high = UInt64(truncatingIfNeeded: hasher.finalize())
        hasher.combine(true)
        try add(Digest(high: high, low: UInt64(truncatingIfNeeded: hasher.finalize())), line: line)
    }

    /// Ends the count.
    mutating func finish() throws -> Summary {
        lines = [:]
        while var spill = spills.popLast() {
            guard spill.file != nil || spill.pending.count > 0 else { continue }
            var part = RepeatedKeys(keysMax: keysMax, folder: folder)
            part.level = level + 1
            try spill.file?.seek(toOffset: 0)
            while let piece = try spill.file?.read(upToCount: Self.pieceBytes), !piece.isEmpty {
                try part.add(entries: Array(piece))
            }
            try part.add(entries: spill.pending.take())
            summary.add(try part.finish())
        }
        return summary
    }

    private mutating func add(entries: [UInt8]) throws {
        var reader = ByteReader(entries)
        while !reader.isAtEnd {
            try add(Digest(high: reader.uint64(), low: reader.uint64()), line: Int(reader.uint64()))
        }
    }

    private mutating func add(_ digest: Digest, line: Int) throws {
        if let earlier = lines[digest] {
            return summary.add(Summary(count: 1, line: line, earlierLine: earlier))
        }
        guard lines.count >= keysMax else { return lines[digest] = line }
        let place = Int((digest.high >> (level * Self.spillBits)) % UInt64(spills.count))
        for word in [digest.high, digest.low, UInt64(line)] { spills[place].pending.uint64(word) }
        guard spills[place].pending.count >= Self.pieceBytes else { return }
        let file = try spills[place].file ?? namelessFile()
        try file.write(contentsOf: spills[place].pending.take())
        spills[place] = Spill(file: file)
    }

    private func namelessFile() throws -> FileHandle {
        var path = Array("\(folder)/tenon-import-XXXXXX".utf8CString)
        let descriptor = unsafe mkstemp(&path)
        guard descriptor >= 0 else { throw POSIXError(POSIXErrorCode(rawValue: errno) ?? .EIO) }
        unsafe unlink(path)
        return FileHandle(fileDescriptor: descriptor, closeOnDealloc: true)
    }
}
