internal import TenonCore

/// The list of a store's tables, with the record of the newest flush. The file `MANIFEST` contains
/// the newest manifest. Layout, little-endian:
///
///      0  8  magic "TENONMAN"
///      8  2  format version (1; 2 if a table is encrypted)
///     10  1  algorithm (0)
///     11  1  zero
///     12  2  key ID (0)
///     14  2  cell number
///     16  8  number of this manifest, higher by 1 than the number of the previous manifest
///     24  4  size of the body
///     28  4  CRC-32C of bytes 0 ..< 28 and the body
///     32  …  body:
///            8  history floor
///            8  next table number
///            1  whether there is a flush record; if so:
///               8 index, 8 term, 4 + … payload
///            1  number of levels; for each level, from 0 on:
///               4  number of tables; for each table (level 0: newest first; deeper: in key order):
///                  8 number, 8 size of the file, 4 file checksum, 4 footer checksum
///                  version 2: 1 whether the table is encrypted; if so: 36 its ``KeyStamp``
///
/// With a current key, the file is a ``SealedBox`` around these bytes. The salts tie each table to
/// its place in the manifest, so no other table can replace it (Rule L8).
///
/// Every change writes a complete new manifest:
///
/// 1. Write the manifest to `MANIFEST.new`, and sync the file.
/// 2. Rename the file to `MANIFEST`, which replaces the old manifest.
/// 3. Sync the folder.
///
/// An append-only log of changes would save a few kilobytes for each table of 32 MiB. But after a
/// crash, the torn tail of such a log looks like damage. With the rename, every truncated file and
/// every flipped bit is certainly damage. A full disk causes an error before the old manifest is
/// replaced.
struct Manifest: Sendable, Equatable {
    var number: UInt64 = 0
    var cell: UInt16 = 0
    var historyFloor = Timestamp.zero
    var nextTable = TableNumber(1)
    var flush: FlushRecord?
    var levels: [[TableDescription]] = Array(repeating: [], count: StoreConfiguration.levelsMax)

    /// Whether the store has a manifest on disk.
    var isFounded: Bool { number > 0 }

    static let fileName = "MANIFEST"
    static let newFileName = "MANIFEST.new"
    static let magic = Array("TENONMAN".utf8)
    static let formatVersion: UInt16 = 1
    private static let stampedVersion: UInt16 = 2
    static let purpose = "store manifest"
    private static let headerBytes = 32
    private static let entryBytes = 24
    /// Maximum size of a manifest that is read, in bytes. This is enough for over two million
    /// tables.
    static let bytesMax = 64 << 20

    /// All tables, level by level.
    var tables: [TableDescription] { levels.flatMap { $0 } }

    // MARK: Codec

    var encoded: [UInt8] {
        var writer = ByteWriter()
        writer.raw(Manifest.magic)
        let hasStamps = levels.joined().contains { $0.keyStamp != nil }
        writer.uint16(hasStamps ? Manifest.stampedVersion : Manifest.formatVersion)
        writer.uint16(0)
        writer.uint16(0)
        writer.uint16(cell)
        writer.uint64(number)
        writer.zeros(8)
        encodeBody(to: &writer, hasStamps: hasStamps)
        writer.patch(uint32: UInt32(writer.count - Manifest.headerBytes), at: 24)
        writer.patch(uint32: Manifest.checksum(of: writer.bytes).rawValue, at: 28)
        return writer.take()
    }

    private func encodeBody(to writer: inout ByteWriter, hasStamps: Bool) {
        writer.identifier(historyFloor)
        writer.identifier(nextTable)
        writer.flag(flush != nil)
        if let flush { flush.encode(to: &writer) }
        writer.uint8(UInt8(levels.count))
        for level in levels {
            writer.uint32(UInt32(level.count))
            for table in level {
                writer.identifier(table.number)
                writer.uint64(UInt64(table.bytes))
                writer.uint32(table.checksum.rawValue)
                writer.uint32(table.footerChecksum.rawValue)
                if hasStamps { writer.flag(table.keyStamp != nil) }
                table.keyStamp?.encode(to: &writer)
            }
        }
    }

    private static func checksum(of bytes: [UInt8]) -> CRC32C {
        CRC32C(bytes, in: 32..<bytes.count, continuing: CRC32C(bytes, in: 0..<28))
    }

    init() {}

    init(_ bytes: [UInt8]) throws(DecodingError) {
        var reader = ByteReader(bytes)
        guard try reader.bytes(8).array == Manifest.magic else { throw .malformed("magic") }
        let version = try reader.uint16()
        try reader.skip(4)
        cell = try reader.uint16()
        number = try reader.uint64()
        let bodyCount = Int(try reader.uint32())
        let checksum = CRC32C(rawValue: try reader.uint32())
        guard reader.remaining == bodyCount else {
            throw .malformed("\(reader.remaining) B of body instead of \(bodyCount)")
        }
        guard Manifest.checksum(of: bytes) == checksum else { throw .malformed("checksum") }
        // The checksum is verified first: a flipped bit in the version is damage, not another
        // format.
        let hasStamps = version == Manifest.stampedVersion
        guard version == Manifest.formatVersion || hasStamps, bytes[10..<14].allSatisfy({ $0 == 0 })
        else {
            throw .unknownKind(field: "manifest format", value: UInt64(version))
        }
        try decodeBody(from: &reader, hasStamps: hasStamps)
        try reader.finish()
    }

