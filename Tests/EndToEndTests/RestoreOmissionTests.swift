import Foundation
import TenonTestTraits
import Testing

/// Backups and restores leave nothing out, and let no version go back, unless an option accepts it.
@Suite(.serialized, .clusterSlot, .hangLimit, .needs(.releaseProgram))
struct RestoreOmissionTests {
    private let backup = NSTemporaryDirectory() + "tenon-backup-\(UUID().uuidString)"

    /// Writes a value, and returns its version.
    private func put(_ arguments: String..., in cluster: TestCluster) async throws -> UInt64 {
        let output = try await cluster.tenon(arguments: ["put"] + arguments).output
        return try #require(output.firstMatch(of: /\d+/).flatMap { UInt64($0.0) })
    }

    private func setClocksAhead(in cluster: TestCluster) async throws {
        try await cluster.succeed("drill", "inject", "clock", "--node", "all", "--shift", "1h")
        try #require(try await cluster.comesToShow("stopped", "clock", "show"))
        try await cluster.succeed("clock", "accept")
    }

    @Test func `versions do not go back in a cluster whose time is behind the backup`() async throws
    {
        defer { try? FileManager.default.removeItem(atPath: backup) }
        let options = ["enable-fault-injection"]
        var last: UInt64 = 0
        try await TestCluster.with(nodes: 1, options: options) { old in
            try await setClocksAhead(in: old)
            last = try await put("a", "1", in: old)
            try await old.succeed("backup", "run", "--to", backup, "--once")
        }
        try await TestCluster.with(nodes: 1, options: options) { new in
            #expect(try await new.failure("restore", "--from", backup).contains("clock accept"))
            #expect(try await new.tenon("get", "a").exitCode == 1)
            try await new.succeed(
                "restore", "--from", backup, "--keyspace", "default", "--into", "copy",
                "--allow-older-versions")
            try await new.succeed("keyspace", "drop", "copy", "--yes")
            try await setClocksAhead(in: new)
            try await new.succeed("restore", "--from", backup)
            #expect(try await put("b", "1", in: new) > last)
        }
    }

    @Test func `expired values return or stay out, as the operator says`() async throws {
        defer { try? FileManager.default.removeItem(atPath: backup) }
        try await TestCluster.with(nodes: 1, options: ["enable-fault-injection"]) { cluster in
            _ = try await put("a", "100", "--expires-in", "30m", in: cluster)
            try await cluster.succeed("backup", "run", "--to", backup, "--once")
            // Only the cluster's time passes the end of the TTL, and not that of this machine.
            try await setClocksAhead(in: cluster)
            let restore = ["restore", "--from", backup, "--keyspace", "default", "--into"]
            let refused = try await cluster.tenon(arguments: restore + ["refused"])
            #expect(refused.exitCode == 2 && refused.errors.contains("--without-ttls"))
            #expect(try await !cluster.succeed("keyspace", "list").contains("refused"))
            for (name, option) in [("kept", "--without-ttls"), ("skipped", "--skip-expired")] {
                #expect(try await cluster.tenon(arguments: restore + [name, option]).exitCode == 0)
                let value = try await cluster.tenon("get", "--keyspace", name, "a").output
                #expect(value == (name == "kept" ? "100\n" : ""))
            }
        }
    }

    @Test func `each command fails for missing access rules, and names its option`() async throws {
        defer { try? FileManager.default.removeItem(atPath: backup) }
        func expectOption(_ command: String..., in cluster: TestCluster) async throws {
            let option = "--without-access-rules"
            let refused = try await cluster.tenon(arguments: command)
            #expect(refused.exitCode != 0 && refused.errors.contains(option), "\(refused)")
            #expect(try await cluster.tenon(arguments: command + [option]).exitCode == 0)
        }
        try await TestCluster.with(nodes: 1) { old in
            let agent = try await old.client("agent", roles: "all-data")
            try await expectOption("backup", "run", "--to", backup, "--once", in: agent)
        }
        try await TestCluster.with(nodes: 1) { new in
            try await expectOption("backup", "verify", "--from", backup, in: new)
            try await expectOption("restore", "--from", backup, in: new)
        }
    }

    @Test func `the status shows a damaged backup, and a drop names a silent agent`() async throws {
        defer { try? FileManager.default.removeItem(atPath: backup) }
        try await TestCluster.with(nodes: 1) { cluster in
            try await cluster.succeed("keyspace", "create", "old")
            try await cluster.succeed("put", "a", "1")
            try await cluster.succeed("backup", "run", "--to", backup, "--once")
            try FileManager.default.removeItem(atPath: backup + "/data")
            let once = try await cluster.tenon("backup", "run", "--to", backup, "--once")
            #expect(once.exitCode == 1 && once.output.contains("can be restored"), "\(once)")
            #expect(try await cluster.tenon("backup", "list", "--from", backup).exitCode == 1)
            try await cluster.succeed(
                "restore", "--from", backup, "--keyspace", "default", "--into", "copy")
            let agent = try RunningProcess(
                ["backup", "run", "--to", backup, "--every", "200ms"],
                environment: cluster.environment)
            #expect(try await cluster.comesToShow("backupDamaged", "status", "--json"))
            agent.kill()
            _ = await agent.finish()
            let drop = try await cluster.tenon("keyspace", "drop", "old", "--yes")
            #expect(drop.exitCode == 1 && drop.errors.contains("has not reported"), "\(drop)")
        }
    }
}
