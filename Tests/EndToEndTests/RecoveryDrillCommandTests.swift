import Foundation
import TenonTestTraits
import Testing

@Suite("Drills with --deployed", .clusterSlot, .hangLimit, .needs(.releaseProgram))
struct RecoveryDrillCommandTests {
    @Test func `a promotion needs consent and a pair, keeps all data, and returns the roles`()
        async throws
    {
        try await TestCluster.with(nodes: 1) { cluster in
            let drill = [
                "drill", "run", "promotion", "--deployed", "--seconds", "1", "--rate", "50",
                "--from", cluster.folder + "/standby/backup",
            ]
            #expect(try await cluster.tenon(arguments: drill).errors.contains("add --yes"))
            #expect(
                try await cluster.tenon(arguments: drill + ["--yes"]).errors.contains("no pair"))
            try await cluster.succeed("put", "alice", "100")
            try await cluster.cluster("stop")
            try await cluster.cluster("start", "--standby", "--base-port", "0")

            let run = try await cluster.tenon(arguments: drill + ["--yes"])
            try #require(run.exitCode == 0, "\(run)")
            #expect(run.output.contains("At risk: ") && run.output.contains("PASSED: lost 0"))
            #expect(try await cluster.succeed("scan") == "alice\t100\n")
            #expect(try await cluster.succeed("standby", "status").contains("primary in term 3"))
            #expect(try await !cluster.succeed("keyspace", "list").contains("drill-temporary"))
            let audit = try await cluster.tenon("report", "--json")
            #expect(audit.output.contains("The drill promotion passed"), "\(audit)")
        }
    }
}
