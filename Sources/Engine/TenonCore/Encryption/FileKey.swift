/// Names the key of an encrypted file. Layout: key ID 4 · salt 32.
package struct KeyStamp: Hashable, Sendable {
    package let key: KeyID
    package let salt: [UInt8]

    package static let saltBytes = 32
    package static let encodedBytes = 4 + saltBytes
    /// Bytes that ``Sealer/seal(_:nonce:authenticating:)`` adds.
    package static let tagBytes = 16

    package init(key: KeyID, salt: [UInt8]) {
        precondition(salt.count == KeyStamp.saltBytes, "a salt of \(salt.count) B")
        self.key = key
        self.salt = salt
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        key = try reader.identifier(KeyID.self)
        salt = try reader.bytes(KeyStamp.saltBytes).array
    }

    package func encode(to writer: inout ByteWriter) {
        writer.identifier(key)
        writer.raw(salt)
    }
}

/// The key of one file: its stamp, and the cipher that the stamp derives.
package final class FileKey: Sendable {
    package let stamp: KeyStamp
    package let sealer: any Sealer

    /// Derives the key of an existing file.
    package init(_ stamp: KeyStamp, from keyring: (any Keyring)?) throws(KeyError) {
        guard let keyring else { throw .missing(stamp.key) }
        self.stamp = stamp
        sealer = try keyring.sealer(stamp.key, salt: stamp.salt)
    }

    /// Returns the key for a new file; nil if new files are not encrypted.
    package static func fresh(from keyring: (any Keyring)?) throws(KeyError) -> FileKey? {
        guard let keyring, keyring.current != .plain else { return nil }
        return try FileKey(KeyStamp(key: keyring.current, salt: keyring.makeSalt()), from: keyring)
    }
}
