import Foundation
import TenonClient
import Testing

/// Holds, approvals and signatures on real nodes (Rules H1 to H3).
@Suite(.serialized, .clusterSlot, .hangLimit, .enabled(if: Binary.isThere))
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
