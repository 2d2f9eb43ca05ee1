import TenonCompression
import TenonCore

/// Reads the items of a run that lie in a range of keys. ``RunWriter`` describes the files.
final class RunReader: ItemRun {
    /// The largest frame: a full frame, and one more item of the largest size.
    private static let frameBytesMax =
        RunWriter.frameBytes + Limits.valueBytesMax + 2 * Limits.keyBytesMax

    private(set) var current: BackupItem?
    private let target: any BackupTarget
    private let keys: KeyInterval
    /// The smallest number of bytes in one read from the target.
    private let readBytes: Int
    private var files: ArraySlice<StoredFile>
    /// The place in the first of ``files`` at which ``buffer`` begins.
    private var offset = 0
    private var buffer = Bytes()
    private var frame = ByteReader([])
    /// The first key that the caller needs; nil after the search for its file.
    private var wanted: Bytes?

    /// - Parameter wanted: lets the reader skip the files that have only lower keys.
    init(
        _ files: [StoredFile], keys: KeyInterval, from wanted: Bytes = Bytes(), readBytes: Int,
        in target: any BackupTarget
    ) {
        self.files = files[...]
        self.wanted = wanted > keys.lower ? wanted : nil
        self.keys = keys
        self.readBytes = readBytes
        self.target = target
    }

    func advance() async throws {
        if let key = wanted.take() { try await skipFiles(before: key) }
        do {
            while frame.isAtEnd, !files.isEmpty { try await readFrame() }
            let item = frame.isAtEnd ? nil : try BackupItem(from: &frame)
            guard item.map({ $0.key >= current?.key ?? keys.lower }) ?? true else {
                throw DecodingError.malformed("order of keys")
            }
            current = item.flatMap { keys.contains($0.key) ? $0 : nil }
            if current == nil { (files, buffer, frame) = ([], Bytes(), ByteReader([])) }
        } catch let error as DecodingError {
            throw BackupError(.damaged, "\(target)/\(files.first?.name ?? "") is damaged: \(error)")
        }
    }

    /// Finds the last file that begins below `key`, by a binary search.
    private func skipFiles(before key: Bytes) async throws {
        var end = files.endIndex
        while end - files.startIndex > 1 {
            let middle = (files.startIndex + end) / 2
            let probe = RunReader(
                [files[middle]], keys: .everything, readBytes: RunWriter.frameBytes, in: target)
            try await probe.advance()
            if let first = probe.current?.key, first < key {
                files = files[middle...]
            } else {
                end = middle
            }
        }
    }

    private func readFrame() async throws {
        guard let file = files.first, offset < file.bytes else {
            (files, offset) = (files.dropFirst(), 0)
            return
        }
        var header = ByteReader(try await take(RunWriter.headerBytes, of: file))
        let (stored, plain) = (Int(try header.uint32()), Int(try header.uint32()))
        guard stored <= plain, plain <= RunReader.frameBytesMax else {
            throw DecodingError.malformed("length of a frame")
        }
        let bytes = try await take(stored, of: file)
        guard CRC32C(bytes).rawValue == (try header.uint32()) else {
            throw DecodingError.malformed("checksum")
        }
        frame = ByteReader(stored == plain ? bytes : Bytes(try LZ4.decompress(bytes, size: plain)))
    }

    /// Returns the next bytes of a file.
    private func take(_ count: Int, of file: StoredFile) async throws -> Bytes {
        if buffer.count < count {
            let wanted = min(max(count, readBytes), file.bytes - offset)
            guard count <= wanted,
                let read = try await target.read(file.name, from: offset, count: wanted),
                read.count == wanted
            else { throw DecodingError.truncated }
            buffer = read
        }
        defer { buffer = buffer[count..<buffer.count] }
        offset += count
        return buffer[0..<count]
    }
}
