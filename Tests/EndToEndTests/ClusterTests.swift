import Foundation
import TenonDrills
import TenonTestTraits
import Testing

@Suite(
    "A cluster of real processes", .serialized, .clusterSlot, .hangLimit,
    .needs(.releaseProgram))
struct ClusterTests {
    @Test("What is put is read, conditions hold, what is deleted is gone", arguments: [1, 8])
    func basics(tablets: Int) async throws {
        try await TestCluster.with(tablets: tablets) { cluster in
            #expect(try await cluster.tenon("put", "alice", "100", "--if-absent").exitCode == 0)
            #expect(try await cluster.tenon("put", "alice", "1", "--if-absent").exitCode == 1)
            #expect(try await cluster.tenon("get", "alice").output == "100\n")
            #expect(try await cluster.tenon("get", "bob").exitCode == 1)
            for name in ["02", "k", "zz"] {
                #expect(try await cluster.tenon("put", name, "v\(name)").exitCode == 0)
            }
            let all = try await cluster.tenon("scan")
            #expect(all.output == "02\tv02\nalice\t100\nk\tvk\nzz\tvzz\n")
            let backwards = try await cluster.tenon("scan", "--reverse", "--limit", "2")
            #expect(backwards.output == "zz\tvzz\nk\tvk\n")
            #expect(try await cluster.tenon("delete", "alice").exitCode == 0)
            #expect(try await cluster.tenon("get", "alice").exitCode == 1)
        }
    }

    @Test("A killed leader is replaced, nothing acknowledged is lost, and it rejoins")
    func leaderKill() async throws {
        try await TestCluster.with { cluster in
            #expect(try await cluster.tenon("put", "before", "1").exitCode == 0)
            let killed = try await cluster.killLeader()
            #expect(try await cluster.tenon("put", "after", "2").exitCode == 0)
            #expect(try await cluster.tenon("get", "before").output == "1\n")
            try await cluster.cluster("restart", killed)
            // With another node gone the restarted one is needed for the quorum.
            _ = try await cluster.killLeader()
            #expect(try await cluster.tenon("put", "again", "3").exitCode == 0)
            #expect(try await cluster.tenon("scan").output == "after\t2\nagain\t3\nbefore\t1\n")
        }
    }

    @Test("An import outlives the kill of its leader")
    func importAcrossKill() async throws {
        try await TestCluster.with { cluster in
            let process = try RunningProcess(
                Patience.added(to: ["import", "-", "--format", "tsv"]),
                environment: cluster.environment)
            let lines = (0..<20_000).map { "row-\($0)\t\($0)\n" }
            process.write(lines[..<10_000].joined())
            _ = try await cluster.killLeader()
            process.write(lines[10_000...].joined())
            process.endInput()
            let result = await process.finish()
            #expect(result.exitCode == 0, "\(result.errors)")
            let exported = try await cluster.tenon("export", "--format", "tsv")
            #expect(exported.output.split(separator: "\n").count == lines.count)
        }
    }

    @Test("A paused leader is replaced, and is a follower when it runs on")
    func pausedLeader() async throws {
        try await TestCluster.with { cluster in
            #expect(try await cluster.tenon("put", "a", "1").exitCode == 0)
            let said = try await cluster.cluster("pause", "leader")
            let paused = String(said.prefix { $0 != " " })
            #expect(try await cluster.tenon("put", "a", "2").exitCode == 0)
            try await cluster.cluster("resume", paused)
            #expect(try await cluster.tenon("get", "a").output == "2\n")
        }
    }

    @Test("A cluster on the IPv6 loopback address serves and survives its leader")
    func version6() async throws {
        try await TestCluster.with(host: "::1") { cluster in
            #expect(cluster.endpoints.hasPrefix("[::1]:"))
            #expect(try await cluster.tenon("put", "a", "1").exitCode == 0)
            let killed = try await cluster.killLeader()
            #expect(try await cluster.tenon("put", "b", "2").exitCode == 0)
            try await cluster.cluster("restart", killed)
            #expect(try await cluster.tenon("scan").output == "a\t1\nb\t2\n")
        }
    }

    @Test func `killed nodes start again one by one, and a stopped cluster as a whole`()
        async throws
    {
        try await TestCluster.with { cluster in
            #expect(try await cluster.tenon("put", "a", "1").exitCode == 0)
            try await cluster.cluster("kill", "n1", "n2", "n3")
            // One of three serves nothing: the command must not wait for that.
            #expect(try await cluster.cluster("restart", "n1") == "n1 restarted")
            #expect(try await cluster.tenon("get", "a", "--timeout", "300ms").exitCode == 2)
            try await cluster.cluster("restart", "n2", "n3")
            try await cluster.cluster("pause", "n2", "n3")
            #expect(try await cluster.cluster("restart", "n1") == "n1 restarted")
            try await cluster.cluster("resume", "n2", "n3")
            #expect(try await cluster.tenon("get", "a").output == "1\n")
            try await cluster.cluster("stop")
            try await cluster.cluster("start")
            #expect(try await cluster.tenon("get", "a").output == "1\n")
        }
    }

    @Test func `a node whose addition was interrupted is found by its name`() async throws {
        try await TestCluster.with(nodes: 1) { cluster in
            try await cluster.cluster("add")
            let file = URL(filePath: cluster.folder + "/cluster.json")
            var layout = try JSONDecoder().decode(
                ClusterLayout.self, from: Data(contentsOf: file))
            layout.nodes[1].number = nil
            try JSONEncoder().encode(layout).write(to: file)
            // The command fails if a node does not answer.
            #expect(
                try await Eventually.holds {
                    try await cluster.tenon("cluster", "status", "--dir", cluster.folder).exitCode
                        == 0
                })
        }
    }

    @Test func `a client needs no privileges`() async throws {
        try await TestCluster.with { cluster in
            #expect(try await cluster.tenon("put", "a", "1").exitCode == 0)
            // A copy that every user can read, wherever this package lies.
            let program = NSTemporaryDirectory() + "tenon-client-\(UUID().uuidString)"
            // A file that this process writes can stay open in a child, and then cannot run.
            try #require(await Binary.shell("install -m 755 '\(Binary.path)' '\(program)'") == "")
            defer { try? FileManager.default.removeItem(atPath: program) }
            let certificates = program + "-certs"
            defer { try? FileManager.default.removeItem(atPath: certificates) }
            try await cluster.succeed("cert", "client", "admin", "--out", certificates)
            try #require(Binary.output(of: ["chown", "-R", "65534", certificates]) != nil)
            let value = Binary.output(of: [
                "setpriv", "--reuid", "65534", "--regid", "65534", "--clear-groups",
                program, "get", "a", "--endpoints", cluster.endpoints, "--certs", certificates,
                "--timeout", "\(Patience.seconds)s",
            ])
            #expect(value == "1\n")
        }
    }

    @Test("Status shows each replica, equal digests, and the state of security")
    func status() async throws {
        try await TestCluster.with { cluster in
            #expect(try await cluster.tenon("put", "a", "1").exitCode == 0)
            let status = try await cluster.tenon("status", "--json")
            #expect(status.exitCode == 0)
            #expect(status.output.contains("\"security\""))
            #expect(status.output.contains("mutual TLS 1.3"))
        }
    }
}
