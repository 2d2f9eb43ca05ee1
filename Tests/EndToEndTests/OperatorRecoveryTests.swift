import Foundation
import TenonTestTraits
import Testing

@Suite(
    "Recovery by an operator (Rule C10)", .serialized, .clusterSlot, .hangLimit,
    .needs(.releaseProgram))
struct OperatorRecoveryTests {
    private let files = FileManager.default

    @Test("One of three goes on by the command, and who comes back is refused")
    func oneOfThree() async throws {
        try await TestCluster.with { cluster in
            for key in ["a", "m", "z"] {
                #expect(try await cluster.tenon("put", key, "1").exitCode == 0)
            }
            try await cluster.awaitLevelReplicas()
            let names = cluster.data(of: "n2") + "/directory"
            try #require(await Eventually.holds { files.fileExists(atPath: names) })
            let lost = ["n1", "n3"]
            // One that runs is not lost, and a survivor that runs is in the way.
            #expect(try await recover(cluster, "--lost", "n1,n3").errors.contains("stop the node"))
            try await cluster.cluster("kill", "n2")
            let alive = try await recover(cluster, "--lost", "n1,n3")
            #expect(alive.exitCode == 2)
            #expect(alive.errors.contains("a process answers at its address"), "\(alive.errors)")
            for node in lost { try await cluster.cluster("kill", node) }
            let confirmation = try await dryRun(cluster)
            #expect(try await recover(cluster, "--lost", "n1,n9").errors.contains("no node n9"))
            let early = try await recover(
                cluster, "--lost", "n1,n3", "--lost-at", "2026-01-01T00:00:00Z")
            #expect(early.exitCode == 2 && early.errors.contains("the loss was later"))
            let wrong = try await recover(cluster, "--lost", "n1,n3", "--confirm", "yes")
            #expect(wrong.exitCode == 2 && wrong.errors.contains("nothing was changed"))
            let done = try await recover(cluster, "--lost", "n1,n3", "--confirm", confirmation)
            #expect(done.exitCode == 0, "\(done.errors)")
            #expect(done.output.contains("Running nodes: n2."), "\(done.output)")
            let survivor = cluster.endpoint(of: "n2")
            for key in ["a", "m", "z"] {
                let read = try await cluster.tenon("get", key, "--endpoints", survivor)
                #expect(read.output == "1\n", "\(read.errors)")
            }
            #expect(try await cluster.tenon("put", "a", "2", "--endpoints", survivor).exitCode == 0)
            for node in lost { try await expectRefused(node, in: cluster) }
        }
    }

    @Test("If there is nothing to recover, the survivors run afterwards")
    func nothingToRecover() async throws {
        try await TestCluster.with { cluster in
            let isNamed = await Eventually.holds {
                ["n2", "n3"].allSatisfy {
                    files.fileExists(atPath: cluster.data(of: $0) + "/directory")
                }
            }
            try #require(isNamed)
            try await cluster.awaitLevelReplicas()
            try await cluster.cluster("kill", "n1")
            let unknown = try await recover(cluster, "--lost", "n9", "--confirm", "yes")
            #expect(unknown.exitCode == 2 && unknown.errors.contains("n9"), "\(unknown.errors)")
            let needless = try await recover(cluster, "--lost", "n1", "--confirm", "yes")
            #expect(needless.exitCode == 1, "\(needless.errors)")
            #expect(try await cluster.tenon("put", "a", "1").exitCode == 0)
        }
    }

    /// What a dry run asks to be typed. It changes nothing.
    private func dryRun(_ cluster: TestCluster) async throws -> String {
        let dry = try await recover(cluster, "--lost", "n1,n3", "--json")
        #expect(dry.exitCode == 0, "\(dry.errors)")
        let plan = try JSONDecoder().decode(Plan.self, from: Data(dry.output.utf8))
        #expect(plan.tablets.count == 3)
        #expect(plan.tablets.allSatisfy { $0.voters == ["n2"] })
        // The three writes are of one tablet, whose window begins with one of them.
        #expect(plan.tablets.contains { $0.lossStart < plan.lossEnd })
        return plan.confirmation
    }

    private func recover(
        _ cluster: TestCluster, _ arguments: String...
    ) async throws -> Binary.Result {
        try await Binary.run(["recover", "--dir", cluster.folder] + arguments)
    }

    /// The node comes back with its files, as it was started before.
    private func expectRefused(_ node: String, in cluster: TestCluster) async throws {
        let returned = try cluster.serve(node, data: cluster.data(of: node))
        defer { returned.kill() }
        let said = await returned.finish()
        #expect(said.exitCode == 2)
        #expect(said.errors.contains("a recovery went on without this node"), "\(said.errors)")
        let again = try cluster.serve(node, data: cluster.data(of: node))
        defer { again.kill() }
        let saidAgain = await again.finish()
        #expect(saidAgain.exitCode == 2)
        #expect(saidAgain.errors.contains("a recovery went on without it"), "\(saidAgain.errors)")
    }

    private struct Plan: Decodable {
        struct Tablet: Decodable {
            var voters: [String]
            var lossStart: String
        }

        var tablets: [Tablet]
        var lossEnd: String
        var confirmation: String
        var record: String
    }

