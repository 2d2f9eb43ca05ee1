package import TenonCore
import TenonSecurity
package import TenonWire

/// A source of master keys. All calls may block.
protocol MasterKeySource: Sendable {
    func wrap(_ key: Secret, with cipher: Cipher) throws(MasterKeyError) -> WrappedKey
    func unwrap(_ wrapped: WrappedKey) throws(MasterKeyError) -> Secret
}

/// The master keys of `--master-key` and `--old-master-key`, with the ciphers of OpenSSL.
package struct MasterKeys: KeyProvider {
    private let present: any MasterKeySource
    private var old: (any MasterKeySource)?

    /// Reads the settings, each `file:PATH` or `command:PROGRAM`. Returns nil if both are nil.
    package init?(_ present: String?, old: String? = nil) throws(MasterKeyError) {
        guard let present else {
            guard old == nil else { throw MasterKeyError("--old-master-key needs --master-key") }
            return nil
        }
        self.present = try Self.source(present)
        self.old = try old.map(Self.source)
    }

    private static func source(_ setting: String) throws(MasterKeyError) -> any MasterKeySource {
        let parts = setting.split(separator: ":", maxSplits: 1).map(String.init)
        switch (parts.first, parts.count) {
        case ("file", 2): return MasterKeyFile(path: parts[1])
        case ("command", 2): return MasterKeyCommand(parts[1])
        // The message does not repeat the setting, which may be a key.
        default: throw MasterKeyError("write file:PATH or command:PROGRAM, not the key itself")
        }
    }

    package var ciphers: [Cipher] { Cipher.allCases.filter(\.isAvailable) }

    package func makeMaterial() -> Secret { Secret(.random(count: KeyRecord.materialBytes)) }

    package func keyring(_ keys: [KeyRecord], current: KeyID) -> any Keyring {
        OpenSSLKeyring(keys.filter(\.hasMaterial).map { DataKey($0) }, current: current)
    }

    package func wrap(_ key: Secret, with cipher: Cipher = .aes256GCM) throws(MasterKeyError)
        -> WrappedKey
    {
        try present.wrap(key, with: cipher)
    }

    package var withoutOldKey: (any KeyProvider)? {
        var alone = self
        return alone.old.take() == nil ? nil : alone
    }

    package func exposures(dataDirectory: String) -> [String] {
        [present, old].flatMap {
            ($0 as? MasterKeyFile)?.exposures(dataDirectory: dataDirectory) ?? []
        }
    }

    package func unwrap(_ wrapped: WrappedKey) throws(MasterKeyError) -> Secret {
        var errors: [MasterKeyError] = []
        for case let source? in [present, old] {
            do throws(MasterKeyError) {
                let key = try source.unwrap(wrapped)
                guard key.revealed.count == KeyRecord.materialBytes else {
                    throw MasterKeyError("the unwrapped key has \(key.revealed.count) bytes")
                }
                return key
            } catch {
                errors.append(error)
            }
        }
        throw MasterKeyError(
            "the master key does not open the keys, which need \(wrapped.masterKey): "
                + errors.map(\.description).joined(separator: "; "),
            isTemporary: errors.contains(where: \.isTemporary))
    }
}

extension DataKey {
    /// Converts a record that has its material.
    package init(_ record: KeyRecord) {
        self.init(id: record.id, cipher: record.cipher, material: record.material.revealed.array)
    }
}
