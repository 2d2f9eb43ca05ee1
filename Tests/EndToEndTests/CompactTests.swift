import Foundation
import TenonClient
import TenonTestTraits
import Testing

/// Replaced data on real nodes: its history, and its removal.
@Suite(.serialized, .clusterSlot, .hangLimit, .needs(.releaseProgram))
struct CompactTests {
    @Test func `a compaction keeps the history of a replaced range, and names a dead node`()
        async throws
    {
        try await TestCluster.with(nodes: 3) { cluster in
            try await cluster.succeed("keyspace", "create", "daily", "--retention", "1h")
            try await withTenonClient(
                endpoints: cluster.endpoints.split(separator: ",").map(String.init),
                certificates: cluster.certificates, configuration: Patience.client
            ) { client in
                let keys = client.keyspace("daily")
                try await keys.put("k", "1")
                try await keys.transaction(then: [.deleteRange(from: "a", to: "z"), .put("k", "2")])
                let done = try await cluster.tenon("keyspace", "compact", "daily", "--json")
                #expect(done.exitCode == 0 && done.output.contains(#""complete":true"#), "\(done)")
                #expect(try await keys.history(of: "k").map(\.bytes) == ["1", "2"])
            }
            let dead = try await cluster.killLeader()
            let partial = try await cluster.tenon("keyspace", "compact", "daily")
            #expect(
                partial.exitCode == 1
                    && partial.output.contains("\(dead): the node does not answer"))
        }
    }
}
