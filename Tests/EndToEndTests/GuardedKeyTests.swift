import Foundation
import TenonTestTraits
import Testing

/// The commands that hand out or destroy keys, while the two-person rule is on.
@Suite(.serialized, .clusterSlot, .hangLimit, .needs(.releaseProgram))
struct GuardedKeyTests {
    private let folder = NSTemporaryDirectory() + "tenon-guarded-\(UUID().uuidString)"
    private var backup: String { folder + "/backup" }
    private var keys: String { folder + "/backup.keys" }

    @Test func `dry runs change nothing, and a destruction names each receiver of keys`()
        async throws
    {
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: folder) }
        try Data(1...32).base64EncodedData().write(to: URL(fileURLWithPath: folder + "/master"))
        try await TestCluster.with(nodes: 1, options: ["master-key=file:\(folder)/master"]) {
            admin in
            try await admin.succeed("key", "enable")
            try await admin.succeed("keyspace", "create", "cards")
            for name in ["default", "cards"] {
                try await admin.succeed("put", "--keyspace", name, "a", "1")
            }
            let bob = try await admin.client("bob", roles: "monitor")
            try await admin.succeed("approval", "on", "admin", "bob")
            try await backUp(admin, bob)
            try await export(admin, bob)
            try await destroy(admin, bob)
        }
        try await TestCluster.with(nodes: 1) { try await restoreTheRest(into: $0) }
    }

    private func backUp(_ admin: TestCluster, _ bob: TestCluster) async throws {
        let agent = try await admin.client("agent", roles: "all-data", "auditor")
        for (person, answer) in [(admin, "a second person"), (bob, "until withdrawn")] {
            let refusal = try await agent.failure("backup", "run", "--to", backup, "--once")
            #expect(refusal.contains("tenon approval give backup agent"))
            #expect(
                try await person.succeed("approval", "give", "backup", "agent").contains(answer))
        }
        // The round is copied, but is no success before the export.
        let copied = try await agent.tenon("backup", "run", "--to", backup, "--once")
        #expect(copied.exitCode == 1 && copied.output.contains("needs a stored key"), "\(copied)")
    }

    private func export(_ admin: TestCluster, _ bob: TestCluster) async throws {
        let refused = try await admin.tenon("key", "export", "--out", keys, "--dry-run")
        #expect(refused.exitCode == 1 && refused.output.contains("approval give export-key"))
        try await bob.succeed("approval", "give", "export-key")
        #expect(
            try await admin.succeed("key", "export", "--out", keys, "--dry-run").contains("bob has")
        )
        #expect(try await admin.comesToShow("not exported", "key", "status"))
        // This would fail if a dry run had written the file, or had used the approval.
        try await admin.succeed("key", "export", "--out", keys)
    }

    private func destroy(_ admin: TestCluster, _ bob: TestCluster) async throws {
        let command = ["keyspace", "destroy", "cards", "--yes", "--out", folder + "/certificate"]
        let refused = try await admin.tenon(arguments: command + ["--dry-run"])
        #expect(refused.exitCode == 1 && refused.output.contains("give destroy cards --number 2"))
        #expect(
            try await bob.failure("approval", "give", "destroy", "x", "--number", "2").contains(
                "name cards"))
        try await bob.succeed("approval", "give", "destroy", "cards")
        try await admin.succeed("keyspace", "hold", "default", "case")
        for (name, code, reason) in [("cards", 0, "bob has"), ("default", 1, "legal hold")] {
            let result = try await admin.tenon(
                "keyspace", "destroy", name, "--yes", "--dry-run", "--json")
            let verdict = try JSONDecoder().decode(Verdict.self, from: Data(result.output.utf8))
            #expect(Int(result.exitCode) == code && verdict.allowed == (code == 0))
            #expect(verdict.reason.contains(reason))
        }
        try await admin.succeed("get", "--keyspace", "cards", "a")
        let certificate = try await admin.tenon(arguments: command).output
        #expect(
            certificate.contains("export by client/admin")
                && certificate.contains("agent client/agent"))
    }

    private struct Verdict: Decodable {
        var allowed: Bool
        var reason: String
    }

    /// The backup has ended, so it does not know of the destruction.
    private func restoreTheRest(into plain: TestCluster) async throws {
        _ = await Binary.shell("sed -i /^cards/d \(keys)")
        var command = ["restore", "--from", backup, "--keys", keys]
        for remedy in [["--allow-plain"], ["--without", "cards"], ["--without-approvals"]] {
            #expect(
                try await plain.tenon(arguments: command).errors.contains(
                    remedy.joined(separator: " ")))
            command += remedy
        }
        #expect(try await plain.tenon(arguments: command).exitCode == 0)
        #expect(try await plain.succeed("get", "a") == "1\n")
    }
}
