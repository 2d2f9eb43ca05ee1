import Foundation
import TenonDrills
import TenonTestTraits
import Testing

/// Drills that a test of another package runs on real nodes.
@Suite(
    "Drills of your own", .serialized, .clusterSlot, .hangLimit, .needs(.releaseProgram))
struct OwnDrillTests {
    private struct WrongSum: Error {}

    private func withCluster(_ body: (LocalCluster) async throws -> Void) async throws {
        try await LocalCluster.withCluster(nodes: 3, program: Binary.path, body)
    }

    @Test func `a crash of all nodes under load loses no write`() async throws {
        try await withCluster { cluster in
            let drill = Drill { accounts in
                let key = "account/\(Int.random(in: 0..<50))"
                try await accounts.put(key, "\(Int.random(in: 0..<1_000))")
                _ = try await accounts.get(key)
            } fault: { cluster in
                let nodes = (1...3).map { LocalCluster.NodeChoice.named("n\($0)") }
                for node in nodes { try await cluster.kill(node) }
                for node in nodes { try await cluster.restart(node) }
            }
            let report = try await drill.run(on: cluster)
            #expect(report.lostWrites.isEmpty && report.staleReads.isEmpty)
            #expect(report.acknowledgedWrites > 10)
            // Nobody could write while all nodes were down. The drill gives up after a minute.
            #expect(report.longestGap > .milliseconds(100) && report.longestGap < .seconds(60))
        }
    }

    @Test func `a drill proves nothing without writes, and ends with the first wrong result`()
        async throws
    {
        try await withCluster { cluster in
            let idle = Drill {
                _ = try await $0.get("alice")
            } fault: { _ in
            }
            await #expect(throws: (any Error).self) { try await idle.run(on: cluster) }
            let wrong = Drill { _ in
                throw WrongSum()
            } fault: { _ in
            }
            await #expect(throws: WrongSum.self) { try await wrong.run(on: cluster) }
        }
    }

    @Test func `the replacement of a node needs no second client`() async throws {
        try await withCluster { cluster in
            // Without the folder of `admin`, the cluster cannot create a client of its own.
            let moved = cluster.directory + "/moved"
            try FileManager.default.moveItem(atPath: #require(cluster.certificates), toPath: moved)
            try await withTenonClient(
                endpoints: cluster.endpoints, certificates: moved, configuration: Patience.client
            ) { client in
                let (grown, new) = try await cluster.addNode(using: client)
                let renewed = try await grown.removeNode(
                    grown.node("n1"), replacement: new, using: client)
                #expect(renewed.nodeNames == ["n2", "n3", "n4"])
            }
        }
    }

    @Test func `a follower and a frozen leader come back`() async throws {
        try await withCluster { cluster in
            let follower = try await cluster.kill(.follower)
            try await cluster.restart(follower)
            let leader = try await cluster.pause(.leader)
            #expect(leader != .leader)
            try await cluster.resume(leader)
            _ = try await cluster.withClient { tenon in
                try await tenon.keyspace("default").put("alice", "100", timeout: Patience.time)
            }
        }
    }
}
