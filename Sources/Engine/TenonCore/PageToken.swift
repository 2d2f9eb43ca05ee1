/// The position from which a scan continues. The client keeps the token between two pages and
/// passes it back, so the next page needs no state on the server (Rule F).
///
/// Users treat the token as opaque bytes. The client library reads the key to find the tablet.
///
/// Layout:
///
///     format 1 · direction 1 (0 forward, 1 backward) · version 8 · key length 4 · key · CRC-32C 4
///
/// The checksum covers all bytes before it. It detects accidents, not forgery: a forged token gives
/// access only to data that the original scan could read.
package struct PageToken: Hashable, Sendable {
    /// The first key of the next page. In a backward scan, the next page contains only keys below
    /// this key.
    package var key: Bytes
    /// The version at which the scan reads. Nil lets the next tablet choose its newest version.
    package var version: Timestamp?
    package var isReversed: Bool

    package init(key: Bytes, version: Timestamp?, isReversed: Bool) {
        self.key = key
        self.version = version
        self.isReversed = isReversed
    }

    private static let format: UInt8 = 1
    /// The longest key of a token, in bytes. The successor of the longest key has one more byte.
    private static let keyBytesMax = Limits.keyBytesMax + 1
    private static let checksumBytes = 4

    package func encoded() -> Bytes {
        var writer = ByteWriter(capacity: 18 + key.count)
        writer.uint8(PageToken.format)
        writer.flag(isReversed)
        writer.identifier(version ?? .zero)
        writer.lengthPrefixed(key)
        writer.uint32(CRC32C(writer.bytes).rawValue)
        return Bytes(writer.take())
    }

    /// - Throws: `DecodingError` if `bytes` are not a complete token of this format.
    package init(_ bytes: Bytes) throws(DecodingError) {
        guard bytes.count > PageToken.checksumBytes else { throw .truncated }
        let checked = bytes[0..<bytes.count - PageToken.checksumBytes]
        var trailer = ByteReader(bytes[checked.count..<bytes.count])
        guard try trailer.uint32() == CRC32C(checked).rawValue else {
            throw .malformed("checksum of a page token")
        }
        var reader = ByteReader(checked)
        let format = try reader.uint8()
        guard format == PageToken.format else {
            throw .unknownKind(field: "page token", value: UInt64(format))
        }
        isReversed = try reader.flag("direction")
        let version = try reader.identifier(Timestamp.self)
        self.version = version == .zero ? nil : version
        key = try reader.lengthPrefixedBytes("page key", atMost: PageToken.keyBytesMax)
        try reader.finish()
    }
}
