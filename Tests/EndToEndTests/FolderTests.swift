import Foundation
import TenonLocalCluster
import TenonTestTraits
import Testing

@Suite(
    "Data folders that are not what they were (Rules I1, I2)", .serialized,
    .clusterSlot, .hangLimit, .needs(.releaseProgram))
struct FolderTests {
    private let files = FileManager.default

    @Test("A node with the folder of another cluster hears nothing and serves nothing")
    func otherCluster() async throws {
        try await TestCluster.with { cluster in
            #expect(try await cluster.tenon("put", "old", "1").exitCode == 0)
            try await cluster.cluster("stop")
            let old = cluster.folder + "/old"
            try files.moveItem(atPath: cluster.data(of: "n1"), toPath: old)
            for node in ["n2", "n3"] { try files.removeItem(atPath: cluster.data(of: node)) }
            // The same nodes under the same addresses form another cluster.
            try await cluster.cluster("start")
            #expect(try await cluster.tenon("put", "new", "2").exitCode == 0)
            try await cluster.cluster("kill", "n1")
            let stranger = try cluster.serve("n1", data: old)
            defer { stranger.kill() }
            let isRefused = try await Eventually.holds {
                let peers = try await cluster.report(at: ["n2", "n3"])["n2"]?.peers ?? []
                return peers.contains { $0.node == 1 && $0.problem.contains("cluster") }
            }
            #expect(isRefused)
            let others = cluster.endpoint(of: "n2") + "," + cluster.endpoint(of: "n3")
            #expect(try await cluster.tenon("get", "new", "--endpoints", others).output == "2\n")
            let read = try await cluster.tenon(
                "get", "old", "--timeout", "1s", "--endpoints", cluster.endpoint(of: "n1"))
            #expect(read.exitCode == 2, "\(read.output)\(read.errors)")
            #expect(await stranger.comesToSay("it belongs to cluster"))
        }
    }

    @Test("A cloned folder is refused while the node that it was copied from runs")
    func clone() async throws {
        try await TestCluster.with { cluster in
            #expect(try await cluster.tenon("put", "a", "1").exitCode == 0)
            try await cluster.cluster("kill", "n1")
            let copy = cluster.folder + "/copy"
            try files.copyItem(atPath: cluster.data(of: "n1"), toPath: copy)
            try await cluster.cluster("restart", "n1")
            try await expectConnected("n1", in: cluster)
            let freePort = try LoopbackPorts.free(1)[0]
            let clone = try cluster.serve("n1", data: copy, listen: "127.0.0.1:\(freePort)")
            defer { clone.kill() }
            let ended = await clone.finish()
            #expect(ended.exitCode == 2 && ended.errors.contains("cloned"), "\(ended.errors)")
            #expect(try await cluster.tenon("put", "a", "2").exitCode == 0)
            try await expectConnected("n1", in: cluster)
            let isTold = await Eventually.holds {
                ["n2", "n3"].contains { cluster.log(of: $0).contains("cloned") }
            }
            #expect(isTold)
            for node in ["n2", "n3"] where cluster.log(of: node).contains("cloned") {
                try expectToldOnce("cloned", by: node, in: cluster)
            }
        }
    }

    @Test(arguments: [false, true])
    func `a restart with an old folder fails, and the node can be replaced`(isPeerDown: Bool)
        async throws
    {
        try await TestCluster.with { cluster in
            try await cluster.succeed("put", "a", "1")
            try await cluster.cluster("kill", "n1")
            let copy = cluster.folder + "/copy"
            try files.copyItem(atPath: cluster.data(of: "n1"), toPath: copy)
            try await cluster.cluster("restart", "n1")
            try await expectConnected("n1", in: cluster)
            try await cluster.cluster("kill", "n1")
            try files.removeItem(atPath: cluster.data(of: "n1"))
            try files.moveItem(atPath: copy, toPath: cluster.data(of: "n1"))
            if isPeerDown { try await cluster.cluster("kill", "n2") }
            let restart = try await Binary.run([
                "cluster", "restart", "n1", "--dir", cluster.folder,
            ])
            try #require(restart.exitCode == 2 && restart.output.isEmpty, "\(restart.output)")
            #expect(restart.errors.contains("rolled back"), "\(restart.errors)")
            if isPeerDown { return }
            try await cluster.cluster("add")
            try await cluster.cluster("remove", "n1", "--replacement", "n4")
            try await cluster.cluster("kill", "n2")
            #expect(try await cluster.succeed("get", "a") == "1\n")
        }
    }

