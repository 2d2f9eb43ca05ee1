import Foundation
import TenonCore
import TenonKeys
import TenonSecurity
import TenonText
import TenonWire
import Testing

/// The files and programs through which keys reach a node or a restore.
@Suite final class MasterKeyTests {
    private let folder = NSTemporaryDirectory() + "tenon-keys-\(UUID())"
    private let (old, new) = (Bytes(Array(1...32)), Bytes(Array(101...132)))
    private let root = Secret(Bytes(Array(201...232)))

    deinit { try? FileManager.default.removeItem(atPath: folder) }

    private func save(_ text: String, as name: String = "key") throws -> String {
        try PrivateFile(name, in: folder).write(Bytes(text))
        return "\(folder)/\(name)"
    }

    private func file(_ text: String) throws -> MasterKeys {
        try #require(try MasterKeys("file:" + save(text)))
    }

    private func command(_ script: String, old: String? = nil) throws -> MasterKeys {
        let path = try save("read verb; read line; \(script)", as: "service")
        return try #require(try MasterKeys("command:sh '\(path)'", old: old))
    }

    @Test func `the first key of a file wraps, and each key unwraps`() throws {
        let before = try file(Base64.encode(old)).wrap(root)
        let both = try file(
            "\u{FEFF}# new\r\n \(Base64.encode(new)) \r\n\r\n\(old.hexadecimalText)")
        let after = try both.wrap(root)
        #expect(try both.unwrap(before) == root && after.masterKey != before.masterKey)
        let last = try file(new.hexadecimalText.uppercased())
        #expect(try last.unwrap(after) == root)
        let error = try #require(throws: MasterKeyError.self) { try last.unwrap(before) }
        #expect(error.description.contains(before.masterKey) && !error.isTemporary)
        #expect(throws: MasterKeyError.self) { try last.unwrap(WrappedKey(by: "", old)) }
    }

    @Test(arguments: ["", "hunter22", "hunter22\0", String(repeating: "hunter22", count: 4)])
    func `an error does not show the content of a key file`(text: String) throws {
        let keys = try file(text)
        let error = try #require(throws: MasterKeyError.self) { try keys.wrap(root) }
        #expect(error.description.contains(folder) && !error.description.contains("hunter"))
    }

    @Test func `a command takes over from a file`() throws {
        let before = try file(Base64.encode(old)).wrap(root)
        let service = try command("echo $line | tr A-Za-z a-zA-Z", old: "file:\(folder)/key")
        #expect(try service.unwrap(before) == root)
        #expect(try service.unwrap(service.wrap(root)) == root)
    }

    @Test(arguments: ["exit 1", "echo $line", "echo a; echo b", "true"])
    func `a faulty command wraps nothing`(script: String) throws {
        let keys = try command(script)
        let error = try #require(throws: MasterKeyError.self) { try keys.wrap(root) }
        #expect(error.isTemporary == (script == "exit 1"))
    }

    @Test func `an export may lose whole lines, but no letter may change`() throws {
        let keys = [old, new].enumerated().map {
            KeyRecord(
                id: KeyID(UInt32($0 + 1)), cipher: .aes256GCM, keyspace: .default, name: "k\($0)",
                material: Secret($1))
        }
        let text = try #require(KeyExport.text(of: keys, cluster: .none).revealed.text)
        #expect(try KeyExport.read(save(text.replacing("\n", with: " \r\n"))) == keys)
        #expect(try KeyExport.read(save(text.replacing(/k0 .*\n/, with: ""))) == [keys[1]])
        var letters = Array(text)
        letters[letters.count - 20] = letters[letters.count - 20] == "A" ? "B" : "A"
        #expect(throws: SecurityError.self) { try KeyExport.read(save(String(letters))) }
    }
}
