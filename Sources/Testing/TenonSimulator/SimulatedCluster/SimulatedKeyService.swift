package import TenonCore
package import TenonWire

/// The master keys of a simulated cluster, with the ``ToyCipher``.
///
/// `@unchecked Sendable`: only the thread of the simulation calls the service.
package final class SimulatedKeyService: KeyProvider, @unchecked Sendable {
    /// The master keys that exist. The first one wraps.
    package var masterKeys: [UInt8] = [1]
    /// The master keys that unwrap without `--old-master-key`; nil if the nodes lack this setting.
    package var presentKeys: [UInt8]?
    /// Whether all calls for a master key fail.
    package var isAway = false
    package let ciphers = Cipher.allCases
    private let cipher = ToyCipher()
    private var draws = SeededGenerator(seed: 0x4B45_5953)

    package func makeMaterial() -> Secret {
        var writer = ByteWriter()
        while writer.count < KeyRecord.materialBytes { writer.uint64(draws.next()) }
        return Secret(Bytes(writer.take()))
    }

    package func keyring(_ keys: [KeyRecord], current: KeyID) -> any Keyring {
        let materials = keys.filter(\.hasMaterial).map { ($0.id, $0.material.revealed.array) }
        return cipher.keyring(Dictionary(materials) { $1 }, current: current)
    }

    package func wrap(_ key: Secret, with cipher: Cipher) throws(MasterKeyError) -> WrappedKey {
        WrappedKey(by: "master \(masterKeys[0])", try mask(key.revealed, masterKeys[0]))
    }

    package func unwrap(_ wrapped: WrappedKey) throws(MasterKeyError) -> Secret {
        guard let master = masterKeys.first(where: { "master \($0)" == wrapped.masterKey }) else {
            throw MasterKeyError("the master key does not open the keys")
        }
        return Secret(try mask(wrapped.bytes, master))
    }

    package var withoutOldKey: (any KeyProvider)? {
        guard let presentKeys else { return nil }
        let present = SimulatedKeyService()
        (present.masterKeys, present.isAway) = (presentKeys, isAway)
        return present
    }

    package func exposures(dataDirectory: String) -> [String] { [] }

    private func mask(_ bytes: Bytes, _ master: UInt8) throws(MasterKeyError) -> Bytes {
        guard !isAway else { throw MasterKeyError("the key service is away", isTemporary: true) }
        return Bytes(bytes.array.map { $0 ^ master })
    }
}
