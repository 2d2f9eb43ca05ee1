import Foundation
import TenonTestTraits
import Testing

/// The commands for the recovery key, exports and certificates, on a real node.
@Suite(.serialized, .clusterSlot, .hangLimit, .needs(.releaseProgram))
struct RecoveryKeyCommandTests {
    private let folder = NSTemporaryDirectory() + "tenon-recovery-\(UUID().uuidString)"
    private let golden =
        URL(fileURLWithPath: #filePath).deletingLastPathComponent().path + "/../Golden/recovery"
    private var key: String { golden + "/recovery.key" }

    @Test func `the golden backup passes its key and its origins on to a new cluster`() async throws
    {
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: folder) }
        try Data(1...32).base64EncodedData().write(to: URL(fileURLWithPath: folder + "/master"))
        try await TestCluster.with(nodes: 1, options: ["master-key=file:\(folder)/master"]) {
            admin in
            try await admin.succeed("key", "enable")
            try await failToExport(admin)
            try await admin.succeed("restore", "--from", golden + "/backup", "--keys", key)
            #expect(try await admin.succeed("get", "--keyspace", "cards", "alice") == "200\n")
            try await admin.succeed("key", "recovery", "show", "--check", key)
            let refusal = try await admin.failure(
                "key", "recovery", "create", "--out", folder + "/k")
            #expect(refusal.contains("--replace"))
            try await destroy(admin)
        }
    }

    private func failToExport(_ admin: TestCluster) async throws {
        // A folder in the place of the temporary file makes the write fail, even for root.
        try FileManager.default.createDirectory(
            atPath: folder + "/e.tmp", withIntermediateDirectories: true)
        #expect(try await admin.tenon("key", "export", "--out", folder + "/e").exitCode != 0)
        #expect(try await admin.comesToShow("not exported", "key", "status"))
    }

    private func destroy(_ admin: TestCluster) async throws {
        for name in ["near", "away"] {
            try await admin.succeed("backup", "run", "--to", "\(folder)/\(name)", "--once")
        }
        try FileManager.default.moveItem(atPath: folder + "/away", toPath: folder + "/moved")
        try await admin.succeed("keyspace", "create", "unseen")
        try await admin.succeed("keyspace", "drop", "unseen", "--yes")
        try await admin.succeed("keyspace", "destroy", "unseen", "--yes", "--out", folder + "/c1")
        let text = try await admin.succeed(
            "keyspace", "destroy", "cards", "--yes", "--out", folder + "/c2")
        #expect(text.contains("destroy cards-before --number") && text.contains("recovery/backup"))
        #expect(
            text.contains("/away, which the recovery key opens") && !text.contains("/near, which"))
        for (name, opens) in [("near", false), ("moved", true)] {
            let list = try await admin.succeed(
                "backup", "list", "--from", "\(folder)/\(name)", "--keys", key)
            #expect(list.contains("\ncards ") == opens && list.contains("\ncards-before "))
            let search = try await admin.tenon(
                "purge", "verify", folder + "/c2", "--data", "\(folder)/\(name)")
            #expect(search.exitCode == (opens ? 1 : 0))
        }
    }
}
