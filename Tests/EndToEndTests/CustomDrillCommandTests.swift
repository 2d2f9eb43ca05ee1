import Foundation
import TenonTestTraits
import Testing

@Suite("The drill custom", .serialized, .clusterSlot, .hangLimit, .needs(.releaseProgram))
struct CustomDrillCommandTests {
    private struct Report: Decodable {
        var lostNodes: [String]
        var modes: [String]
        var lost: Int
        var failures: [String]
    }

    private let drill = ["drill", "run", "custom", "--lose", "node=n2"]

    /// Returns the command that sends a signal to the node of the drill.
    private func sending(_ signal: String, _ cluster: TestCluster) -> String {
        #"read pid rest < "\#(cluster.folder)/$TENON_DRILL_NODES/pid" && kill -\#(signal) $pid"#
    }

    private func freezing(_ cluster: TestCluster) -> [String] {
        drill + ["--fault", sending("STOP", cluster), "--heal", sending("CONT", cluster)]
    }

    private func hasKeyspace(_ cluster: TestCluster) async throws -> Bool {
        try await cluster.succeed("keyspace", "list").contains("drill-temporary")
    }

    @Test func `an operator without real data drills a node, and only the check fails`()
        async throws
    {
        try await TestCluster.with { cluster in
            try await cluster.succeed(
                "access", "role", "create", "drills", "--allow", "*:tenon-drill/ read,write,scan")
            try await cluster.awaitReadiness(for: drill)
            let run = try await cluster.client("olga", roles: "operator", "drills").tenon(
                arguments: freezing(cluster) + [
                    "--seconds", "1", "--scenario", "all", "--json", "--check", "echo no; exit 3",
                ])
            try #require(run.exitCode == 1, "\(run.errors)")
            let report = try JSONDecoder().decode(Report.self, from: Data(run.output.utf8))
            #expect(report.lostNodes == ["n2"] && report.lost == 0)
            #expect(report.modes == ["normal", "node-lost", "normal"])
            // Times depend on the machine.
            let failures = report.failures.filter { !$0.hasPrefix("writes ") }
            #expect(failures == ["--check has failed with exit code 3"])
            #expect(try await !hasKeyspace(cluster))
            #expect(try await cluster.succeed("scan") == "")
            try await cluster.awaitReadiness(for: drill)
            let idle = try await cluster.tenon(
                arguments: drill + [
                    "--fault", "true", "--heal", "true", "--detect-timeout", "1s", "--json",
                ])
            #expect(idle.exitCode == 1 && !idle.output.contains("writeRtoSeconds"), "\(idle)")
            #expect(idle.output.contains(#""rtoSeconds":null"#))
            #expect(idle.output.contains(#""rpoSeconds":null"#))
        }
    }

    @Test func `a signal leads to the repair, and after SIGKILL the next run names it`()
        async throws
    {
        try await TestCluster.with { cluster in
            try await cluster.awaitReadiness(for: drill)
            let fatal = try await cluster.tenon(arguments: drill + ["--lose", "node=n1"])
            #expect(fatal.exitCode == 2 && fatal.errors.contains("would stop"))
            for signal in [SIGINT, SIGKILL] {
                try await cluster.awaitReadiness(for: drill)
                let run = try RunningProcess(
                    freezing(cluster) + ["--seconds", "600"], environment: cluster.environment)
                defer { run.kill() }
                try #require(await run.comesToSay("running --fault"))
                #expect(try await cluster.failure("drill", "finish").contains("still runs"))
                kill(run.pid, signal)
                let result = await run.finish()
                #expect((result.exitCode == 130) == (signal == SIGINT), "\(result.errors)")
                #expect(try await hasKeyspace(cluster) == (signal == SIGKILL), "\(result.errors)")
            }
            let next = try await cluster.tenon(arguments: drill)
            #expect(next.exitCode == 2 && next.errors.contains(sending("CONT", cluster)))
            let status = try await Binary.run(["cluster", "status", "--dir", cluster.folder])
            #expect(status.exitCode == 1 && status.errors.contains("n2 is paused"))
            try await cluster.succeed("drill", "finish", "--heal", sending("CONT", cluster))
            try await cluster.awaitReadiness(for: drill)
            #expect(try await !hasKeyspace(cluster))
        }
    }

    @Test func `a missing right and a drop that waits for a backup are named`() async throws {
        try await TestCluster.with(nodes: 1) { cluster in
            let auditor = try await cluster.client("ada", roles: "auditor")
            try await cluster.succeed("keyspace", "create", "drill-temporary", "--replicas", "1")
            let agent = try RunningProcess(
                ["backup", "run", "--to", "\(cluster.folder)/backup", "--every", "10m"],
                environment: cluster.environment)
            defer { agent.kill() }
            while try await !cluster.succeed("report").contains("The newest backup") {
                try Task.checkCancellation()
            }
            kill(agent.pid, SIGSTOP)
            try await cluster.succeed("keyspace", "drop", "drill-temporary", "--yes", "--no-wait")
            let verify = try await cluster.tenon("verify")
            #expect(verify.exitCode == 0 && verify.errors.contains("skipped drill-temporary"))
            for words in [drill + ["--dry-run"], ["drill", "finish"]] {
                #expect(try await auditor.tenon(arguments: words).errors.contains("role operator"))
                let run = try await cluster.tenon(arguments: words)
                #expect(run.exitCode != 0 && run.errors.contains("tenon backup end"), "\(run)")
            }
        }
    }

    @Test func `an injection reaches all nodes behind a dead one`() async throws {
        try await TestCluster.with(options: ["enable-fault-injection"]) { cluster in
            try await cluster.cluster("kill", "n1")
            let run = try await cluster.tenon(
                "drill", "inject", "disk", "--node", "all", "--for", "1s", "--stall", "1ms")
            #expect(run.output == "n2 is faulty now\nn3 is faulty now\n" && run.exitCode != 0)
        }
    }

    @Test(arguments: [
        ("leader-kill --endpoints x", "takes no --endpoints"), ("leader-kill --nods 3", "--nods"),
        ("leader-kill --dir /nowhere", "runs in /nowhere"), ("burst --dir /nowhere", "omit --dir"),
        ("restore --load x", "of its own"), ("custom --lose node=n1 --fault x", "Give both"),
        ("custom --lose node=n1 --dir x", "takes no --dir"),
    ])
    func `an option that the drill would ignore is refused`(line: String, hint: String) async throws
    {
        let run = try await Binary.run(["drill", "run"] + line.components(separatedBy: " "))
        #expect(run.exitCode != 0 && run.errors.contains(hint), "\(run.errors)")
    }
}
