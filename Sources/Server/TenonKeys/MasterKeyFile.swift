import TenonCore
import TenonSecurity
import TenonText
import TenonWire

/// A file with one master key in each line, as 32 bytes in base64 or in hexadecimal.
///
/// The first key wraps, and all keys unwrap. Each call reads the file again.
struct MasterKeyFile: MasterKeySource {
    private static let purpose = "root key"

    let path: String

    func wrap(_ key: Secret) throws(MasterKeyError) -> WrappedKey {
        let master = try read()[0]
        do {
            let box = try SealedBox.seal(
                key.revealed.array, purpose: Self.purpose, with: keyring(master))
            return WrappedKey(by: name(of: master), Bytes(box))
        } catch {
            throw MasterKeyError("\(error)")
        }
    }

    func unwrap(_ wrapped: WrappedKey) throws(MasterKeyError) -> Secret {
        let (masters, box) = (try read(), wrapped.bytes.array)
        for master in masters where SealedBox.key(of: box) != .plain {
            if let key = try? SealedBox.open(box, purpose: Self.purpose, with: keyring(master)) {
                return Secret(Bytes(key))
            }
        }
        throw MasterKeyError("\(path) has " + masters.prefix(4).map(name).joined(separator: ", "))
    }

    private func keyring(_ master: Secret) -> OpenSSLKeyring {
        let key = DataKey(id: KeyID(1), cipher: .aes256GCM, material: master.revealed.array)
        return OpenSSLKeyring([key], current: key.id)
    }

    private func name(of master: Secret) -> String {
        let digest = Bytes(Array("tenon master key".utf8) + master.revealed.array).sha256
        return MasterKeys.fileKeyPrefix + digest[0..<4].hexadecimalText
    }

    /// Returns at least one key.
    private func read() throws(MasterKeyError) -> [Secret] {
        let lines: [(number: Int, text: String)]
        do { lines = try PrivateFile(path: path).lines() } catch {
            throw MasterKeyError("\(error)")
        }
        let remedy = "create one with `openssl rand -base64 32`"
        guard !lines.isEmpty else { throw MasterKeyError("\(path) has no master key: \(remedy)") }
        return try lines.map { line throws(MasterKeyError) in
            // 64 hexadecimal digits are also base64, but of 48 bytes.
            let readings = [Base64.decode(line.text), Self.decode(hexadecimal: line.text)]
            for case let bytes? in readings where bytes.count == KeyRecord.materialBytes {
                return Secret(bytes)
            }
            throw MasterKeyError(
                "line \(line.number) of \(path) is no key of 32 bytes in base64 or hexadecimal: "
                    + remedy)
        }
    }

    private static func decode(hexadecimal text: String) -> Bytes? {
        let digits = text.compactMap(\.hexDigitValue)
        guard digits.count == text.utf8.count, digits.count % 2 == 0 else { return nil }
        return Bytes((0..<digits.count / 2).map { UInt8(digits[2 * $0] << 4 | digits[2 * $0 + 1]) })
    }
}
