import FoundationEssentials
import Glibc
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

    func wrap(_ key: Secret, with cipher: Cipher) throws(MasterKeyError) -> WrappedKey {
        let master = try read()[0]
        do {
            let box = try SealedBox.seal(
                key.revealed.array, purpose: Self.purpose, with: keyring(master, cipher))
            return WrappedKey(by: name(of: master), Bytes(box))
        } catch {
            throw MasterKeyError("\(error)")
        }
    }

    func unwrap(_ wrapped: WrappedKey) throws(MasterKeyError) -> Secret {
        let (masters, box) = (try read(), wrapped.bytes.array)
        for master in masters where SealedBox.key(of: box) != .plain {
            for cipher in Cipher.allCases {
                let key = try? SealedBox.open(
                    box, purpose: Self.purpose, with: keyring(master, cipher))
                if let key { return Secret(Bytes(key)) }
            }
        }
        throw MasterKeyError("\(path) has " + masters.prefix(4).map(name).joined(separator: ", "))
    }

    /// Returns the ways in which other users, or a thief of the data disk, reach the file.
    func exposures(dataDirectory: String) -> [String] {
        func resolved(_ path: String) -> String {
            URL(fileURLWithPath: path).resolvingSymlinksInPath().path
        }
        var (found, facts) = ([String](), stat())
        if unsafe stat(path, &facts) == 0, facts.st_mode & (S_IROTH | S_IWOTH) != 0 {
            found.append(
                "the mode of \(path) opens the master key to all users: run `chmod o=` on it")
        }
        if resolved(path).hasPrefix(resolved(dataDirectory) + "/") {
            found.append("the master key \(path) is in the data folder: move it to another disk")
        }
        return found
    }

    private func keyring(_ master: Secret, _ cipher: Cipher) -> OpenSSLKeyring {
        let key = DataKey(id: KeyID(1), cipher: cipher, material: master.revealed.array)
        return OpenSSLKeyring([key], current: key.id)
    }

    private func name(of master: Secret) -> String {
        let digest = Bytes(Array("tenon master key".utf8) + master.revealed.array).sha256
        return WrappedKey.fileKeyPrefix + digest[0..<4].hexadecimalText
    }

    /// Returns at least one key.
    private func read() throws(MasterKeyError) -> [Secret] {
        let lines: [(number: Int, text: String)]
        do { lines = try PrivateFile(path: path).lines() } catch {
            // A mount or an agent may still bring the file.
            throw MasterKeyError("\(error)", isTemporary: true)
        }
        let remedy = "create one with `openssl rand -base64 32`"
        guard !lines.isEmpty else {
            throw MasterKeyError("\(path) has no master key: \(remedy)", isTemporary: true)
        }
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
