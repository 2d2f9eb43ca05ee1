import Foundation
import TenonTestTraits
import Testing

@Suite(
    "A node that leaves", .serialized, .clusterSlot, .hangLimit,
    .needs(.releaseProgram))
struct RemovalTests {
    @Test("It stays while a tablet has no leader to say that nothing is on it, and says so")
    func leaderless() async throws {
        try await TestCluster.with(nodes: 5) { cluster in
            let made = try await cluster.tenon("keyspace", "create", "single", "--replicas", "1")
            #expect(made.exitCode == 0, "\(made.errors)")
            // So that a node can be spared.
            let altered = try await cluster.tenon("keyspace", "alter", "default", "--replicas", "3")
            #expect(altered.exitCode == 0, "\(altered.errors)")
            try await cluster.awaitDirectory()
            let keeper = try await holder(of: "single", in: cluster)
            let leaving = keeper == "n3" ? "n4" : "n3"
            try await cluster.cluster("kill", keeper)
            var reason = ""
            let isExplained = try await Eventually.holds(doublingSeconds: 6) { seconds in
                let early = try await cluster.tenon(
                    "node", "remove", leaving, "--wait", "\(seconds)s")
                try #require(early.exitCode == 1, "\(early.errors)")
                reason = early.errors
                return reason.contains("must confirm this")
            }
            #expect(isExplained, "\(reason)")
            #expect(try await cluster.comesToShow("leaving", "node", "list"))
            try await cluster.cluster("restart", keeper)
            // The removal ends by itself, so a second order may find no such node.
            #expect(
                try await Eventually.holds {
                    let list = try await cluster.tenon("node", "list")
                    return list.exitCode == 0 && !list.output.contains(" \(leaving) ")
                })
            let folder = cluster.folder
            #expect(
                try await Eventually.holds {
                    try await cluster.tenon("cluster", "remove", leaving, "--dir", folder).exitCode
                        == 0
                })
            let status = try await cluster.tenon("cluster", "status", "--dir", folder).output
            #expect(status.contains(keeper) && !status.contains(leaving), "\(status)")
        }
    }

    /// The node with the only replica of a keyspace's only tablet.
    private func holder(of keyspace: String, in cluster: TestCluster) async throws -> String {
        var found: String?
        _ = try await Eventually.holds {
            let rows = try await cluster.tenon("tablet", "list").output.split(separator: "\n")
            let row = rows.map { $0.split(separator: " ") }.first { $0[1] == keyspace }
            // tablet keyspace from to generation voters …
            found = row.map { String($0[5]) }
            return found != nil
        }
        return try #require(found)
    }
}
