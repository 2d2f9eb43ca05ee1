import Foundation
import TenonTestTraits
import Testing

/// An option that an operator omits or misspells changes nothing in silence.
@Suite(.serialized, .clusterSlot, .hangLimit, .needs(.releaseProgram))
struct OmissionTests {
    @Test func `a change keeps what it does not name, and a revocation misses nothing`()
        async throws
    {
        try await TestCluster.with(nodes: 1) { cluster in
            try await alterRole(cluster)
            try await revoke(cluster)
            try await cluster.succeed("repair", "on", "--after", "17m")
            #expect(try await cluster.succeed("repair", "on").contains("17m"))
            try await cluster.succeed("cert", "client", "gate", "--host", "gate.example")
            try await cluster.succeed("cert", "client", "gate")
            let twice = try await cluster.tenon("cert", "node", "--cluster", "a=h:1,a=h:2")
            #expect(twice.errors.contains("a stands twice"), "\(twice)")
            let shown = try await Binary.run(
                ["cert", "show", "--json", "--certs", cluster.folder + "/certs/gate"],
                environment: ["TENON_ENDPOINTS": ""])
            #expect(shown.output.contains("gate.example"), "\(shown)")
        }
    }

    private func alterRole(_ cluster: TestCluster) async throws {
        func run(_ words: String...) async throws -> String {
            let result = try await cluster.tenon(arguments: ["access"] + words)
            try #require(result.exitCode == 0, "\(result)")
            return result.output
        }
        _ = try await run(
            "role", "create", "guest", "--allow", "default read,scan", "--until",
            "2099-01-02T00:00:00Z", "--scan-limit", "1234", "--purpose", "survey")
        _ = try await run("grant", "temp", "guest")
        _ = try await run("role", "alter", "guest", "--allow", "default:sh/ read,scan")
        let narrowed = try await run("show", "temp")
        #expect(
            ["sh/", "2099-01-02", "1234", "survey"].allSatisfy(narrowed.contains), "\(narrowed)")
        _ = try await run("role", "alter", "guest", "--until", "never")
        let endless = try await run("show", "temp")
        #expect(endless.contains("sh/") && !endless.contains("2099"), "\(endless)")
        _ = try await run("grant", "temp", "guest", "--until", "2098-01-02T00:00:00Z")
        _ = try await run("grant", "temp", "guest")
        #expect(try await run("show", "temp").contains("2098-01-02"))
    }

    private func revoke(_ cluster: TestCluster) async throws {
        for words in [
            ["revoke", "tmep"], ["token", "revoke", "tmep"], ["role", "drop", "geust"],
        ] {
            #expect(try await cluster.tenon(arguments: ["access"] + words).exitCode == 2)
            #expect(
                try await cluster.tenon(arguments: ["access"] + words + ["--if-exists"]).exitCode
                    == 0)
        }
        let file = cluster.folder + "/token"
        _ = await Binary.shell(
            "umask 022; '\(Binary.path)' access token create temp --timeout \(Patience.seconds)s "
                + "--endpoints \(cluster.endpoints) --certs '\(cluster.certificates)' > '\(file)'")
        #expect(
            try FileManager.default.attributesOfItem(atPath: file)[.posixPermissions] as? Int
                == 0o600)
        func get(token: String) async throws -> Binary.Result {
            try await Binary.run(
                Patience.added(to: ["get", "sh/1"]),
                environment: cluster.environment.merging(["TENON_TOKEN": token]) { $1 })
        }
        let token = try String(contentsOfFile: file, encoding: .utf8).trimmingCharacters(
            in: .newlines)
        #expect(try await get(token: token).exitCode == 1)
        #expect(try await get(token: "").exitCode == 64)
        try await cluster.succeed("cert", "revoke", "temp")
        #expect(try await get(token: token).errors.contains("denied"))
    }

    @Test func `a founder whose disk is not mounted founds no second cluster`() async throws {
        try await TestCluster.with(nodes: 1) { cluster in
            try await cluster.cluster("stop")
            let empty = cluster.folder + "/unmounted"
            let node = try RunningProcess([
                "serve", "--name", "n1", "--data", empty, "--listen", cluster.endpoints,
                "--cluster",
                "n1=" + cluster.endpoints, "--node-certs", cluster.folder + "/certs/n1",
                "--allow-volatile",
            ])
            defer { node.kill() }
            try #require(await node.comesToSay("shows that this node had data"))
            #expect(await node.finish().exitCode == 2)
            #expect(!FileManager.default.fileExists(atPath: empty))
        }
    }
}
