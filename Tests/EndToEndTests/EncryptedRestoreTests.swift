import Foundation
import TenonFolders
import TenonLocalCluster
import TenonTestTraits
import Testing

/// The steps of "Encrypt the backup" in Docs/Guides/Backup.md.
@Suite(.serialized, .clusterSlot, .hangLimit, .needs(.releaseProgram))
struct EncryptedRestoreTests {
    private let folder = NSTemporaryDirectory() + "tenon-encrypted-\(UUID().uuidString)"
    private let canary = "q7Zk2mXw9RtBv4Hn"
    /// A value that the tables and backups compress.
    private var longValue: String { String(repeating: canary, count: 400) }

    private var masterKey: String { "master-key=file:\(folder)/master.key" }

    /// Runs a cluster whose master key is lost afterwards.
    private func withCluster(options: [String], _ body: (TestCluster) async throws -> Void)
        async throws
    {
        let (path, key) = (folder + "/master.key", (0..<32).map { _ in UInt8.random(in: 0...255) })
        try #require(
            FileManager.default.createFile(
                atPath: path, contents: Data(key).base64EncodedData(),
                attributes: [.posixPermissions: 0o600]))
        try await TestCluster.with(nodes: 1, options: options, body)
        try FileManager.default.removeItem(atPath: path)
    }

    /// Restarts a plain cluster with its master key, and encrypts it.
    private func encrypt(_ cluster: TestCluster) async throws {
        try await cluster.cluster("stop")
        try await cluster.cluster("start", "--serve-option", masterKey)
        #expect(try await cluster.comesToShow("the master key is unused", "status"))
        try await cluster.succeed("key", "enable")
    }

    @Test func `founders with a master key never store a plain value`() async throws {
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: folder) }
        try await withCluster(options: [masterKey]) { cluster in
            try await cluster.succeed("put", canary, canary)
            #expect(try files(with: canary, in: cluster.data(of: "n1")) == [])
            try await cluster.succeed("keyspace", "compact", "default")
            try await cluster.succeed("key", "export", "--out", folder + "/keys")
            try await cluster.succeed("backup", "run", "--to", folder + "/backup", "--once")
            try await cluster.restart("n1")
            #expect(try await cluster.succeed("get", canary) == canary + "\n")
            for root in [folder + "/backup", cluster.data(of: "n1")] {
                #expect(try files(with: canary, in: root) == [])
            }
        }
    }

    /// Returns the files that show `text`, as they are or after decompression.
    private func files(with text: String, in root: String, decompressing: Bool = true) throws
        -> [String]
    {
        // Manifests of backups have keys in base64.
        let forms = [
            Data(text.utf8), Data(text.utf8.prefix(text.count / 3 * 3)).base64EncodedData(),
        ]
        return try FileManager.default.subpathsOfDirectory(atPath: root).filter { name in
            let content = FileManager.default.contents(atPath: root + "/" + name) ?? Data()
            let views = [content] + (decompressing ? CompressedTexts.all(in: content) : [])
            return views.contains { view in forms.contains { view.range(of: $0) != nil } }
        }
    }

    @Test func `the backup and the exported keys are enough for a new cluster`() async throws {
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: folder) }
        let (plain, backup, keys) = (folder + "/plain", folder + "/backup", folder + "/backup.keys")
        var content = ""
        try await withCluster(options: []) { old in
            try await old.succeed("keyspace", "create", "cards")
            try await old.succeed("put", "--keyspace", "cards", canary, canary)
            try await old.succeed("put", "--keyspace", "cards", "long", longValue)
            for key in ["neighbour-1", "neighbour-2"] {
                try await old.succeed("put", "--keyspace", "cards", key, "1")
            }
            try await old.succeed("keyspace", "compact", "cards")
            try await old.succeed("backup", "run", "--to", plain, "--once")
            // The control: only decompression shows the long value in plain files.
            let cell = old.data(of: "n1") + "/cell-0"
            // A table stores only the last byte of this key.
            #expect(try CanarySearch("neighbour-2").files(in: cell + "/tablets") != [])
            #expect(try CanarySearch(longValue).files(in: cell + "/log") != [])
            for root in [plain, cell + "/tablets"] {
                #expect(try CanarySearch(longValue).files(in: root) != [])
                #expect(try files(with: longValue, in: root, decompressing: false) == [])
                #expect(try files(with: longValue, in: root) != [])
            }
            try await encrypt(old)
            try await old.succeed("put", "--keyspace", "cards", "later", longValue)
            try await old.succeed("key", "export", "--out", keys)
            #expect(
                try await old.failure("backup", "run", "--to", plain, "--once").contains("new --to")
            )
            try await old.succeed("backup", "run", "--to", backup, "--once")
            for root in [backup, old.data(of: "n1")] {
                #expect(try files(with: canary, in: root) == [])
                #expect(try CanarySearch(canary).files(in: root) == [])
            }
            content = try await old.succeed("scan", "--keyspace", "cards")
            try FileManager.default.copyItem(
                atPath: old.certificates + "/ca.pem", toPath: folder + "/ca.pem")
        }
        try await withCluster(options: [masterKey]) { new in
            #expect(try await new.failure("restore", "--from", backup).contains("give --keys"))
            try await new.succeed("backup", "verify", "--from", backup, "--keys", keys)
            try await new.succeed("restore", "--from", backup, "--keys", keys)
            #expect(try await new.succeed("scan", "--keyspace", "cards") == content)
            #expect(content.ranges(of: canary).count == 802)
            try await new.succeed(
                "restore", "--from", plain, "--keyspace", "cards", "--into", "old")
            #expect(try await new.succeed("get", "--keyspace", "old", canary) == canary + "\n")
            let events = try await new.succeed(
                "backup", "audit", "--from", backup, "--keys", keys, "--authorities",
                folder + "/ca.pem")
            #expect(events.contains("cards"))
            let foreign = try await new.tenon(
                "backup", "audit", "--from", backup, "--keys", keys, "--authorities",
                new.certificates + "/ca.pem")
            #expect(foreign.exitCode == 1 && foreign.errors.contains("not among the trusted CAs"))
        }
    }
}
