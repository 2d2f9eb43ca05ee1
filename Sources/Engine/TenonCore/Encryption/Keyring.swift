/// The number of a data key. A cluster never gives the same number to two keys.
@usableFromInline package struct KeyID: NumericIdentifier {
    @usableFromInline package let rawValue: UInt32
    @inlinable package init(_ rawValue: UInt32) { self.rawValue = rawValue }
    /// Stands for data that is not encrypted.
    @inlinable package static var plain: Self { KeyID(0) }
}

/// The authenticated cipher of a data key. The raw values are part of stored formats.
package enum Cipher: UInt8, Sendable, CaseIterable {
    case aes256GCM = 1
    /// Only newer versions of OpenSSL have this cipher.
    case sm4GCM = 2

    /// The name in commands and in the status.
    package var name: String {
        switch self {
        case .aes256GCM: "aes-256-gcm"
        case .sm4GCM: "sm4-gcm"
        }
    }
}

/// The reason why encrypted bytes cannot be read.
package enum KeyError: Error, Hashable, Sendable, CustomStringConvertible {
    /// The keyring lacks the key. The file is not damaged, so the caller must not replace it.
    case missing(KeyID)
    /// The bytes have changed, or another key has encrypted them. The caller treats them as damage.
    case tampered
    /// The OpenSSL of this host lacks the cipher.
    case unsupported(Cipher)

    package var description: String {
        switch self {
        case .missing(let key): "it is encrypted with key \(key), which is missing or destroyed"
        case .tampered: "its authentication failed: the bytes have changed, or the key is wrong"
        case .unsupported(let cipher):
            "the OpenSSL of this host has no \(cipher.name): install an OpenSSL that has it"
        }
    }
}

/// The data keys of a log, a store or a backup.
///
/// A keyring never changes, so all threads may use it. To change the keys, the owner hands over
/// another keyring.
package protocol Keyring: Sendable {
    /// The key for new files. With ``KeyID/plain``, new files are not encrypted.
    var current: KeyID { get }
    /// Whether the log gives the nonces of each batch a random part (Rule L8).
    var masksNonces: Bool { get }
    /// Returns ``KeyStamp/saltBytes`` bytes that no call has returned before, on any node.
    func makeSalt() -> [UInt8]
    /// Returns the cipher of one file. Each salt derives a key of its own from `key`.
    func sealer(_ key: KeyID, salt: [UInt8]) throws(KeyError) -> any Sealer
}

extension Keyring {
    package var masksNonces: Bool { false }

    /// The same keys, for a log that no program before cluster version 5 will open.
    package var maskingNonces: any Keyring {
        RedirectedKeyring(base: self, current: current, masksNonces: true)
    }

    /// Returns the same keys, with `key` as the key for new files.
    package func writing(with key: KeyID) -> any Keyring {
        RedirectedKeyring(base: self, current: key, masksNonces: masksNonces)
    }

    /// Returns the keyring for files that have used `key` so far. Encryption never ends (Rule L8).
    package func succeeding(_ key: KeyID) -> any Keyring {
        current == .plain ? writing(with: key) : self
    }
}

private struct RedirectedKeyring: Keyring {
    let base: any Keyring
    let current: KeyID
    let masksNonces: Bool

    func makeSalt() -> [UInt8] { base.makeSalt() }

    func sealer(_ key: KeyID, salt: [UInt8]) throws(KeyError) -> any Sealer {
        try base.sealer(key, salt: salt)
    }
}

/// Authenticated encryption with the key of one file. Several threads may use a sealer at once.
package protocol Sealer: Sendable {
    /// Returns the encrypted bytes, followed by a tag of ``KeyStamp/tagBytes`` bytes. The tag also
    /// covers `header`. A sealer must never get the same nonce twice.
    func seal(_ plain: Bytes, nonce: UInt64, authenticating header: Bytes) -> [UInt8]
    /// Checks the tag and returns the decrypted bytes.
    ///
    /// - Throws: ``KeyError/tampered``.
    func open(
        _ sealed: Bytes, nonce: UInt64, authenticating header: Bytes
    ) throws(KeyError) -> [UInt8]
}

extension Sealer {
    /// Returns a tag for bytes that stay readable.
    package func tag(of header: Bytes, nonce: UInt64) -> [UInt8] {
        seal(Bytes(), nonce: nonce, authenticating: header)
    }

    /// Whether the last bytes of `tagged` are the tag of the bytes before them.
    package func isAuthentic(_ tagged: Bytes, nonce: UInt64) -> Bool {
        let end = max(0, tagged.count - KeyStamp.tagBytes)
        let tag = tagged[end..<tagged.count]
        return (try? open(tag, nonce: nonce, authenticating: tagged[0..<end])) != nil
    }
}

/// The stored bytes under each key. ``KeyID/plain`` counts the bytes that are not encrypted.
package struct KeyUsage: Hashable, Sendable {
    /// Every key in use has an entry, even with 0 bytes.
    package private(set) var bytesByKey: [KeyID: Int] = [:]

    package init() {}

    /// The keys in use, in rising order.
    package var usedKeys: [KeyID] { bytesByKey.keys.sorted() }

    package mutating func add(_ bytes: Int, under key: KeyID) {
        bytesByKey[key, default: 0] += bytes
    }

    package mutating func add(_ other: KeyUsage) {
        bytesByKey.merge(other.bytesByKey, uniquingKeysWith: +)
    }
}
