internal import TenonCore

/// The key range, versions and counts of a table. Layout of the properties block, little-endian:
///
///     4 + …  lower: the first prefixed key of the table's range
///     4 + …  upper: the first prefixed key behind the range
///     8      oldest version of all entries and range tombstones
///     8      newest version of all entries and range tombstones
///     8      number of entries, including point tombstones
///     8      number of point tombstones
///     8      number of range deletions, or of the versions in their fragments
struct TableProperties: Sendable, Equatable {
    var lower: [UInt8] = []
    var upper: [UInt8] = []
    var oldestVersion = Timestamp.newest
    var newestVersion = Timestamp.zero
    var entryCount = 0
    var tombstoneCount = 0
    var rangeTombstoneCount = 0

    init() {}

    init(_ content: [UInt8]) throws(DecodingError) {
        var reader = ByteReader(content)
        lower = try reader.lengthPrefixedBytes("lower", atMost: StoreKey.boundBytesMax).array
        upper = try reader.lengthPrefixedBytes("upper", atMost: StoreKey.boundBytesMax).array
        oldestVersion = try reader.identifier(Timestamp.self)
        newestVersion = try reader.identifier(Timestamp.self)
        entryCount = Int(clamping: try reader.uint64())
        tombstoneCount = Int(clamping: try reader.uint64())
        rangeTombstoneCount = Int(clamping: try reader.uint64())
        try reader.finish()
        guard compareKeys(lower, upper) < 0 else { throw .malformed("an empty key range") }
        guard max(entryCount, tombstoneCount) < 1 << 40 else { throw .malformed("entry counts") }
    }

    /// The content of a properties block.
    var content: [UInt8] {
        var writer = ByteWriter()
        writer.lengthPrefixed(lower)
        writer.lengthPrefixed(upper)
        writer.identifier(oldestVersion)
        writer.identifier(newestVersion)
        writer.uint64(UInt64(entryCount))
        writer.uint64(UInt64(tombstoneCount))
        writer.uint64(UInt64(rangeTombstoneCount))
        return writer.take()
    }

    mutating func includeVersion(_ version: Timestamp) {
        oldestVersion = min(oldestVersion, version)
        newestVersion = max(newestVersion, version)
    }
}

/// The end of a table file, with the places of the blocks that describe the table. Layout,
/// little-endian:
///
///      0  8  magic "TENONTAB"
///      8  2  format version (``TableFormat``)
///     10  2  cell number
///     12 16  place of the index block
///     28 16  place of the filter block; a paged table repeats the place of the index block
///     44 16  place of the range tombstone block
///     60 16  place of the properties block
///     76  4  CRC-32C of bytes 0 ..< 76
///
/// A table file has these parts, in this order:
///
///     data blocks │ filter or pages │ range tombstones │ index │ properties │ footer
///
/// Each part is verified by a checksum in its parent. The manifest has the checksum of the footer.
/// The footer has the checksums of its four blocks. The index has the checksums of the data
/// blocks, or of the pages that have them.
///
/// In an encrypted table, all blocks and the footer are encrypted, each with its offset as nonce.
/// The manifest has the key ID and the salt.
struct TableFooter: Sendable, Equatable {
    static let encodedBytes = 80
    static let magic = Array("TENONTAB".utf8)

    var format = TableFormat.fragments
    var cell: UInt16
    var index: BlockPlace
    var filter: BlockPlace
    var tombstones: BlockPlace
    var properties: BlockPlace

    /// The bytes of the footer. The last four bytes are the checksum of the others.
    var encoded: [UInt8] {
        var writer = ByteWriter(capacity: TableFooter.encodedBytes)
        writer.raw(TableFooter.magic)
        writer.uint16(format.rawValue)
        writer.uint16(cell)
        for place in [index, filter, tombstones, properties] { place.encode(to: &writer) }
        writer.uint32(CRC32C(writer.bytes).rawValue)
        return writer.take()
    }

    init(
        cell: UInt16, index: BlockPlace, filter: BlockPlace, tombstones: BlockPlace,
        properties: BlockPlace
    ) {
        self.cell = cell
        self.index = index
        self.filter = filter
        self.tombstones = tombstones
        self.properties = properties
    }

    /// Reads a footer. The caller has verified the checksum.
    init(_ bytes: [UInt8], fileBytes: Int) throws(DecodingError) {
        var reader = ByteReader(bytes)
        guard try reader.bytes(8).array == TableFooter.magic else { throw .malformed("magic") }
        let version = try reader.uint16()
        guard let format = TableFormat(rawValue: version) else {
            throw .unknownKind(field: "table format", value: UInt64(version))
        }
        self.format = format
        cell = try reader.uint16()
        index = try BlockPlace(from: &reader, fileBytes: fileBytes)
        filter = try BlockPlace(from: &reader, fileBytes: fileBytes)
        tombstones = try BlockPlace(from: &reader, fileBytes: fileBytes)
        properties = try BlockPlace(from: &reader, fileBytes: fileBytes)
        try reader.skip(4)
        try reader.finish()
    }
}
