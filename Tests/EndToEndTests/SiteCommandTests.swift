import Foundation
import TenonTestTraits
import Testing

@Suite("Sites with real nodes", .serialized, .clusterSlot, .hangLimit, .needs(.releaseProgram))
struct SiteCommandTests {
    private let topology = URL(filePath: #filePath)
        .deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()
        .appending(path: "deploy/topologies/1x3.json").path

    private func withCities(_ body: (TestCluster) async throws -> Void) async throws {
        try await TestCluster.with(topology: topology) { cluster in
            let isKnown = try await Eventually.holds {
                try await cluster.succeed("node", "list").ranges(of: "city=").count == 3
            }
            try #require(isKnown)
            try await cluster.awaitDirectory()
            try await body(cluster)
        }
    }

    @Test func `a plan needs no cluster`() async throws {
        let plan = try await Binary.run(["explain", "--topology", topology, "--json"])
        #expect(plan.exitCode == 0 && plan.output.contains(#""directorySurvives":"city""#))
    }

    @Test func `a keyspace stays in its city through a drain and a restore`() async throws {
        let backup = NSTemporaryDirectory() + "tenon-backup-\(UUID().uuidString)"
        defer { try? FileManager.default.removeItem(atPath: backup) }
        try await withCities { old in
            try await old.succeed(
                "keyspace", "alter", "default", "--replicas", "1", "--only-in", "beijing")
            try await old.awaitDirectory()
            // An earlier drain would keep the copies in the other cities.
            let hasMoved = try await Eventually.holds {
                try await !old.tenon("explain", "default").output.contains("must stay in")
            }
            try #require(hasMoved)
            let dry = try await old.tenon("site", "drain", "beijing", "--voters", "--dry-run")
            #expect(dry.exitCode == 1 && dry.output.contains("because of --only-in"), "\(dry)")
            #expect(try await !old.succeed("node", "list").contains("draining"))
            let drained = try await old.succeed("site", "drain", "shanghai", "--voters", "--json")
            #expect(drained.contains(#""done":true"#))
            let late = try await old.tenon(
                "keyspace", "create", "late", "--replicas", "1", "--only-in", "shanghai")
            #expect(late.exitCode == 0 && late.errors.contains("late need the drained"), "\(late)")
            try await old.succeed("site", "undrain", "shanghai")
            try await old.succeed("put", "a", "1")
            try await old.succeed("backup", "run", "--to", backup, "--once")
        }
        try await withCities { new in
            #expect(
                try await new.failure("restore", "--from", backup, "--without-policies").contains(
                    "--only-in"))
            try await new.succeed("restore", "--from", backup)
            try await new.awaitDirectory()
            let explained = try await new.succeed("explain", "default")
            #expect(explained.contains("--only-in beijing") && !explained.contains("shanghai"))
            #expect(try await new.succeed("get", "a") == "1\n")
        }
    }
}
