import Foundation
import TenonClient
import TenonCore
import TenonTestTraits
import TenonWire
import Testing

/// The audit log of real nodes.
@Suite(.serialized, .clusterSlot, .hangLimit, .needs(.releaseProgram))
struct AuditLogTests {
    @Test
    func `every acknowledged write of a strict keyspace is in the chain, also across a crash`()
        async throws
    {
        try await TestCluster.with(tablets: 3) { cluster in
            try await cluster.succeed("audit", "mode", "default", "strict")
            var versions: [String] = []
            try await withTenonClient(
                endpoints: [cluster.endpoint(of: "n1")], certificates: cluster.certificates,
                configuration: Patience.client
            ) { client in
                for number in 0..<90 {
                    versions.append(
                        "\(try await client.keyspace("default").put(["0", "P", "z"][number % 3], "1"))"
                    )
                    if number == 45 { _ = try await cluster.killLeader() }
                }
            }
            let events = try await cluster.succeed("audit", "list", "--json", "--verb", "put")
            #expect(versions.filter { !events.contains("\"number\":\"\($0)\"") } == [])
            try await cluster.succeed("audit", "verify")
        }
    }

    @Test func `a trim deletes only the beginning, and is recorded`() async throws {
        try await TestCluster.with(nodes: 1) { cluster in
            #expect(try await cluster.comesToShow("\"record\":5,", "audit", "list", "--json"))
            #expect(
                try await cluster.failure("audit", "trim", "--before", "1000000").contains(
                    "nothing was deleted"))
            try await cluster.succeed("audit", "trim", "--before", "4", "--dry-run")
            #expect(try await cluster.succeed("audit", "verify").hasPrefix("records 1 to"))
            try await cluster.succeed("audit", "trim", "--before", "4")
            #expect(try await cluster.succeed("audit", "verify").hasPrefix("records 4 to"))
            try await checkSavedExport(cluster)
        }
    }

    /// Checks an export that an editor of Windows has saved.
    private func checkSavedExport(_ cluster: TestCluster) async throws {
        let (file, export) = (cluster.folder + "/log", try await cluster.succeed("audit", "export"))
        let saved = "\u{FEFF}" + export.replacingOccurrences(of: "\n", with: " \r\n") + "\r\n"
        try Data(saved.utf8).write(to: URL(filePath: file))
        #expect(try await cluster.succeed("audit", "verify", file).hasPrefix("records 4 to"))
        try export.write(toFile: file, atomically: false, encoding: .utf16)
        #expect(try await cluster.failure("audit", "verify", file).contains("save it as UTF-8"))
    }

    @Test func `a node notices that the chain has lost its end`() async throws {
        try await TestCluster.with(nodes: 1) { cluster in
            let data = cluster.data(of: "n1")
            try await cluster.cluster("stop")
            _ = await Binary.shell("cp -a \(data)/cell-0 \(data)/old")
            func savedHead() async -> String { await Binary.shell("cat \(data)/audit-head") }
            let oldHead = await savedHead()
            try await cluster.cluster("start")
            #expect(try await cluster.comesToShow("boot 2", "audit", "list"))
            // The node remembers its record only after it has read the answer to the write.
            #expect(await Eventually.holds { await savedHead() != oldHead })
            try await cluster.cluster("stop")
            _ = await Binary.shell("rm -r \(data)/cell-0; mv \(data)/old \(data)/cell-0")
            try await cluster.cluster("start")
            #expect(try await cluster.comesToShow("boot 3", "audit", "list"))
            #expect(
                try await cluster.failure("audit", "verify").contains("has lost its former record"))
        }
    }

    @Test func `on a full disk the node serves reads, and records them later`() async throws {
        try await TestCluster.with(nodes: 1, options: ["enable-fault-injection"]) { cluster in
            try await cluster.succeed("put", "kept", "1")
            try await cluster.succeed("audit", "mode", "default", "all")
            try await withTenonClient(
                endpoints: [cluster.endpoints], certificates: cluster.certificates,
                configuration: Patience.client
            ) { client in
                try await client.injectFault(FaultOrder(.disk(DiskDisorder(.fill))), on: NodeID(1))
                var generator = SeededGenerator(seed: 1)
                let noise = (0..<1 << 20).map { _ in UInt8(truncatingIfNeeded: generator.next()) }
                #expect(
                    await Eventually.holds {
                        _ = try? await client.keyspace("default").put(
                            "noise", noise, timeout: .seconds(5))
                        _ = try? await client.keyspace("default").get("other", timeout: .seconds(5))
                        return cluster.log(of: "n1").contains("the audit log is not writable")
                    })
                #expect(try await cluster.succeed("get", "kept") == "1\n")
                try await client.clearFaults(on: NodeID(1))
            }
            #expect(try await cluster.comesToShow("get", "audit", "list", "--key", "kept"))
            try await cluster.succeed("audit", "verify")
        }
    }
}
