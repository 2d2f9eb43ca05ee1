import Foundation
import TenonTestTraits
import Testing

@Suite("The advice of the status", .clusterSlot, .hangLimit, .needs(.releaseProgram))
struct AdviceCommandTests {
    private struct Status: Decodable {
        struct Step: Decodable { var command: [String]? }

        struct Finding: Decodable {
            var kind: String
            var keyspaces: [String]
            var next: [Step]
        }

        var verdict: String
        var findings: [Finding]
    }

    private let topology = URL(filePath: #filePath)
        .deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()
        .appending(path: "deploy/topologies/two-cities.json").path

    private func status(of cluster: TestCluster) async throws -> Status {
        let text = try await cluster.succeed("status", "--json")
        return try JSONDecoder().decode(Status.self, from: Data(text.utf8))
    }

    @Test func `the printed command lets a keyspace write without its second city`() async throws {
        try await TestCluster.with(topology: topology) { cluster in
            let isCreated = try await Eventually.holds {
                try await cluster.tenon(
                    "keyspace", "create", "ledger", "--ack", "city", "--replicas", "5"
                ).exitCode == 0
            }
            try #require(isCreated)
            let observer = try await cluster.client("observer", roles: "monitor")
            let isWhole = try await Eventually.holds {
                try await cluster.tenon("topology", "check").exitCode == 0
            }
            try #require(isWhole)
            try await cluster.awaitDirectory()
            try await cluster.cluster("kill", "n4", "n5")
            var command: [String] = []
            let isNamed = try await Eventually.holds {
                let stop = try await status(of: observer).findings.first {
                    $0.kind == "noSecondSite" && $0.keyspaces == ["ledger"]
                }
                command = stop?.next.compactMap(\.command).first ?? []
                return !command.isEmpty
            }
            try #require(isNamed)
            #expect(try await cluster.comesToShow(command.joined(separator: " "), "status"))
            #expect(try await cluster.tenon(arguments: command).exitCode == 0)
            try await cluster.succeed("put", "--keyspace", "ledger", "a", "1")
            #expect(
                try await Eventually.holds { try await status(of: cluster).verdict == "atRisk" })
        }
    }
}
