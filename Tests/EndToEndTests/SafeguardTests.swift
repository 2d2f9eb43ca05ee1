import Foundation
import TenonClient
import TenonTestTraits
import Testing

/// Holds, approvals and signatures on real nodes (Rules H1 to H3).
@Suite(.serialized, .clusterSlot, .hangLimit, .needs(.releaseProgram))
struct SafeguardTests {
    @Test func `a running client begins to sign, and its writes have proofs after a crash`()
        async throws
    {
        try await TestCluster.with(tablets: 3) { cluster in
            try await withTenonClient(
                endpoints: [cluster.endpoint(of: "n1")], certificates: cluster.certificates,
                configuration: Patience.client
            ) { client in
                let keyspace = client.keyspace("default")
                try await keyspace.put("old", "pay 100")
                try await cluster.succeed("keyspace", "signatures", "default", "on")
                try await keyspace.put("a", "pay 100")
                _ = try await cluster.killLeader()
                try await keyspace.transaction(then: [.put("0", "pay 100"), .put("z", "pay 100")])
            }
            #expect(try await cluster.tenon("proof", "default", "old").exitCode == 1)
            func verify(_ proof: String) async throws -> Int32 {
                let authorities = cluster.certificates + "/ca.pem"
                return try await Binary.run(
                    ["proof", "verify", "/dev/stdin", "--authorities", authorities], input: proof
                ).exitCode
            }
            for key in ["a", "0", "z"] {
                let proof = try await cluster.succeed("proof", "default", key)
                #expect(try await verify(proof) == 0)
                #expect(try await verify(proof.replacing("pay 100", with: "pay 900")) == 1)
            }
        }
    }

    @Test func `a recovery needs two approvals, which the survivor checks again`() async throws {
        try await TestCluster.with { cluster in
            let bob = try await cluster.client("bob", roles: "auditor")
            try await cluster.succeed("approval", "on", "admin", "bob")
            let (folder, data) = (cluster.folder, cluster.data(of: "n2"))
            try #require(
                await Eventually.holds {
                    FileManager.default.contents(atPath: data + "/directory")?.range(
                        of: Data("bob".utf8)) != nil
                })
            try await cluster.awaitLevelReplicas()
            for node in ["n1", "n2", "n3"] { try await cluster.cluster("kill", node) }
            // The copy of the directory names the persons, too.
            try FileManager.default.removeItem(atPath: data + "/rules")
            let plan = try await cluster.succeed(
                "recover", "--dir", folder, "--lost", "n1,n3", "--json")
            try ("\u{FEFF}\r\n" + plan).write(
                toFile: folder + "/plan", atomically: true, encoding: .utf8)
            let confirmation = try #require(plan.firstMatch(of: /recover \w+ losing n1,n3/)).0
            var apply: [String] = [
                "recover", "apply", folder + "/plan", "--data", data, "--node-certs",
                folder + "/certs/n2",
                "--confirm", String(confirmation),
            ]
            for person in [cluster.certificates, bob.certificates] {
                #expect(try await Binary.run(apply).errors.contains("the two-person rule is on"))
                try await cluster.succeed("recover", "approve", folder + "/plan", "--certs", person)
                    .write(toFile: person + ".approval", atomically: true, encoding: .utf8)
                apply += ["--approval", person + ".approval"]
            }
            #expect(try await Binary.run(apply + ["--dry-run"]).exitCode == 0)
            #expect(try await Binary.run(apply).output.contains("tablets continue"))
            _ = await Binary.shell("sed -i s/losing/LOSING/ \(data)/recovery-consent")
            let refused = try cluster.serve("n2", data: data)
            #expect(await refused.comesToSay("the recovery is not approved"))
            refused.kill()
            _ = await refused.finish()
            #expect(try await Binary.run(apply).exitCode == 0)
            try await cluster.restart("n2")
            #expect(try await cluster.comesToShow("approved by admin, bob", "audit", "list"))
        }
    }

    @Test func `a restore brings back a hold with its overdue values`() async throws {
        let backup = NSTemporaryDirectory() + "tenon-backup-\(UUID().uuidString)"
        defer { try? FileManager.default.removeItem(atPath: backup) }
        try await TestCluster.with(nodes: 1) { old in
            try await old.succeed("put", "lasting", "1")
            try await old.succeed("keyspace", "hold", "default", "case")
            try await old.succeed("keyspace", "lifetime", "default", "1ms")
            try await old.succeed("put", "overdue", "1")
            try await old.succeed("backup", "run", "--to", backup, "--once")
        }
        try await TestCluster.with(nodes: 1) { new in
            try await new.succeed("restore", "--from", backup)
            #expect(try await new.failure("delete", "overdue").contains("legal hold"))
            try await new.succeed("get", "overdue")
            try await new.succeed("keyspace", "release", "default", "case")
            try await new.succeed("put", "new", "1")
            #expect(
                try await Eventually.holds {
                    try await new.succeed("scan", "--keys-only") == "lasting\n"
                })
        }
    }
}
