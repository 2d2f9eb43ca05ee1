import FoundationEssentials
import Glibc
import SystemPackage
import TenonCore

/// Finds each repeated key of an import at once, with bounded memory.
///
/// Ascending keys cannot repeat, so their digests only go to a log. The first key that does not
/// ascend moves them to a dictionary, and the digests beyond its bound go to a table in a file.
struct SeenKeys {
    /// 128 bits, so that two keys of any file differ. The seed is secret, and hides the keys.
    fileprivate struct Digest: Hashable {
        let high: UInt64
        let low: UInt64

        func hash(into hasher: inout Hasher) { hasher.combine(low) }
    }

    /// The size of a digest with its line.
    fileprivate static let entryBytes = 24

    private let keysMax: Int
    private let folder: String
    private var lastKey: Bytes?
    private var isAscending = true
    private var log: NamelessFile?
    private var logBytes: UInt64 = 0
    /// The end of the log, which is not in the file yet.
    private var pending = ByteWriter()
    private var lines: [Digest: Int] = [:]
    private var table: DigestTable?

    /// - Parameter folder: the place of the files. `/tmp` can be in memory.
    init(
        keysMax: Int = 98_000,
        folder: String = ProcessInfo.processInfo.environment["TMPDIR"] ?? "/var/tmp"
    ) {
        self.keysMax = keysMax
        self.folder = folder
    }

    /// Adds a key. Returns the line of its first occurrence; nil if the key is new.
    ///
    /// - Throws: the error of a temporary file.
    mutating func add(_ key: Bytes, line: Int) throws -> Int? {
        var hasher = Hasher()
        hasher.combine(key)
        let high = UInt64(truncatingIfNeeded: hasher.finalize())
        hasher.combine(true)
        let digest = Digest(high: high, low: UInt64(truncatingIfNeeded: hasher.finalize()))
        if isAscending, let lastKey, key <= lastKey { try endLog() }
        guard isAscending else { return try insert(digest, line: line) }
        lastKey = key
        pending.entry(digest, line: line)
        guard pending.count >= keysMax * Self.entryBytes else { return nil }
        let entries = pending.take()
        log = try log ?? NamelessFile(in: folder)
        try log?.write(entries, at: logBytes)
        logBytes += UInt64(entries.count)
        return nil
    }

    private mutating func endLog() throws {
        isAscending = false
        let pieceBytes = keysMax * Self.entryBytes
        for offset in stride(from: 0, to: logBytes, by: pieceBytes) {
            try insert(entries: log?.read(upTo: pieceBytes, at: offset) ?? [])
        }
        log = nil
        try insert(entries: pending.take())
    }

    private mutating func insert(entries: [UInt8]) throws {
        var reader = ByteReader(entries)
        while let (digest, line) = try reader.entry() { _ = try insert(digest, line: line) }
    }

    private mutating func insert(_ digest: Digest, line: Int) throws -> Int? {
        if let earlier = lines[digest] { return earlier }
        guard lines.count >= keysMax else { return lines.updateValue(line, forKey: digest) }
        if table == nil { table = try DigestTable(in: folder) }
        return try table?.insert(digest, line: line)
    }
}

/// A hash table in a temporary file. The first bits of a digest choose its bucket, so the table
/// doubles in a single pass when a bucket is full.
private struct DigestTable {
    private static let bucketBytes = 64 * SeenKeys.entryBytes

    private let folder: String
    private var file: NamelessFile
    /// The number of bits that choose a bucket.
    private var bits = 0

    init(in folder: String) throws {
        self.folder = folder
        file = try NamelessFile(in: folder)
    }

    /// Adds a digest, unless it is there. Then returns its line.
    mutating func insert(_ digest: SeenKeys.Digest, line: Int) throws -> Int? {
        while true {
            let start = offset(ofBucket: digest.high >> (64 - bits))
            var reader = try bucket(at: start)
            var used = 0
            while let (other, earlier) = try reader.entry() {
                if other == digest { return earlier }
                used += SeenKeys.entryBytes
            }
            if used < Self.bucketBytes {
                var writer = ByteWriter()
                writer.entry(digest, line: line)
                try file.write(writer.take(), at: start + UInt64(used))
                return nil
            }
            try double()
        }
    }

    private mutating func double() throws {
        let larger = try NamelessFile(in: folder)
        for number in 0..<UInt64(1) << bits {
            var reader = try bucket(at: offset(ofBucket: number))
            var halves = [ByteWriter(), ByteWriter()]
            while let (digest, line) = try reader.entry() {
                halves[Int(digest.high >> (63 - bits) & 1)].entry(digest, line: line)
            }
            try larger.write(halves[0].take(), at: offset(ofBucket: 2 * number))
            try larger.write(halves[1].take(), at: offset(ofBucket: 2 * number + 1))
        }
        file = larger
        bits += 1
    }

    private func offset(ofBucket number: UInt64) -> UInt64 { number * UInt64(Self.bucketBytes) }

    private func bucket(at offset: UInt64) throws -> ByteReader {
        ByteReader(try file.read(upTo: Self.bucketBytes, at: offset))
    }
}

extension ByteWriter {
    fileprivate mutating func entry(_ digest: SeenKeys.Digest, line: Int) {
        for word in [digest.high, digest.low, UInt64(line)] { uint64(word) }
    }
}

extension ByteReader {
    /// Reads the next entry; nil at the end, or at the zeros of unused space. Lines count from 1.
    fileprivate mutating func entry() throws -> (SeenKeys.Digest, Int)? {
        guard !isAtEnd else { return nil }
        let digest = try SeenKeys.Digest(high: uint64(), low: uint64())
        let line = Int(try uint64())
        return line == 0 ? nil : (digest, line)
    }
}

/// A temporary file, which disappears with this object or with the process.
private final class NamelessFile {
    private let descriptor: FileDescriptor

    init(in folder: String) throws {
        var path = Array("\(folder)/tenon-import-XXXXXX".utf8CString)
        let number = unsafe mkstemp(&path)
        guard number >= 0 else { throw Errno(rawValue: errno) }
        unsafe unlink(path)
        descriptor = FileDescriptor(rawValue: number)
    }

    deinit { try? descriptor.close() }

    /// Returns `count` bytes, or fewer at the end of the file.
    func read(upTo count: Int, at offset: UInt64) throws -> [UInt8] {
        try unsafe [UInt8](unsafeUninitializedCapacity: count) { buffer, used in
            let room = unsafe UnsafeMutableRawBufferPointer(start: buffer.baseAddress, count: count)
            used = try unsafe descriptor.read(fromAbsoluteOffset: Int64(offset), into: room)
        }
    }

    func write(_ bytes: [UInt8], at offset: UInt64) throws {
        try descriptor.writeAll(toAbsoluteOffset: Int64(offset), bytes)
    }
}
