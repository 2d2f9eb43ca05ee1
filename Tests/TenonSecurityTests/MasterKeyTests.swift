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
        #expect(error.isTemporary == (script != "echo $line"))
    }

    @Test func `an unwrap ignores warnings and spaces, and the name shows the version`() throws {
        let keys = try command(
            """
            [ $verb = wrap ] && printf vault:v7: || echo Warning: the token expires
            echo "${line##*:} " | tr A-Za-z a-zA-Z
            """)
        let wrapped = try keys.wrap(root)
        #expect(try keys.unwrap(wrapped) == root && wrapped.masterKey == "command sh (vault:v7)")
        for late in [try command("true"), try MasterKeys("file:\(folder)/missing")] {
            let error = #expect(throws: MasterKeyError.self) { try late?.unwrap(wrapped) }
            #expect(error?.isTemporary == true)
        }
    }

    @Test func `the present key can be tried alone`() throws {
        let before = try file(Base64.encode(old)).wrap(root)
        let alone = try #require(try command("exit 1", old: "file:\(folder)/key").withoutOldKey)
        #expect(throws: MasterKeyError.self) { try alone.unwrap(before) }
    }

    @Test func `a file wraps with the cipher of the cluster`() throws {
        let keys = try file(Base64.encode(old))
        for cipher in Cipher.allCases {
            let result = try? keys.unwrap(keys.wrap(root, with: cipher))
            #expect(result == (cipher.isAvailable ? root : nil))
        }
    }

    @Test func `a key file for all users, or in the data folder, is exposed`() throws {
        let keys = try file(Base64.encode(old))
        #expect(keys.exposures(dataDirectory: folder + "/k") == [])
        #expect(keys.exposures(dataDirectory: folder + "/").first?.contains("data folder") == true)
        try FileManager.default.setAttributes(
            [.posixPermissions: 0o644], ofItemAtPath: folder + "/key")
        #expect(keys.exposures(dataDirectory: folder + "/k").first?.contains("chmod") == true)
    }

    @Test func `a space at the end of a command is no argument`() throws {
        let program = ChildProgram("sh -c 'echo $#' name '' ", environment: [:])
        #expect(try program.output(input: [], timeout: .seconds(600)) == Array("1\n".utf8))
    }

    /// Endless output takes the same way as a timeout. The children hold a lock while they live.
    @Test(arguments: ["", "setsid"])
    func `the end of a command also ends its children`(prefix: String) throws {
        let (lock, environment) = (try save(""), ProcessInfo.processInfo.environment)
        let script = "exec 9<\(lock); flock 9; \(prefix) tail -f \(lock) & yes"
        #expect(throws: SecurityError.self) {
            try ChildProgram("sh -c '\(script)'", environment: environment)
                .output(input: [], timeout: .seconds(600))
        }
        let waiter = ChildProgram("flock \(lock) echo free", environment: environment)
        #expect(try waiter.output(input: [], timeout: .seconds(60)) == Array("free\n".utf8))
    }

    @Test func `an export may lose whole lines, but no letter may change`() throws {
        let keys = [old, new].enumerated().map {
            KeyRecord(
                id: KeyID(UInt32($0 + 1)), cipher: .aes256GCM, keyspace: .default, name: "k\($0)",
                material: Secret($1))
        }
        let text = try #require(KeyExport.text(of: keys, cluster: .none).revealed.text)
        #expect(try KeyExport.read(save(text.replacing("\n", with: " \r\n"))) == keys)
        #expect(try KeyExport.read(save(text.replacing(/k0\/\d+ .*\n/, with: ""))) == [keys[1]])
        var letters = Array(text)
        letters[letters.count - 20] = letters[letters.count - 20] == "A" ? "B" : "A"
        #expect(throws: SecurityError.self) { try KeyExport.read(save(String(letters))) }
    }
}
