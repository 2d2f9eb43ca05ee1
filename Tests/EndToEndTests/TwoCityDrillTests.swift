import Foundation
import TenonTestTraits
import Testing

@Suite("Drills of two cities", .serialized, .clusterSlot, .hangLimit, .needs(.releaseProgram))
struct TwoCityDrillTests {
    private struct Report: Decodable {
        var lostNodes: [String]
        var lifted: [String]
        var lost: Int
        var failures: [String]
    }

    private let topology = URL(filePath: #filePath)
        .deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()
        .appending(path: "deploy/topologies/two-cities.json").path

    private func drill(_ options: String, _ cluster: TestCluster) -> [String] {
        func command(_ verb: String) -> String {
            #""\#(Binary.path)" cluster \#(verb) $TENON_DRILL_NODES --dir "\#(cluster.folder)""#
        }
        return "drill run custom --like ledger --lift ledger --rate 100 \(options)"
            .components(separatedBy: " ")
            + ["--fault", command("kill"), "--heal", command("restart")]
    }

    private func expectNoTrace(in cluster: TestCluster) async throws {
        try await cluster.awaitDirectory()
        let state = try await cluster.succeed("report")
        #expect(state.contains("A write to ledger is acknowledged only when a second city"))
        #expect(!state.contains("drill-temporary"))
        #expect(try await !cluster.succeed("node", "list").contains("draining"))
    }

    @Test func `both cities are drilled, and the rule returns, also after a signal`() async throws {
        try await TestCluster.with(topology: topology) { cluster in
            let create = "keyspace create ledger --ack city --replicas 5 --home =shanghai"
            let isCreated = try await Eventually.holds {
                try await cluster.tenon(arguments: create.components(separatedBy: " ")).exitCode
                    == 0
            }
            try #require(isCreated)
            for (options, nodes) in [
                ("--lose city=beijing", ["n4", "n5"]),
                ("--lose city=shanghai --switch-over", ["n1", "n2", "n3"]),
            ] {
                try await cluster.awaitReadiness(for: drill(options, cluster))
                let run = try await cluster.tenon(
                    arguments: drill("\(options) --seconds 1 --json", cluster))
                try #require(run.exitCode <= 1, "\(run.errors)")
                let report = try JSONDecoder().decode(Report.self, from: Data(run.output.utf8))
                #expect(report.lostNodes == nodes && report.lost == 0)
                #expect(report.lifted == ["ledger", "drill-temporary"])
                // Times depend on the machine.
                #expect(report.failures.filter { !$0.hasPrefix("writes ") } == [])
                try await expectNoTrace(in: cluster)
            }
            let claims = try await cluster.succeed("report", "--json")
            #expect(claims.contains("city beijing (lift)"))
            #expect(claims.contains("city shanghai (switch-over, lift)"))

            try await cluster.awaitReadiness(for: drill("--lose city=beijing", cluster))
            let run = try RunningProcess(
                drill("--lose city=beijing --seconds 600", cluster),
                environment: cluster.environment)
            defer { run.kill() }
            try #require(await run.comesToSay("the fault stays"))
            try await cluster.succeed("put", "--keyspace", "ledger", "a", "1")
            kill(run.pid, SIGINT)
            #expect(await run.finish().exitCode == 130)
            try await expectNoTrace(in: cluster)
        }
    }
}
