import Foundation
import TenonClient
import TenonTestTraits
import Testing

/// `tenon standby` with real nodes (Rules B8 to B11).
@Suite(.serialized, .clusterSlot, .hangLimit, .needs(.releaseProgram))
struct StandbyCommandTests {
    /// Two clusters of one node, with the services of `tenon cluster start --standby`.
    private struct Pair {
        let first: TestCluster
        let second: TestCluster

        static func with(_ body: (Pair) async throws -> Void) async throws {
            try await TestCluster.with(nodes: 1, tablets: 2) { first in
                try await first.cluster("stop")
                let text = try await first.cluster(
                    "start", "--standby", "--base-port", "0", "--json")
                let address = try #require(text.firstMatch(of: /standbyEndpoints":\["([^"]+)/)).1
                let second = TestCluster(
                    folder: first.folder + "/standby", endpoints: String(address),
                    certificates: first.certificates)
                try await body(Pair(first: first, second: second))
            }
        }

        func standbyShows(_ text: String, _ key: String, in keyspace: String = "default")
            async throws -> Bool
        {
            try await second.comesToShow(text, "get", "--keyspace", keyspace, key, "--stale")
        }
    }

    private func kill(_ service: String, of cluster: TestCluster) throws {
        let text = try String(contentsOfFile: "\(cluster.folder)/\(service).pid", encoding: .utf8)
        Glibc.kill(try #require(text.split(separator: " ").first.flatMap { Int32($0) }), SIGKILL)
    }

    @Test(arguments: ["switch-over", "promotion"])
    func `the drill passes`(name: String) async throws {
        let result = try await Binary.run([
            "drill", "run", name, "--serve-option", "allow-volatile",
        ])
        #expect(result.output.contains("PASSED"), "\(result)")
    }

    @Test func `keyspaces, rights and safeguards follow, and guard the promotion`() async throws {
        try await Pair.with { pair in
            let (first, second) = (pair.first, pair.second)
            for value in ["old", "new"] {
                if value == "new" { try await first.succeed("keyspace", "drop", "shop", "--yes") }
                try await first.succeed("keyspace", "create", "shop")
                try await first.succeed("put", "--keyspace", "shop", value, "1")
                #expect(try await pair.standbyShows("1", value, in: "shop"))
            }
            let rows = try await second.succeed("scan", "--keyspace", "shop", "--stale")
            #expect(!rows.contains("old"))
            #expect(try await second.failure("put", "a", "1").contains(first.endpoints))
            #expect(try await second.failure("get", "a").contains("--stale"))

            try await first.succeed("access", "role", "create", "clerk", "--allow", "shop read")
            let clerk = try await first.client("clerk", roles: "clerk")
            let bob = try await first.client("bob", roles: "operator")
            try await first.succeed("keyspace", "hold", "shop", "case")
            try await first.succeed("approval", "on", "admin", "bob")
            #expect(try await second.comesToShow("bob", "approval", "list"))
            let switchOver = ["standby", "switch-over", "--to", second.endpoints]
            #expect(try await first.tenon(arguments: switchOver).errors.contains("two-person"))
            try await bob.succeed("approval", "give", "promote", "--endpoints", second.endpoints)
            let done = try await first.tenon(arguments: switchOver)
            try #require(done.output.contains("no write is lost"), "\(done)")

            for repeated in [switchOver, switchOver + ["--dry-run"]] {
                let result = try await first.tenon(arguments: repeated)
                #expect(result.output.contains("was the primary already"), "\(result)")
            }

            let both = ["--endpoints", first.endpoints + "," + second.endpoints]
            #expect(
                try await clerk.tenon(arguments: ["get", "--keyspace", "shop", "new"] + both)
                    .exitCode == 0)
            #expect(
                try await clerk.tenon(arguments: ["get", "a"] + both).errors.contains("no rights"))
            #expect(
                try await second.failure("delete", "--keyspace", "shop", "new").contains("hold"))
        }
    }

    @Test func `a gap keeps the last good state, until a resync`() async throws {
        try await Pair.with { pair in
            let (first, second) = (pair.first, pair.second)
            let wrong = try await second.failure(
                "standby", "run", "--from", second.folder + "/backup", "--certs",
                second.folder + "/certs/standby")
            #expect(wrong.contains("the partner's backup"))
            for key in ["kept", "gone"] { try await first.succeed("put", key, "1") }
            #expect(try await pair.standbyShows("1", "gone"))

            try kill("follower", of: second)
            try await first.succeed("delete", "gone")
            try await first.succeed("put", "kept", "2", "--ttl", "1h")
            try kill("agent", of: first)
            try FileManager.default.removeItem(atPath: first.folder + "/backup")
            try await first.cluster("kill", "n1")
            try await first.cluster("start")
            #expect(try await second.comesToShow("tenon standby resync", "standby", "status"))
            #expect(try await pair.standbyShows("1", "kept"))
            try await second.succeed("standby", "resync")
            #expect(try await second.succeed("scan", "--stale") == "kept\t2\n")
            #expect(
                try await first.succeed("standby", "compare").contains("all 1 values were equal"))
        }
    }

    @Test func `a snapshot and a watch of an abandoned primary end at the change`() async throws {
        try await Pair.with { pair in
            let (first, second) = (pair.first, pair.second)
            try await first.succeed("put", "a", "kept")
            #expect(try await pair.standbyShows("kept", "a"))
            for service in ["agent", "follower"] { try kill(service, of: first) }
            try await first.cluster("pause", "n1")
            try await second.succeed("standby", "promote", "--to", second.endpoints, "--yes")
            try await first.cluster("resume", "n1")
            try await second.cluster("pause", "n1")
            try await withTenonClient(
                endpoints: [first.endpoints, second.endpoints], certificates: first.certificates,
                configuration: Patience.client
            ) { client in
                let keys = client.keyspace("default")
                try await keys.put("a", "lost")
                let watch = try await keys.watch(prefix: "a")
                try await keys.snapshot { snapshot in
                    #expect(try await snapshot.get("a")?.bytes == "lost")
                    try await second.cluster("resume", "n1")
                    let end = await #expect(throws: TenonError.self) { for try await _ in watch {} }
                    #expect(end?.kind == .historyGone)
                    let read = await #expect(throws: TenonError.self) {
                        try await snapshot.get("a")
                    }
                    #expect(read?.kind == .historyGone)
                }
                #expect(try await keys.get("a")?.bytes == "kept")
            }
        }
    }

    @Test func `a fail-back saves the lost writes`() async throws {
        try await Pair.with { pair in
            let (first, second) = (pair.first, pair.second)
            for key in ["changed", "deleted"] { try await first.succeed("put", key, "1") }
            #expect(try await pair.standbyShows("1", "deleted"))
            try kill("agent", of: first)
            try await first.succeed("put", "changed", "2")
            try await first.succeed("delete", "deleted")
            try await first.succeed("standby", "promote", "--to", second.endpoints, "--yes")
            #expect(try await first.failure("put", "late", "1").contains("no longer the primary"))

            let file = first.folder + "/lost.ndjson"
            try await first.succeed(
                "standby", "fail-back", "--from", second.folder + "/backup", "--save", file)
            let saved = try String(contentsOfFile: file, encoding: .utf8)
            #expect(saved.contains(#""key":"changed","value":"2""#), "\(saved)")
            #expect(saved.contains(#""key":"deleted","deleted":true,"kept":"1""#), "\(saved)")
            #expect(try await first.succeed("scan", "--stale") == "changed\t1\ndeleted\t1\n")

            let promoted = try await second.succeed(
                "standby", "promote", "--to", second.endpoints, "--yes")
            #expect(promoted.contains("was the primary already"))

            let undo = try await second.failure(
                "undo", "--prefix", "c", "--since", "2020-01-01T00:00:00Z", "--dry-run")
            #expect(undo.contains("another cluster was the primary"))
            try await first.succeed("standby", "remove", "--yes")
            let again = try await first.failure("standby", "create", "--to", second.endpoints)
            #expect(again.contains("the cluster in --to is the primary"))
        }
    }
}
