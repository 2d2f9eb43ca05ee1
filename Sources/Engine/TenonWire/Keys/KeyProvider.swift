package import TenonCore

/// The cryptography and the master key of a node. The server provides OpenSSL, and the simulator
/// provides a toy cipher.
package protocol KeyProvider: Sendable {
    /// The ciphers that this host has.
    var ciphers: [Cipher] { get }
    /// Returns ``KeyRecord/materialBytes`` random bytes.
    func makeMaterial() -> Secret
    func keyring(_ keys: [KeyRecord], current: KeyID) -> any Keyring
    /// Encrypts a key with the present master key. May block for seconds.
    func wrap(_ key: Secret) throws(MasterKeyError) -> WrappedKey
    /// Decrypts a key with the present or an earlier master key. May block for seconds.
    func unwrap(_ wrapped: WrappedKey) throws(MasterKeyError) -> Secret
}

/// A key that a master key has encrypted.
package struct WrappedKey: Hashable, Sendable, WireValue {
    package static let bytesMax = 16 << 10

    /// The name by which an operator recognises the master key. The name is no secret.
    package var masterKey: String
    package var bytes: Bytes

    package init(by masterKey: String, _ bytes: Bytes) {
        (self.masterKey, self.bytes) = (masterKey, bytes)
    }

    /// Layout: name of the master key · bytes.
    package func encode(to writer: inout ByteWriter) {
        masterKey.encode(to: &writer)
        writer.lengthPrefixed(bytes)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        masterKey = try String(from: &reader)
        bytes = try reader.lengthPrefixedBytes("wrapped key", atMost: Self.bytesMax).compacted()
    }
}

/// The reason why a master key cannot be used.
package struct MasterKeyError: Error, Hashable, Sendable, CustomStringConvertible {
    package let description: String
    /// Whether a later attempt may succeed without an operator, because a key service is away.
    package let isTemporary: Bool

    package init(_ description: String, isTemporary: Bool = false) {
        (self.description, self.isTemporary) = (description, isTemporary)
    }
}