    private mutating func decodeBody(from reader: inout ByteReader, hasStamps: Bool)
        throws(DecodingError)
    {
        historyFloor = try reader.identifier(Timestamp.self)
        nextTable = try reader.identifier(TableNumber.self)
        guard max(number, nextTable.rawValue) < Limits.numberBound else {
            throw .malformed("manifest \(number), next table \(nextTable)")
        }
        flush = try reader.flag("flush record") ? try FlushRecord(from: &reader) : nil
        guard try reader.uint8() == UInt8(StoreConfiguration.levelsMax) else {
            throw .malformed("levels")
        }
        for level in levels.indices {
            let count = try reader.count("tables", itemBytes: Manifest.entryBytes)
            levels[level].reserveCapacity(count)
            for _ in 0..<count {
                var entry = try table(from: &reader)
                if hasStamps, try reader.flag("key") {
                    entry.keyStamp = try KeyStamp(from: &reader)
                }
                levels[level].append(entry)
            }
        }
    }

    private func table(from reader: inout ByteReader) throws(DecodingError) -> TableDescription {
        let number = try reader.identifier(TableNumber.self)
        let bytes = try reader.uint64()
        let checksum = CRC32C(rawValue: try reader.uint32())
        let footerChecksum = CRC32C(rawValue: try reader.uint32())
        guard number < nextTable, bytes >= TableFooter.encodedBytes, bytes <= 1 << 48
        else { throw .malformed("table \(number) of \(bytes) B") }
        return TableDescription(
            number: number, bytes: Int(bytes), checksum: checksum, footerChecksum: footerChecksum)
    }

    // MARK: File

    /// Reads the manifest of `folder`; nil if there is none.
    ///
    /// - Throws: `damaged`, `unknownFormat`, `file`, `key`.
    static func read(from folder: StoreFolder) throws(StoreError) -> Manifest? {
        try readWithKey(from: folder)?.manifest
    }

    /// Reads the manifest like ``read(from:)``, and also returns the key of its file.
    static func readWithKey(
        from folder: StoreFolder
    ) throws(StoreError) -> (manifest: Manifest, key: KeyID)? {
        let path = folder.path(of: fileName)
        let bytes: [UInt8]
        do throws(FileError) {
            guard try folder.fileSystem.exists(path) else { return nil }
            let file = try folder.fileSystem.open(path, .read)
            let size = try file.size()
            guard size <= bytesMax else { throw FileError(.notFound, call: "size", path: path) }
            bytes = try file.read(at: 0, count: size)
        } catch {
            if error.call == "size" { throw .damaged(file: path, reason: "over \(bytesMax) B") }
            throw .file(error)
        }
        let content = try folder.withKeys(for: fileName) { keyring throws(KeyError) in
            try SealedBox.open(bytes, purpose: purpose, with: keyring)
        }
        do throws(DecodingError) {
            return (try Manifest(content), SealedBox.key(of: bytes))
        } catch {
            if case .unknownKind(_, let value) = error {
                throw .unknownFormat(file: path, version: Int(clamping: value))
            }
            throw .damaged(file: path, reason: "\(error)")
        }
    }

    /// Makes this manifest the manifest of `folder`. The manifest is durable when the method
    /// returns.
    ///
    /// The caller has synced the tables that the manifest names. The method first makes the names
    /// of the tables durable.
    ///
    /// - Throws: `noSpace` or `file` if the old manifest is still in place, and a later attempt can
    ///   succeed. `manifestFailed` if the old or the new manifest may be in place.
    /// - Returns: the content of the file.
    @discardableResult
    func write(to folder: StoreFolder) throws(StoreError) -> [UInt8] {
        let bytes = try folder.withKeys(for: Manifest.fileName) { keyring throws(KeyError) in
            try SealedBox.seal(encoded, purpose: Manifest.purpose, with: keyring)
        }
        let newPath = folder.path(of: Manifest.newFileName)
        do throws(FileError) {
            try folder.fileSystem.syncDirectory(folder.path)
            if try folder.fileSystem.exists(newPath) { try folder.fileSystem.remove(newPath) }
            let file = try folder.fileSystem.open(newPath, .create)
            try file.write(bytes, at: 0)
            try file.sync()
        } catch {
            guard [.noSpace, .noDescriptor].contains(error.reason) else {
                throw .manifestFailed(error)
            }
            folder.discard([Manifest.newFileName])
            throw StoreError(unreferenced: error)
        }
        do throws(FileError) {
            try folder.fileSystem.rename(newPath, to: folder.path(of: Manifest.fileName))
            try folder.fileSystem.syncDirectory(folder.path)
        } catch {
            throw .manifestFailed(error)
        }
        return bytes
    }
}

extension FlushRecord {
    /// Layout: index 8, term 8, payload 4 + ….
    func encode(to writer: inout ByteWriter) {
        writer.identifier(index)
        writer.identifier(term)
        writer.lengthPrefixed(payload)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        let index = try reader.identifier(LogIndex.self)
        let term = try reader.identifier(Term.self)
        guard max(index.rawValue, term.rawValue) < Limits.numberBound else {
            throw .malformed("a flush at \(index) of term \(term)")
        }
        let payload = try reader.lengthPrefixedBytes(
            "flush record", atMost: FlushRecord.payloadBytesMax)
        self.init(index: index, term: term, payload: payload.compacted())
    }
}
