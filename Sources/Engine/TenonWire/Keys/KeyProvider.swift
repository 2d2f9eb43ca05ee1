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
    ///
    /// - Parameter cipher: the cipher for a key from a file. A key service chooses its own.
    func wrap(_ key: Secret, with cipher: Cipher) throws(MasterKeyError) -> WrappedKey
    /// Decrypts a key with the present or an earlier master key. May block for seconds.
    func unwrap(_ wrapped: WrappedKey) throws(MasterKeyError) -> Secret
    /// The same provider without `--old-master-key`; nil if it has no such key.
    var withoutOldKey: (any KeyProvider)? { get }
    /// Returns the ways in which the master key is open to a thief, each with its remedy. Blocks.
    func exposures(dataDirectory: String) -> [String]
}

/// A key that a master key has encrypted.
package struct WrappedKey: Hashable, Sendable, WireValue {
    package static let bytesMax = 16 << 10
    /// The number of earlier master keys whose names a node remembers.
    package static let replacedMax = 8
    /// The beginning of the name of a key from a file. A digest of the key follows.
    package static let fileKeyPrefix = "master key "

    /// The name by which an operator recognises the master key. The name is no secret.
    package var masterKey: String
    package var bytes: Bytes
    /// The names of the node's earlier master keys, newest first.
    package private(set) var replaced: [String] = []

    package init(by masterKey: String, _ bytes: Bytes) {
        (self.masterKey, self.bytes) = (masterKey, bytes)
    }

    /// Notes that this key takes the place of `former`.
    package mutating func succeed(_ former: WrappedKey) {
        let names = ([former.masterKey] + former.replaced).filter { $0 != masterKey }
        replaced = Array(names.prefix(Self.replacedMax))
    }

    /// Layout: names, with tabs between them · bytes. Older programs take the names for one name.
    package func encode(to writer: inout ByteWriter) {
        ([masterKey] + replaced).joined(separator: "\t").encode(to: &writer)
        writer.lengthPrefixed(bytes)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        let text = try String(from: &reader)
        let names = text.split(omittingEmptySubsequences: false) { $0 == "\t" }.map { String($0) }
        masterKey = names[0]
        replaced = Array(names.dropFirst())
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
