import TenonCore

/// The file `node` of an encrypted folder. Its tag protects the boot number, the epoch and the
/// fence. Layout:
///
///     magic 4 · version 2 (4) · the plain file as a SealedBox · CRC-32C of all bytes before 4
///
/// The frame lets an older program see a newer format instead of damage.
enum SealedIdentity {
    private static let formatVersion: UInt16 = 4
    private static let purpose = "node"

    /// Returns the file for an encoded ``FolderIdentity``. Without keys, returns `plain`.
    static func seal(_ plain: [UInt8], with keyring: (any Keyring)?) -> [UInt8] {
        guard let keyring else { return plain }
        var writer = ByteWriter()
        writer.uint32(FolderIdentity.magic)
        writer.uint16(formatVersion)
        writer.raw(SealedBox.file(purpose, plain, keyring))
        writer.uint32(CRC32C(writer.bytes).rawValue)
        return writer.take()
    }

    /// Returns the encoded identity. A file of another format is returned unchanged.
    static func open(_ file: [UInt8], with keyring: (any Keyring)?) throws(KeyError) -> [UInt8] {
        guard let box = box(in: file), SealedBox.key(of: box) != .plain else { return file }
        return try SealedBox.open(box, purpose: purpose, with: keyring)
    }

    /// The key that `file` names; ``KeyID/plain`` for a file of another format.
    static func key(of file: [UInt8]) -> KeyID { SealedBox.key(of: box(in: file) ?? []) }

    private static func box(in file: [UInt8]) -> [UInt8]? {
        var reader = try? ByteReader.checked(
            file, magic: FolderIdentity.magic, version: formatVersion)
        return reader?.rest().array
    }
}
