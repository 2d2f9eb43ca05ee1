internal import TenonCompression
internal import TenonCore

/// The kind of a block in a table file. The raw values are part of the file format.
enum BlockKind: UInt8, Sendable, Hashable {
    case data = 1
    case index = 2
    case filter = 3
    case tombstones = 4
    case properties = 5
}

/// The position of a block in its file, and the expected checksum of the block.
///
/// The block's header has the checksum too. The copy in the place detects a valid block at a wrong
/// position, which a misdirected write leaves behind.
struct BlockPlace: Sendable, Hashable {
    var offset: Int
    /// Size on disk in bytes, including the header.
    var bytes: Int
    var checksum: CRC32C

    /// Size of an encoded place: offset 8, bytes 4, checksum 4.
    static let encodedBytes = 16

    func encode(to writer: inout ByteWriter) {
        writer.uint64(UInt64(offset))
        writer.uint32(UInt32(bytes))
        writer.uint32(checksum.rawValue)
    }

    init(offset: Int, bytes: Int, checksum: CRC32C) {
        self.offset = offset
        self.bytes = bytes
        self.checksum = checksum
    }

    /// Reads a place, and checks that the block lies inside a file of `fileBytes` bytes.
    init(from reader: inout ByteReader, fileBytes: Int) throws(DecodingError) {
        let offset = try reader.uint64()
        bytes = Int(try reader.uint32())
        checksum = CRC32C(rawValue: try reader.uint32())
        guard bytes >= BlockFrame.headerBytes, bytes <= fileBytes,
            offset <= UInt64(fileBytes - bytes)
        else { throw .malformed("a block of \(bytes) B at \(offset) of \(fileBytes)") }
        self.offset = Int(offset)
    }
}

/// The frame around every block of a table file, little-endian:
///
///      0  4  CRC-32C of all bytes after this field
///      4  1  format version (1; 2 if encrypted)
///      5  1  kind (``BlockKind``)
///      6  1  algorithm (0 none, 1 LZ4)
///      7  1  zero
///      8  2  zeros
///     10  2  cell number
///     12  4  size of the content before compression
///     16  4  size of the stored content
///     20  …  stored content
///
/// Encrypted content ends with a tag, which also covers the bytes 4 ..< 20. The nonce is the offset
/// of the block in its file.
enum BlockFrame {
    static let headerBytes = 20
    static let formatVersion: UInt8 = 1
    private static let encryptedVersion: UInt8 = 2
    private static let plain: UInt8 = 0
    private static let lz4: UInt8 = 1

    /// Appends `content` in a frame. Compresses the content if `compress` is true and compression
    /// saves enough space.
    ///
    /// - Returns: The checksum of the frame, without the checksum field.
    static func append(
        _ kind: BlockKind, _ content: [UInt8], cell: UInt16, compress: Bool = true,
        key: FileKey? = nil, offset: Int = 0,
        to writer: inout ByteWriter
    ) -> CRC32C {
        let compressed = compress ? LZ4.compress(content) : nil
        let stored = compressed ?? content
        let start = writer.count
        writer.uint32(0)
        writer.uint8(key == nil ? formatVersion : encryptedVersion)
        writer.uint8(kind.rawValue)
        writer.uint8(compressed == nil ? plain : lz4)
        writer.uint8(0)
        writer.uint16(0)
        writer.uint16(cell)
        writer.uint32(UInt32(content.count))
        writer.uint32(UInt32(stored.count + (key == nil ? 0 : KeyStamp.tagBytes)))
        let sealed = key?.sealer.seal(
            Bytes(stored), nonce: UInt64(offset),
            authenticating: Bytes(Array(writer.bytes[(start + 4)...])))
        writer.raw(sealed ?? stored)
        let checksum = CRC32C(writer.bytes, in: start + 4..<writer.count)
        writer.patch(uint32: checksum.rawValue, at: start)
        return checksum
    }

    /// Reads the size of the uncompressed content from the header, without verifying the checksum.
    static func plainBytes(of framed: [UInt8]) -> Int {
        guard framed.count >= headerBytes else { return .max }
        var reader = ByteReader(framed, in: 12..<headerBytes)
        return Int((try? reader.uint32()) ?? .max)
    }

    /// Verifies a framed block and returns its content.
    ///
    /// - Throws: `damaged` if a field is wrong, or if the checksum differs from the checksum of
    ///   `place`. `unknownFormat` if this code does not know the version, algorithm or key ID.
    static func decode(
        _ framed: Bytes, as kind: BlockKind, at place: BlockPlace, file: String, key: FileKey? = nil
    ) throws(StoreError) -> [UInt8] {
        guard framed.count == place.bytes, framed.count >= headerBytes else {
            throw damage(file, place, "\(framed.count) B instead of \(place.bytes)")
        }
        // The tag of an encrypted block covers the same bytes as the checksum, and their position.
        guard key != nil || CRC32C(framed[4..<framed.count]) == place.checksum else {
            throw damage(file, place, "checksum")
        }
        let decrypted: [UInt8]?
        do throws(KeyError) {
            decrypted = try key?.sealer.open(
                framed[headerBytes..<framed.count], nonce: UInt64(place.offset),
                authenticating: framed[4..<headerBytes])
        } catch {
            throw damage(file, place, "\(error)")
        }
        do throws(DecodingError) {
            return try content(of: framed, decrypted, kind: kind, checksum: place.checksum)
        } catch {
            if case .unknownKind(_, let value) = error {
                throw .unknownFormat(file: file, version: Int(value))
            }
            throw damage(file, place, "\(error)")
        }
    }

    private static func damage(
        _ file: String, _ place: BlockPlace, _ reason: String
    ) -> StoreError {
        .damaged(file: file, reason: "block at \(place.offset): \(reason)")
    }

    private static func content(
        of framed: Bytes, _ decrypted: [UInt8]?, kind: BlockKind, checksum: CRC32C
    ) throws(DecodingError) -> [UInt8] {
        var reader = ByteReader(framed)
        guard try reader.uint32() == checksum.rawValue else { throw .malformed("checksum field") }
        let version = try reader.uint8()
        guard version == (decrypted == nil ? formatVersion : encryptedVersion) else {
            throw .unknownKind(field: "block format", value: UInt64(version))
        }
        guard try reader.uint8() == kind.rawValue else { throw .malformed("not a \(kind) block") }
        let algorithm = try reader.uint8()
        try reader.skip(1)
        let keyID = try reader.uint16()
        guard keyID == 0 else { throw .unknownKind(field: "key id", value: UInt64(keyID)) }
        try reader.skip(2)
        let plainCount = Int(try reader.uint32())
        let storedCount = Int(try reader.uint32())
        var stored = try reader.bytes(storedCount)
        if let decrypted { stored = Bytes(decrypted) }
        try reader.finish()
        switch algorithm {
        case plain:
            guard plainCount == stored.count else { throw .malformed("length") }
            return stored.array
        case lz4:
            // LZ4 expands a byte to at most 255 bytes. This check limits the memory that a wrong
            // size could allocate.
            guard plainCount <= 255 * storedCount else { throw .malformed("length") }
            return try LZ4.decompress(stored, size: plainCount)
        default: throw .unknownKind(field: "algorithm", value: UInt64(algorithm))
        }
    }
}
