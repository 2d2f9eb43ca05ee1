package import TenonCore

/// One file of a snapshot.
package struct SnapshotFile: Hashable, Sendable {
    /// The name in the checkpoint's folder.
    package var name: String
    package var bytes: Int
    /// The checksum of the whole file.
    package var checksum: CRC32C

    /// The name that a receiver gives the file when it is verified and durable. The name of a table
    /// tells it from the tables of other stores, which have the same numbers.
    var receivedName: String {
        guard name != Manifest.fileName, !isPlanted(.snapshotKeepsForeignTable) else { return name }
        return "\(checksum.rawValue)-\(bytes)-\(name)"
    }
}

extension SnapshotFile {
    /// Describes the file of a table.
    init(_ table: TableDescription) {
        self.init(name: table.number.fileName, bytes: table.bytes, checksum: table.checksum)
    }
}

/// The files of a snapshot: the tables of a checkpoint, and the manifest that names them.
///
/// A snapshot for a witness (Rule C7) has no files. Its flush record tells where the log continues.
///
/// Layout, little-endian:
///
///     1       format version (1)
///     4       number of files; for each file:
///     4 + …   name
///     8       size in bytes
///     4       checksum
///     after the files, the flush record:
///     8       index
///     8       term
///     4 + …   payload
package struct SnapshotManifest: Hashable, Sendable {
    /// The tables, then the store's manifest. Empty for a witness.
    package var files: [SnapshotFile]
    /// The last log entry that the snapshot contains, with the state of the flush.
    package var flush: FlushRecord

    /// Size of all files, in bytes.
    package var bytes: Int { files.reduce(0) { $0 + $1.bytes } }

    static let formatVersion: UInt8 = 1
    /// Maximum number of files in a snapshot. The list of files must fit into a single frame of the
    /// network protocol.
    static let filesMax = 1 << 18
    /// Every file is smaller than this bound, so the sum of all sizes cannot overflow.
    private static let fileBytesBound: UInt64 = 1 << 44
    private static let nameBytesMax = 64

    package init(files: [SnapshotFile], flush: FlushRecord) {
        self.files = files
        self.flush = flush
    }

    package func encode(to writer: inout ByteWriter) {
        writer.uint8(SnapshotManifest.formatVersion)
        writer.uint32(UInt32(files.count))
        for file in files {
            writer.lengthPrefixed(file.name)
            writer.uint64(UInt64(file.bytes))
            writer.uint32(file.checksum.rawValue)
        }
        flush.encode(to: &writer)
    }

    /// - Throws: `unknownKind` for another format version. `malformed` if the names are not tables
    ///   in rising order, followed by the manifest.
    package init(from reader: inout ByteReader) throws(DecodingError) {
        let version = try reader.uint8()
        guard version == SnapshotManifest.formatVersion else {
            throw .unknownKind(field: "snapshot format", value: UInt64(version))
        }
        let count = try reader.count("files", itemBytes: 16, atMost: SnapshotManifest.filesMax)
        files = []
        files.reserveCapacity(count)
        for _ in 0..<count {
            let name = try reader.lengthPrefixedText(
                "file name", atMost: SnapshotManifest.nameBytesMax)
            let bytes = try reader.uint64()
            guard bytes < SnapshotManifest.fileBytesBound else {
                throw .malformed("a file of \(bytes) B")
            }
            let checksum = CRC32C(rawValue: try reader.uint32())
            files.append(SnapshotFile(name: name, bytes: Int(bytes), checksum: checksum))
        }
        flush = try FlushRecord(from: &reader)
        guard files.isEmpty || hasValidNames else { throw .malformed("file names") }
    }

    /// Whether the names are tables in rising order, followed by the manifest. So a snapshot cannot
    /// write a file outside the folder.
    private var hasValidNames: Bool {
        guard files.last?.name == Manifest.fileName else { return false }
        var last: TableNumber?
        for file in files.dropLast() {
            guard let number = TableNumber(fileName: file.name), last.map({ $0 < number }) ?? true
            else { return false }
            last = number
        }
        return true
    }
}

/// A part of a file of a snapshot.
package struct SnapshotChunk: Hashable, Sendable {
    /// Index of the file in ``SnapshotManifest/files``.
    package var file: Int
    package var offset: Int
    package var bytes: Bytes
    /// The checksum of `bytes`.
    package var checksum: CRC32C

    package init(file: Int, offset: Int, bytes: Bytes) {
        self.file = file
        self.offset = offset
        self.bytes = bytes
        checksum = CRC32C(bytes)
    }

    /// Maximum size of a chunk, in bytes. Sender and receiver read and write a snapshot in chunks,
    /// so this bounds their memory.
    package static let bytesMax = 1 << 20

    /// Layout: 4 file, 8 offset, 4 checksum, 4 + … bytes.
    package func encode(to writer: inout ByteWriter) {
        writer.uint32(UInt32(file))
        writer.uint64(UInt64(offset))
        writer.uint32(checksum.rawValue)
        writer.lengthPrefixed(bytes)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        file = Int(try reader.uint32())
        let offset = try reader.uint64()
        guard offset < 1 << 48 else { throw .malformed("a chunk at \(offset)") }
        self.offset = Int(offset)
        checksum = CRC32C(rawValue: try reader.uint32())
        bytes = try reader.lengthPrefixedBytes("chunk", atMost: SnapshotChunk.bytesMax)
        guard CRC32C(bytes) == checksum else { throw .malformed("chunk checksum") }
    }
}

/// The position of a transfer, at which the next chunk begins.
package struct SnapshotPosition: Hashable, Sendable {
    package var file: Int
    package var offset: Int
    /// The checksum of the file's bytes before `offset`.
    package var checksum: CRC32C

    package init(file: Int, offset: Int, checksum: CRC32C = CRC32C([])) {
        self.file = file
        self.offset = offset
        self.checksum = checksum
    }

    package static let start = SnapshotPosition(file: 0, offset: 0)
}
