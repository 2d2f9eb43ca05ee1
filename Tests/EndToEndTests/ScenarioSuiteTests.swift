import Foundation
import TenonTestTraits
import Testing

@Suite("Scenario suite", .serialized, .clusterSlot, .hangLimit, .needs(.releaseProgram))
struct ScenarioSuiteTests {
    private struct Report: Decodable {
        struct Verdict: Decodable {
            var scenario: String
            var done: Int
            var passed: Bool
        }
        var scenarios: [Verdict]
        var lost: Int
        var failures: [String]
    }

    @Test("What a bank does goes on under a drill, and each has a verdict")
    func all() async throws {
        let run = try await Binary.run([
            "drill", "run", "scenario", "all", "--under", "leader-kill", "--injection", "kill",
            "--target", "leader", "--rounds", "1", "--json",
            "--load", "tail -f /dev/null", "--check", #"test "$TENON_KEYSPACE" != default"#,
        ])
        let report = try JSONDecoder().decode(Report.self, from: Data(run.output.utf8))
        #expect(
            report.scenarios.map(\.scenario)
                == ["transfer", "clearing", "journal", "queries", "burst", "end-of-day"])
        #expect(report.scenarios.allSatisfy { $0.passed && $0.done > 0 }, "\(run.output)")
        #expect(report.lost == 0)
        #expect(run.exitCode == 1)
        #expect(
            report.failures.filter { $0.hasPrefix("--") } == ["--check has failed with exit code 1"]
        )
    }

    @Test func `a drill on a cluster that stays deletes its own keys, and no others`() async throws
    {
        try await TestCluster.with { cluster in
            #expect(try await cluster.tenon("put", "alice", "1").exitCode == 0)
            let run = try await Binary.run([
                "drill", "run", "leader-drain", "--rounds", "1", "--json", "--dir", cluster.folder,
            ])
            #expect(run.output.contains("\"acknowledged\""), "\(run.errors)")
            #expect(try await cluster.tenon("scan").output == "alice\t1\n")
        }
    }

    @Test("A scenario that is not known, or not asked for rightly, is refused")
    func refused() async throws {
        for arguments in [["scenario"], ["scenario", "theft"], ["leader-kill", "transfer"]] {
            let run = try await Binary.run(["drill", "run"] + arguments)
            #expect(run.exitCode == 64, "\(arguments): \(run.errors)")
            #expect(run.errors.contains("transfer"))
        }
    }
}
