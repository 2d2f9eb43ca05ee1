import TenonCompression
import TenonCore
import TenonSecurity
import TenonWire

/// Writes a *run*: items in the order of keys, as a list of files. A file is a list of frames:
///
///     stored length 4 · plain length 4 · CRC-32C of the stored bytes 4 · items
///
/// If the two lengths differ, LZ4 has compressed the items.
struct RunWriter {
    static let headerBytes = 12
    /// The size at which a frame ends, in bytes. A restore holds a frame of each run in memory.
    static let frameBytes = 64 << 10

    private let store: RoundFiles
    private let keyspace: KeyspaceID
    private var frame = ByteWriter()
    private var file = ByteWriter()
    private var files: [StoredFile] = []

    init(of keyspace: KeyspaceID, to store: RoundFiles) {
        (self.keyspace, self.store) = (keyspace, store)
    }

    mutating func append(_ items: [BackupItem]) async throws {
        for item in items {
            item.encode(to: &frame)
            if frame.count >= RunWriter.frameBytes { endFrame() }
            if file.count >= store.fileBytes { try await endFile() }
        }
    }

    /// Writes the remaining items, and returns all files.
    mutating func finish() async throws -> [StoredFile] {
        endFrame()
        try await endFile()
        return files
    }

    private mutating func endFrame() {
        guard !frame.isEmpty else { return }
        let stored = LZ4.compress(frame.bytes) ?? frame.bytes
        file.uint32(UInt32(stored.count))
        file.uint32(UInt32(frame.count))
        file.uint32(CRC32C(stored).rawValue)
        file.raw(stored)
        frame.removeAll()
    }

    private mutating func endFile() async throws {
        if !file.isEmpty { files.append(try await store.write(Bytes(file.take()), of: keyspace)) }
    }
}

/// Names and writes the files of a round.
final class RoundFiles: Sendable {
    /// The size at which a file ends, in bytes.
    let fileBytes: Int
    private let target: any BackupTarget
    private let prefix: String
    private let names = Locked<[String]>([])

    init(of round: Timestamp, run: UInt64, fileBytes: Int, in target: any BackupTarget) {
        prefix = "\(StoredFile.folder)/\(round.padded)-\(hexadecimal(run, digits: 16))-"
        self.fileBytes = fileBytes
        self.target = target
    }

    /// The number of files that were begun.
    var count: Int { names.withLock { $0.count } }

    func write(_ bytes: Bytes, of keyspace: KeyspaceID = .directory) async throws -> StoredFile {
        let name = names.withLock { names in
            names.append(prefix + String(names.count + 1))
            return names[names.count - 1]
        }
        try await target.writing(dataOf: keyspace).write(name, bytes)
        return StoredFile(name: name, bytes: bytes.count, sha256: bytes.sha256.hexadecimalText)
    }

    /// Removes the files of a round that has failed before its manifest.
    func removeAll() async throws {
        for name in names.withLock({ $0 }) { try await target.remove(name) }
    }
}
