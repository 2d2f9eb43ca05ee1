import Foundation
import TenonClient
import TenonDispatch
import TenonTestTraits
import TenonWire
import Testing

@Suite(
    "Backup and restore with real nodes", .serialized, .clusterSlot, .hangLimit,
    .needs(.releaseProgram))
struct RestoreTests {
    private let backup = NSTemporaryDirectory() + "tenon-backup-\(UUID().uuidString)"

    private func withKeyspace(_ cluster: TestCluster, _ body: (Keyspace) async throws -> Void)
        async throws
    {
        try await withTenonClient(
            endpoints: cluster.endpoints.components(separatedBy: ","),
            certificates: cluster.certificates, configuration: Patience.client
        ) { try await body($0.keyspace("default")) }
    }

    @Test func `the drill restores the second before a bad delete`() async throws {
        let history = backup + ".ndjson"
        defer { try? FileManager.default.removeItem(atPath: history) }
        let result = try await Binary.run([
            "drill", "run", "restore", "--size", "8MiB", "--serve-option", "allow-volatile",
            "--history", history,
        ])
        #expect(result.output.contains("PASSED"), "\(result)")
        #expect(try String(contentsOfFile: history, encoding: .utf8).contains(#""op":"put""#))
    }

    @Test func `a new cluster gets tablets, lifetimes and rules, and runs no write twice`()
        async throws
    {
        defer { try? FileManager.default.removeItem(atPath: backup) }
        var repeated: CallContext?
        try await TestCluster.with(nodes: 1, tablets: 3) { old in
            try await old.succeed("access", "role", "create", "copy", "--allow", "* export")
            try await old.succeed("keyspace", "create", "second", "--retention", "2m")
            try await old.succeed("put", "--keyspace", "second", "a", "1")
            try await withKeyspace(old) { keyspace in
                let now = try await keyspace.put("plain", "1")
                let session = Session(
                    client: ClientID(high: 1, low: 1), sequence: SequenceNumber(1), firstIssue: now,
                    lowWaterMark: SequenceNumber(1))
                let context = CallContext(session: session, trace: .none, readBytesMax: 1)
                try await keyspace.with(context).transaction(then: [.add(1, to: "counter")])
                repeated = context
            }
            try await old.succeed("put", "lasting", "1", "--expires-in", "1h")
            try await old.succeed("put", "short", "1", "--expires-in", "20s")
            let agent = try await old.client("agent", roles: "copy", "auditor")
            try await agent.succeed("backup", "run", "--to", backup, "--once")
            let refusal = try await old.failure("restore", "--from", backup)
            #expect(refusal.contains("the backup is of this cluster"))
        }
        try await TestCluster.with(nodes: 1) { new in
            try await new.succeed("restore", "--from", backup, "--skip-expired")
            #expect(try await new.succeed("get", "--keyspace", "second", "a") == "1\n")
            #expect(try await new.succeed("tablet", "list").ranges(of: "default").count == 3)
            #expect(try await new.succeed("access", "list").contains("agent"))
            let context = try #require(repeated)
            try await withKeyspace(new) { keyspace in
                let error = await #expect(throws: TenonError.self) {
                    try await keyspace.with(context).transaction(then: [.add(1, to: "counter")])
                }
                #expect(error?.kind == .sessionExpired)
            }
            #expect(try await new.failure("restore", "--from", backup).contains("is in use"))
            #expect(
                try await Eventually.holds { try await new.tenon("get", "short").exitCode == 1 })
            try await new.succeed("get", "lasting")
            try await new.succeed("delete", "plain")
            try await new.succeed("restore", "--from", backup, "--resume", "--skip-expired")
            #expect(try await new.succeed("get", "plain") == "1\n")
            try await new.succeed("put", "plain", "2")
            let refusal = try await new.failure("restore", "--from", backup, "--resume")
            #expect(refusal.contains("data that the backup lacks"))
        }
    }

    @Test func `an interrupted restore refuses clients until it is resumed or given up`()
        async throws
    {
        defer { try? FileManager.default.removeItem(atPath: backup) }
        try await TestCluster.with(nodes: 1) { cluster in
            try await cluster.succeed("keyspace", "alter", "default", "--split-by-load", "on")
            try await cluster.succeed("put", "a", "1")
            try await cluster.succeed("backup", "run", "--to", backup, "--once")
            let rounds = try await cluster.succeed("backup", "list", "--from", backup)
            #expect(rounds.contains(": 1 round, "))
            // The restore of this principal fails at its first write.
            let limited = try await cluster.client("limited", roles: "operator")
            let restore = ["restore", "--from", backup, "--keyspace", "default", "--into"]
            for name in ["resumed", "ended"] {
                let result = try await limited.tenon(arguments: restore + [name])
                #expect(result.errors.contains("the restore is incomplete"), "\(result)")
                for advice in ["grant PRINCIPAL all-data", "keyspace drop \(name) --yes"] {
                    #expect(result.errors.contains(advice), "\(result)")
                }
            }
            let list = try await cluster.succeed("keyspace", "list")
            #expect(list.ranges(of: "being restored").count == 2)
            let verify = try await cluster.tenon("verify")
            #expect(verify.exitCode == 0 && verify.errors.contains("skipped ended"), "\(verify)")
            let put = try await cluster.tenon(
                "put", "--keyspace", "ended", "b", "1", "--timeout", "1s")
            #expect(put.exitCode != 0)
            try await cluster.succeed("keyspace", "alter", "ended", "--end-restore")
            try await cluster.succeed("put", "--keyspace", "ended", "b", "1")
            try await cluster.succeed("access", "grant", "limited", "all-data")
            #expect(
                try await limited.tenon(arguments: restore + ["resumed", "--resume"]).exitCode == 0)
            #expect(try await cluster.succeed("get", "--keyspace", "resumed", "a") == "1\n")
            let settings = try await cluster.succeed("keyspace", "describe", "resumed")
            #expect(settings.contains("split by load: on"))
        }
    }

    @Test func `a dry run meets each refusal, and revocations return`() async throws {
        defer { try? FileManager.default.removeItem(atPath: backup) }
        try await TestCluster.with(nodes: 1, options: ["locality=city=rome,dc=a"]) { old in
            try await old.succeed("keyspace", "create", "near", "--local-reads-within", "5s")
            for _ in 0..<2 { try await old.succeed("node", "invite", "n2") }
            _ = try await old.client("laptop", roles: "all-data")
            try await old.succeed("cert", "revoke", "laptop")
            try await old.succeed("backup", "run", "--to", backup, "--once")
        }
        try await TestCluster.with(nodes: 1) { new in
            let policy = try await new.failure("restore", "--from", backup, "--dry-run")
            #expect(policy.contains("--without-policies"))
            let restore = ["restore", "--from", backup, "--without-policies"]
            let helper = try await new.client("helper", roles: "operator", "auditor", "all-data")
            let right = try await helper.tenon(arguments: restore + ["--dry-run"])
            #expect(right.exitCode == 2 && right.errors.contains("lacks the role security"))
            #expect(try await !new.succeed("access", "list").contains("laptop"))
            #expect(try await new.tenon(arguments: restore).exitCode == 0)
            let rules = try await new.succeed("access", "list", "--json")
            #expect(rules.contains("client/laptop") && rules.contains("node/2"))
        }
    }

    @Test func `a wrong second or a damaged file stops a restore before its first write`()
        async throws
    {
        defer { try? FileManager.default.removeItem(atPath: backup) }
        try await TestCluster.with(nodes: 1) { cluster in
            for value in ["1", "2"] {
                try await cluster.succeed("put", "a", value)
                try await cluster.succeed("backup", "run", "--to", backup, "--once")
            }
            let restore = ["restore", "--from", backup, "--keyspace", "default", "--into", "copy"]
            let early = try await cluster.tenon(
                arguments: restore + ["--at", "2020-01-01T00:00:00Z"])
            #expect(early.exitCode == 2 && early.errors.contains("the nearest time"))
            let files = try FileManager.default.contentsOfDirectory(atPath: backup + "/data")
            try Data("x".utf8).write(to: URL(filePath: "\(backup)/data/\(files.max() ?? "")"))
            #expect(try await cluster.tenon("backup", "verify", "--from", backup).exitCode == 1)
            let damaged = try await cluster.tenon(arguments: restore)
            #expect(try await !cluster.succeed("keyspace", "list").contains("copy"))
            let offer = try #require(damaged.errors.firstMatch(of: /--at (\d+)/)).1
            #expect(
                try await cluster.tenon(arguments: restore + ["--at", "\(offer)"]).exitCode == 0)
            #expect(try await cluster.succeed("get", "--keyspace", "copy", "a") == "1\n")
        }
    }

    @Test func `the agent outlasts a target that is away, and leaves no gap`() async throws {
        defer { try? FileManager.default.removeItem(atPath: backup) }
        try await TestCluster.with(nodes: 1, options: ["retention=1s"]) { cluster in
            let agent = try RunningProcess(
                ["backup", "run", "--to", backup, "--every", "200ms"],
                environment: cluster.environment)
            defer { agent.kill() }
            try #require(try await cluster.comesToShow("(all)", "backup", "list", "--from", backup))
            let second = try await cluster.failure("backup", "run", "--to", backup + "-2")
            #expect(second.contains("give another --name"))
            defer { try? FileManager.default.removeItem(atPath: backup + "-2") }
            try await cluster.succeed("backup", "run", "--to", backup + "-2", "--once")
            try FileManager.default.moveItem(atPath: backup, toPath: backup + "-away")
            var version = Version.zero
            try await withKeyspace(cluster) { keyspace in
                version = try await keyspace.put("a", "wanted")
                // Without the backup's hold, the history floor would pass the wanted value.
                let isOld = try await Eventually.holds {
                    try await keyspace.put("a", "later").earlier(by: .seconds(4)) >= version
                }
                #expect(isOld)
            }
            try FileManager.default.moveItem(atPath: backup + "-away", toPath: backup)
            let restore = [
                "restore", "--from", backup, "--at", "\(version)", "--keyspace", "default",
            ]
            let isRestored = try await Eventually.holds {
                try await cluster.tenon(arguments: restore + ["--into", "copy"]).exitCode == 0
            }
            #expect(isRestored)
            #expect(try await cluster.succeed("get", "--keyspace", "copy", "a") == "wanted\n")
            try await cluster.succeed("backup", "end", "main")
            let ended = await agent.finish()
            #expect(ended.exitCode == 2 && ended.errors.contains("the round has failed"))
        }
    }
}
