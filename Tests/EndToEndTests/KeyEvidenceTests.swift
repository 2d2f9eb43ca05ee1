import Foundation
import TenonTestTraits
import Testing

/// The commands about keys say only what they have checked.
@Suite(.serialized, .clusterSlot, .hangLimit, .needs(.releaseProgram))
struct KeyEvidenceTests {
    private let folder = NSTemporaryDirectory() + "tenon-evidence-\(UUID().uuidString)"
    private var master: String { folder + "/master" }

    @Test func `a lost master key and an encrypted canary are found`() async throws {
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: folder) }
        try Data(1...32).base64EncodedData().write(to: URL(fileURLWithPath: master))
        try await TestCluster.with(nodes: 1, options: ["master-key=file:" + master]) { admin in
            try await admin.succeed("key", "enable")
            try await loseMasterKey(admin)
            try await searchCanary(admin)
        }
    }

    @Test func `a dry run names the node that would not finish`() async throws {
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: folder) }
        try Data(1...32).base64EncodedData().write(to: URL(fileURLWithPath: master))
        try await TestCluster.with(nodes: 3, options: ["master-key=file:" + master]) { admin in
            try await admin.succeed("key", "enable")
            try await admin.succeed("keyspace", "create", "cards")
            let lost = try await admin.killLeader()
            let results = [
                try await admin.tenon("key", "rotate", "--dry-run"),
                try await admin.tenon("key", "rewrap", "--dry-run"),
                try await admin.tenon("key", "enable", "--allow-down", "--dry-run"),
                try await admin.tenon(
                    "keyspace", "destroy", "cards", "--dry-run", "--out", folder + "/gone.json"),
            ]
            for dry in results {
                #expect(dry.exitCode == 0, "\(dry)")
                #expect(dry.errors.contains("warning: \(lost) does not answer"), "\(dry)")
            }
            for words in [
                ["key", "rotate"], ["keyspace", "destroy", "cards", "--out", master + "2"],
            ] {
                let dry = try await admin.tenon(arguments: words + ["--dry-run", "--json"])
                #expect(dry.output.contains(#""warnings":["\#(lost) does not answer"#), "\(dry)")
            }
        }
    }

    private func loseMasterKey(_ admin: TestCluster) async throws {
        try FileManager.default.removeItem(atPath: master)
        #expect(try await admin.tenon("key", "rewrap", "--dry-run").exitCode == 1)
        try Data(2...33).base64EncodedData().write(to: URL(fileURLWithPath: master))
        let status = try await admin.tenon("key", "status")
        #expect(status.exitCode == 1 && status.output.contains("n1 could not start again"))
        #expect(try await admin.succeed("status").contains("run `tenon key rewrap`"))
        try await admin.succeed("key", "rewrap")
        try await admin.succeed("key", "status")
    }

    private func searchCanary(_ admin: TestCluster) async throws {
        let (certificate, backup, canary) = (folder + "/gone.json", folder + "/b", "q7Zk2mXw9RtB")
        try await admin.succeed("keyspace", "create", "cards")
        try await admin.succeed("keyspace", "destroy", "cards", "--yes", "--out", certificate)
        // The log compresses a batch of this size.
        let long = String(repeating: canary, count: 50_000)
        try #require(await admin.tenon("put", "a", "-", input: long).exitCode == 0)
        try await admin.succeed("keyspace", "compact", "default")
        try await admin.succeed("key", "export", "--out", folder + "/canary.keys")
        try await admin.succeed("backup", "run", "--to", backup, "--once")
        let found = try await admin.tenon(
            "purge", "verify", certificate, "--canary", canary + canary, "--data", backup,
            "--data", admin.data(of: "n1"), "--master-key", "file:" + master)
        let lines = found.output.split(separator: "\n").filter { $0.hasPrefix("FOUND") }
        #expect(found.exitCode == 1)
        for place in ["/log/", "/tablets/", backup] {
            #expect(lines.contains { $0.contains(place) }, "\(place): \(found.output)")
        }
        let blind = try await admin.succeed(
            "purge", "verify", certificate, "--canary", canary, "--data", backup)
        #expect(blind.contains("NOT SEARCHED") && blind.contains("in the other files of"))
    }
}
