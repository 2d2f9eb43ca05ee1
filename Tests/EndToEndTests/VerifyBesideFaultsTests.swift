import Foundation
import TenonTestTraits
import Testing

/// `tenon verify` beside a node that is cut off, and returns.
@Suite(.serialized, .clusterSlot, .hangLimit, .needs(.releaseProgram))
struct VerifyBesideFaultsTests {
    @Test func `verify asks a node again that did not answer for a moment`() async throws {
        try await TestCluster.with(options: ["enable-fault-injection"]) { cluster in
            #expect(try await cluster.tenon("put", "a", "1").exitCode == 0)
            let order = try await cluster.tenon(
                "drill", "inject", "clients", "--node", "n2", "--for", "1s", "--cut")
            #expect(order.exitCode == 0, "\(order.errors)")
            let verified = try await cluster.tenon("verify")
            #expect(verified.exitCode == 0, "\(verified.output)\(verified.errors)")
        }
    }

    @Test func `verify succeeds after a node has skipped the order by a snapshot`() async throws {
        try await verify { cluster in try await fillLog(of: cluster) }
    }

    @Test func `verify reaches the new tablet of a split`() async throws {
        let output = try await verify { cluster in
            try await fillLog(of: cluster)
            try await cluster.succeed("tablet", "split", "default", "--at", "m")
        }
        #expect(output.contains(/"tablet": ?4\b/), "\(output)")
    }

    /// Runs `outage` while `tenon verify` waits for n3, and returns the JSON of its success.
    @discardableResult
    private func verify(beside outage: (TestCluster) async throws -> Void) async throws -> String {
        var output = ""
        try await TestCluster.with(options: ["enable-fault-injection"]) { cluster in
            try await cluster.succeed("put", "a", "1")
            // As a deposed leader, n3 also loses the first orders for a digest.
            try await cluster.succeed("tablet", "transfer", "2", "--to", "n3")
            try await cluster.awaitLevelReplicas()
            for (from, to) in [("all", "n3"), ("n3", "all")] {
                try await cluster.succeed(
                    "drill", "inject", "link", "--node", from, "--to", to, "--cut")
            }
            async let verified = verifyWithAllNodes(cluster)
            let hasDigest = try await Eventually.holds {
                try await cluster.tenon("status").output
                    .contains(/\n +2 +n1 .* [0-9a-f]{16} +[0-9a-f]{16}\b/)
            }
            try #require(hasDigest)
            try await outage(cluster)
            try await cluster.succeed("drill", "clear")
            let result = try await verified
            #expect(result.exitCode == 0, "\(result.output)\(result.errors)")
            output = result.output
        }
        return output
    }

    /// On a crowded machine, the status of n3 can come too late. The command then rightly ends.
    private func verifyWithAllNodes(_ cluster: TestCluster) async throws -> Binary.Result {
        while true {
            let result = try await cluster.tenon("verify", "--patience", "24h", "--json")
            guard result.output.contains("unreachable") else { return result }
        }
    }

    /// Writes so much that the log is trimmed, and n3 returns with a snapshot.
    private func fillLog(of cluster: TestCluster) async throws {
        let value = String(repeating: "v", count: 1_000)
        let records = "k,v\n" + (0..<8_000).map { "\($0),\(value)\n" }.joined()
        let load = try await cluster.tenon(
            "import", "-", "--format", "csv", "--key", "k", "--value", "v", input: records)
        try #require(load.exitCode == 0, "\(load.errors)")
    }
}
