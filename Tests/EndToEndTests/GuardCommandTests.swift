import Foundation
import TenonTestTraits
import Testing

/// The commands for held values, covers and the way out, on a real node (Rules H1, H4 and H5).
@Suite(.serialized, .clusterSlot, .hangLimit, .needs(.releaseProgram))
struct GuardCommandTests {
    @Test func `old rounds stay under a hold, and until two persons agree`() async throws {
        try await TestCluster.with(nodes: 1) { cluster in
            let backup = cluster.folder + "/backup"
            let run = Patience.added(
                to: ["backup", "run", "--to", backup, "--once", "--full-every", "1ms"])
            let prune = ["backup", "prune", "--from", backup, "--keep", "1ms"]
            let named = [
                "--endpoints", cluster.endpoint(of: "n1"), "--certs", cluster.certificates,
            ]
            let blindPrune = prune + ["--without-cluster"]
            func expectRefusals(_ reason: String) async throws {
                // Without the cluster, the command knows only the safeguards of the last round.
                for command in [prune + named, run + named + ["--keep", "1ms"], blindPrune] {
                    #expect(try await Binary.run(command).errors.contains(reason), "\(command)")
                }
            }
            for _ in 1...3 { #expect(try await Binary.run(run + named).exitCode == 0) }
            try await cluster.succeed("keyspace", "hold", "default", "case")
            // No round has this hold yet.
            #expect(try await Binary.run(prune).errors.contains("--without-cluster"))
            let blind = try await Binary.run(blindPrune + ["--dry-run"])
            #expect(blind.output == "would remove 1 of 3 rounds\n")
            try await expectRefusals("legal hold")
            try await cluster.succeed("keyspace", "release", "default", "case")
            let bob = try await cluster.client("bob", roles: "auditor")
            try await cluster.succeed("approval", "on", "admin", "bob")
            try await cluster.succeed("approval", "cover", "prune")
            for keep in ["1d", "1ms"] {
                try await cluster.succeed("approval", "give", "prune", keep)
            }
            try await cluster.succeed(
                "approval", "give", "prune", "24h", "--certs", bob.certificates)
            try await expectRefusals("approval give prune 1ms")
            try await cluster.succeed(
                "approval", "give", "prune", "1ms", "--certs", bob.certificates)
            #expect(try await Binary.run(prune + named).output == "removed 3 of 5 rounds\n")

            for person in [cluster.certificates, bob.certificates] {
                try await cluster.succeed("approval", "give", "backup", "admin", "--certs", person)
            }
            try await cluster.succeed("approval", "cover", "export", "default")
            #expect(try await Binary.run(run + named).exitCode == 0)
            let restore = ["restore", "--from", backup, "--keyspace", "default", "--into", "copy"]
            #expect(
                try await cluster.tenon(arguments: restore).errors.contains("--without-approvals"))
            let copy = try await cluster.tenon(
                arguments: restore + ["--without-approvals", "--dry-run"])
            #expect((copy.output + copy.errors).contains("approval cover export copy"))
            #expect(
                try await cluster.tenon("approval", "off", "--dry-run").errors.contains(
                    "cover prune"))

            #expect(try await cluster.tenon("cert", "revoke", "bob").errors.contains("only 1 of 2"))
            let authority = cluster.folder + "/certs"
            #expect(
                try await cluster.failure("cert", "client", "tenon-break-glass", "--ca", authority)
                    .contains("overrides"))
            try await cluster.succeed(
                "approval", "break-glass", "--ca", authority, "--reason", "gone")
            #expect(try await cluster.succeed("approval", "list").contains("is off"))
        }
    }

    @Test func `a hold takes overdue values, but not the keyspace of a gateway`() async throws {
        try await TestCluster.with(nodes: 1) { cluster in
            let file = cluster.folder + "/old.ndjson"
            try #"{"key":"a","value":"overdue","expiresAt":"2020-01-01T00:00:00Z"}"#
                .write(toFile: file, atomically: true, encoding: .utf8)
            try await cluster.succeed("keyspace", "hold", "default", "case")
            try await cluster.succeed("import", file)
            try await cluster.succeed("put", "a", "new")
            let history = try await cluster.succeed("history", "a", "--limit", "5")
            #expect(history.contains(/\tput\toverdue\n.*\tput\tnew\n/))

            let officer = try await cluster.client("officer", roles: "security").certificates
            try await cluster.succeed("keyspace", "create", "k", "--split-above", "never")
            try await cluster.succeed("keyspace", "lifetime", "k", "1d", "--certs", officer)
            try await cluster.succeed("put", "--keyspace", "k", "--base64", "/08=", "AQA=")
            for verb in ["hold", "lifetime"] {
                #expect(
                    try await cluster.failure("keyspace", verb, "k", "2d", "--certs", officer)
                        .contains("belongs to a gateway"))
            }
            // The directory hides the other keyspace from the officer.
            #expect(try await cluster.failure("get", "a", "--certs", officer).contains("no rights"))
            #expect(try await cluster.comesToShow("keyspace use", "audit", "list"))
        }
    }
}
