/// Encrypts a small file that is written as a whole. Layout, little-endian:
///
///      0  8  magic "TENONBOX"
///      8 36  key ID and salt (``KeyStamp``)
///     44  …  the encrypted content, and its tag
///      …  4  CRC-32C of all bytes before this field
///
/// The tag also covers the first 44 bytes and the file's purpose, so no file can replace a file of
/// another kind. The checksum tells a damaged key ID from a missing key.
package enum SealedBox {
    private static let magic: Bytes = "TENONBOX"
    private static let headerBytes = 8 + KeyStamp.encodedBytes
    /// Bytes that a box adds to its content.
    package static let overheadBytes = headerBytes + KeyStamp.tagBytes + 4

    /// Encrypts `content` with the current key. Without a current key, returns `content`.
    package static func seal(
        _ content: [UInt8], purpose: String, with keyring: (any Keyring)?
    ) throws(KeyError) -> [UInt8] {
        guard let key = try FileKey.fresh(from: keyring) else { return content }
        var writer = ByteWriter(capacity: content.count + overheadBytes)
        writer.raw(magic)
        key.stamp.encode(to: &writer)
        let header = Bytes(writer.bytes + purpose.utf8)
        writer.raw(key.sealer.seal(Bytes(content), nonce: 0, authenticating: header))
        writer.uint32(CRC32C(writer.bytes).rawValue)
        return writer.take()
    }

    /// Returns the content of a box. A file that is no box is returned unchanged, so the content
    /// needs a magic of its own.
    package static func open(
        _ file: [UInt8], purpose: String, with keyring: (any Keyring)?
    ) throws(KeyError) -> [UInt8] {
        guard Bytes(file).starts(with: magic) else { return file }
        guard file.count >= overheadBytes, let stamp = stamp(of: file) else { throw .tampered }
        let end = file.count - 4
        var trailer = ByteReader(file, in: end..<file.count)
        guard (try? trailer.uint32()) == CRC32C(file, in: 0..<end).rawValue else { throw .tampered }
        return try FileKey(stamp, from: keyring).sealer.open(
            Bytes(sharing: file, in: headerBytes..<end), nonce: 0,
            authenticating: Bytes(Array(file[..<headerBytes]) + purpose.utf8))
    }

    /// The key that `file` names; ``KeyID/plain`` if the file is no box.
    package static func key(of file: [UInt8]) -> KeyID { stamp(of: file)?.key ?? .plain }

    private static func stamp(of file: [UInt8]) -> KeyStamp? {
        var reader = ByteReader(file)
        guard (try? reader.bytes(magic.count)) == magic else { return nil }
        return try? KeyStamp(from: &reader)
    }
}