    @Test("A rolled-back folder is refused, and its node counts for no quorum")
    func rollback() async throws {
        try await TestCluster.with { cluster in
            #expect(try await cluster.tenon("put", "a", "1").exitCode == 0)
            try await cluster.cluster("kill", "n1")
            let copy = cluster.folder + "/copy"
            try files.copyItem(atPath: cluster.data(of: "n1"), toPath: copy)
            try await cluster.cluster("restart", "n1")
            #expect(try await cluster.tenon("put", "a", "2").exitCode == 0)
            try await expectConnected("n1", in: cluster)
            try await cluster.cluster("restart", "n1")
            try await expectConnected("n1", in: cluster)
            try await cluster.cluster("kill", "n1")
            try files.removeItem(atPath: cluster.data(of: "n1"))
            try files.moveItem(atPath: copy, toPath: cluster.data(of: "n1"))
            for words in ["by the memory of node", "a member remembers"] {
                let old = try cluster.serve("n1", data: cluster.data(of: "n1"))
                defer { old.kill() }
                let ended = await old.finish()
                #expect(ended.exitCode == 2 && ended.errors.contains(words), "\(ended.errors)")
            }
            #expect(try await cluster.tenon("get", "a").output == "2\n")
            try await cluster.cluster("kill", "n2")
            let alone = try await cluster.tenon("put", "a", "3", "--timeout", "2s")
            #expect([2, 3].contains(alone.exitCode), "\(alone.output)\(alone.errors)")
        }
    }

    @Test("Two wiped nodes of three found no cluster beside the third, and say what they are")
    func twoWiped() async throws {
        try await TestCluster.with { cluster in
            #expect(try await cluster.tenon("put", "a", "1").exitCode == 0)
            try await cluster.cluster("pause", "n1")
            var wiped: [RunningProcess] = []
            defer { for process in wiped { process.kill() } }
            // Both first: one that lives still would tell the other that it was wiped.
            for node in ["n2", "n3"] { try await cluster.cluster("kill", node) }
            for node in ["n2", "n3"] {
                try files.removeItem(atPath: cluster.data(of: node))
                wiped.append(try cluster.serve(node, data: cluster.data(of: node)))
            }
            let areForming = try await Eventually.holds {
                let result = try await Binary.run([
                    "status", "--json", "--certs", cluster.certificates, "--endpoints",
                    cluster.endpoint(of: "n2") + "," + cluster.endpoint(of: "n3"),
                ])
                return result.output.components(separatedBy: "\"forming\"").count == 3
            }
            #expect(areForming)
            try await cluster.cluster("resume", "n1")
            for process in wiped {
                let ended = await process.finish()
                #expect(ended.exitCode == 2)
                #expect(ended.errors.contains("wiped: join as a new node"), "\(ended.errors)")
            }
            // Never "no such key": what was acknowledged is not denied.
            let read = try await cluster.tenon("get", "a", "--timeout", "1s")
            #expect(read.exitCode == 2, "\(read.output)\(read.errors)")
        }
    }

    /// The peers have heard of this start of a node.
    private func expectConnected(_ node: String, in cluster: TestCluster) async throws {
        let isConnected = try await Eventually.holds {
            let report = try await cluster.report()
            let peers = report[node]?.peers ?? []
            return peers.count == 2 && peers.allSatisfy(\.connected)
        }
        #expect(isConnected, "\(node) has no links")
    }

    private func expectToldOnce(_ word: String, by node: String, in cluster: TestCluster) throws {
        let lines = cluster.log(of: node).split(separator: "\n").filter { $0.contains(word) }
        #expect(lines.count == 1, "\(lines.joined(separator: "\n"))")
    }
}