    @Test func `a keyspace that may be torn needs its name in the consent`() async throws {
        try await TestCluster.with { cluster in
            let (report, plan) = (cluster.folder + "/n2.json", cluster.folder + "/plan.json")
            let data = cluster.data(of: "n2")
            try await cluster.succeed("tablet", "split", "2", "--at", "m")
            let stores = ["2-2", "4-2"].map { data + "/cell-0/tablets/\($0)/MANIFEST" }
            let isSaved = await Eventually.holds {
                (stores + [data + "/directory"]).allSatisfy(files.fileExists(atPath:))
            }
            try #require(isSaved)
            try await cluster.awaitLevelReplicas()
            try await cluster.cluster("stop")
            try Data("damaged".utf8).write(to: URL(filePath: stores[0]))
            try await cluster.succeed("recover", "inspect", "--data", data, "--out", report)
            let loss = ["--lost", "n1,n3", "--abandon", "2"]
            let planning = ["recover", "plan", report, "--out", plan] + loss
            let refused = try await Binary.run(planning + ["--accept-torn", "other"])
            #expect(refused.exitCode == 2 && refused.errors.contains("--accept-torn default"))
            #expect(!files.fileExists(atPath: plan))
            let text = try #require(refused.output.firstMatch(of: /cluster (\w+),/)).1
            let local = ["recover", "--dir", cluster.folder] + loss
            let confirmed = local + ["--confirm", "recover \(text) losing n1,n3"]
            let unaccepted = try await Binary.run(confirmed)
            #expect(unaccepted.exitCode == 2 && unaccepted.errors.contains("may be torn"))
            for command in [planning, confirmed] {
                let accepted = try await Binary.run(command + ["--accept-torn", "default"])
                #expect(accepted.exitCode == 0, "\(accepted.errors)")
            }
        }
    }

    @Test("An interrupted local recovery continues with its own plan")
    func interrupted() async throws {
        try await TestCluster.with { cluster in
            #expect(try await cluster.tenon("put", "a", "1").exitCode == 0)
            let data = cluster.data(of: "n2")
            let isNamed = await Eventually.holds { files.fileExists(atPath: data + "/directory") }
            try #require(isNamed)
            try await cluster.awaitLevelReplicas()
            try await cluster.cluster("stop")
            func dryRun() async throws -> Plan {
                let dry = try await recover(cluster, "--lost", "n1,n3", "--json")
                return try JSONDecoder().decode(Plan.self, from: Data(dry.output.utf8))
            }
            let plan = try await dryRun()
            // A recovery first saves its plan in the folders.
            let record = try #require(Data(base64Encoded: plan.record))
            try record.write(to: URL(filePath: data + "/recovery"))
            #expect(try await dryRun().record == plan.record)
            let done = try await recover(
                cluster, "--lost", "n1,n3", "--confirm", plan.confirmation)
            #expect(done.exitCode == 0, "\(done.errors)")
            let read = try await cluster.tenon(
                "get", "a", "--endpoints", cluster.endpoint(of: "n2"))
            #expect(read.output == "1\n", "\(read.errors)")
        }
    }

    @Test("Step by step: inspect, plan, apply, and each mistake is said")
    func stepByStep() async throws {
        try await TestCluster.with { cluster in
            #expect(try await cluster.tenon("put", "a", "1").exitCode == 0)
            let (report, plan) = (cluster.folder + "/n2.json", cluster.folder + "/plan.json")
            let data = cluster.data(of: "n2")
            // The names of the others: a node has them from the leader of the directory, a moment
            // after the cluster serves.
            let isNamed = await Eventually.holds { files.fileExists(atPath: data + "/directory") }
            try #require(isNamed)
            try await cluster.awaitLevelReplicas()
            try await cluster.cluster("stop")
            func run(_ arguments: String...) async throws -> Binary.Result {
                try await Binary.run(["recover"] + arguments)
            }
            #expect(try await run("inspect", "--data", cluster.folder).exitCode == 2)
            #expect(try await run("inspect", "--data", data, "--out", report).exitCode == 0)
            #expect(try await run("plan", data + "/node", "--lost", "n1,n3").exitCode == 2)
            let planned = try await run(
                "plan", report, "--lost", "n1,n3", "--out", plan)
            #expect(planned.exitCode == 0, "\(planned.errors)")
            #expect(planned.output.contains("--confirm 'recover "))
            let needless = try await run("plan", report, "--lost", "n1")
            #expect(needless.exitCode == 1, "\(needless.output)\(needless.errors)")
            let unasked = try await run("apply", plan, "--data", data)
            #expect(unasked.exitCode == 2 && unasked.errors.contains("nothing was changed"))
            let text = try #require(unasked.errors.split(separator: "'").dropFirst().first)
            let lost = try await run(
                "apply", plan, "--data", cluster.data(of: "n1"), "--confirm", String(text))
            #expect(lost.errors.contains("which the plan declares lost"), "\(lost.errors)")
            let partly = try await run(
                "apply", plan, "--data", data, "--data", cluster.data(of: "n1"),
                "--confirm", String(text))
            #expect(partly.exitCode == 3, "the first folder is changed: \(partly.errors)")
            #expect(partly.output.contains("applied; 3 tablets"), "\(partly.output)")
            let again = try await run("apply", plan, "--data", data, "--confirm", String(text))
            #expect(again.exitCode == 0 && again.output.contains("already applied"))
            let node = try cluster.serve("n2", data: data)
            defer { node.kill() }
            let read = try await cluster.tenon(
                "get", "a", "--endpoints", cluster.endpoint(of: "n2"))
            #expect(read.output == "1\n", "\(read.errors)")
        }
    }
}
