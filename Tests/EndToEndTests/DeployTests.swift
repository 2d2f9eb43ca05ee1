import Foundation
import TenonTestTraits
import Testing

/// `tenon deploy` with real nodes on loopback. `Tests/Deploy` adds systemd, Ansible and Kubernetes.
@Suite("A cluster from a file", .serialized, .clusterSlot, .hangLimit, .needs(.releaseProgram))
final class DeployTests {
    private let root = NSTemporaryDirectory() + "tenon-e2e-\(UUID().uuidString)"
    /// Each run has addresses of its own.
    private let network = "127.\(Int.random(in: 1...250)).\(Int.random(in: 1...250))"
    private var nodes: [String: RunningProcess] = [:]

    private var folder: String { root + "/tenon-deploy" }

    private func render(hosts: [Int], retention: String = "1h") async throws {
        let rows = hosts.map {
            #"{"name": "h\#($0)", "address": "\#(network).\#($0)", "city": "a", "dc": "d\#($0)"}"#
        }
        try FileManager.default.createDirectory(atPath: root, withIntermediateDirectories: true)
        try """
        {"hosts": [\(rows.joined(separator: ","))], "port": 17501,
         "settings": {"segment-bytes": "9MiB", "segments": 5, "allow-volatile": true},
         "keyspaces": [{"name": "accounts", "survive": "dc", "retention": "\(retention)"}],
         "persons": {"operator": "ops", "security": "keys", "auditor": "audit"},
         "backup": {"to": "s3://bucket/main"}, "gateway": {"hosts": ["h2", "h3"]}}
        """.write(toFile: root + "/cluster.json", atomically: true, encoding: .utf8)
        let result = try await Binary.run(
            ["deploy", "render", root + "/cluster.json", "--out", folder])
        try #require(result.exitCode == 0, "\(result.errors)")
    }

    /// Starts a node with its settings. Only the paths differ from those on a host.
    private func start(_ name: String, disk: String = "first", isFounding: Bool = false) throws {
        let own = "\(folder)/hosts/\(name)/nodes/\(name)"
        let (data, certificates) = ("\(root)/\(name)-\(disk)", "\(root)/\(name)-\(disk)-certs")
        try FileManager.default.copyItem(atPath: own + "/certs", toPath: certificates)
        nodes[name] = try RunningProcess(
            [
                "serve", "--config", own + "/node.json", "--data", data, "--node-certs",
                certificates, "--master-key", "file:\(own)/master.key",
            ], environment: isFounding ? ["TENON_FOUNDING_WAIT": "0s"] : [:])
    }

    private struct Answer: Decodable {
        var commands: [String]
        var joining: [String]
        var unlisted: [String]

        /// The first words of each command.
        var steps: [String] {
            commands.map { $0.split(separator: " ").dropFirst().prefix(3).joined(separator: " ") }
        }
    }

    @discardableResult
    private func apply(_ options: String..., exitCode: Int32 = 0) async throws -> Answer {
        // The variables of another cluster must not matter.
        let result = try await Binary.run(
            ["deploy", "apply", folder, "--json"] + options,
            environment: ["TENON_ENDPOINTS": "127.0.0.1:1", "TENON_CERTS": "/nonexistent"])
        try #require(result.exitCode == exitCode, "\(result.errors)")
        return try JSONDecoder().decode(Answer.self, from: Data(result.output.utf8))
    }

    /// Runs a command as the operator, or as another client.
    private func tenon(_ arguments: String, as name: String? = nil) async -> String {
        let client = name.map { "TENON_CERTS='\(folder)/ca/\($0)'" } ?? ""
        return await Binary.shell(". '\(folder)/env' && \(client) '\(Binary.path)' \(arguments)")
    }

    @Test func `the cluster follows its file through a new host, a removal and a lost disk`()
        async throws
    {
        defer {
            for node in nodes.values { node.kill() }
            try? FileManager.default.removeItem(atPath: root)
        }
        try await render(hosts: [1, 2, 3])
        for name in ["h1", "h2", "h3"] { try start(name, isFounding: true) }
        try await awaitNodes("h1", "h2", "h3", as: "admin")
        try await apply()
        #expect(try await apply().commands == [])
        #expect(
            await Eventually.holds {
                await tenon("key status", as: "keys").contains("100 % encrypted")
            })
        #expect(
            await tenon(
                "key recovery show --check '\(folder)/recovery.key'; echo exit $?", as: "keys"
            )
            .contains("exit 0"))
        #expect(await tenon("access test backup export accounts a", as: "keys").hasPrefix("yes"))
        #expect(await tenon("access test gateway write accounts a", as: "keys").hasPrefix("no"))
        let kinds = "status --json | jq -c '[.findings[].kind] | unique'"
        #expect(await Eventually.holds { await tenon(kinds).hasPrefix(#"["volatileDisk"]"#) })
        #expect(await tenon("access list", as: "admin").contains("denied"))
        _ = await tenon("cert client bank")
        #expect(await tenon("access grant bank all-data", as: "keys").contains("has the role"))
        #expect(await tenon("put --keyspace accounts alice 100", as: "bank").hasPrefix("version"))

        try await render(hosts: [2, 3, 4], retention: "2h")
        #expect(try await apply(exitCode: 1).steps == ["node invite h4"])
        #expect(try await apply(exitCode: 1).commands == [])
        try start("h4")
        try await awaitNodes("h4")
        let unconfirmed = try await apply(exitCode: 1)
        #expect(unconfirmed.steps == ["cert renew h4", "keyspace alter accounts"])
        #expect(unconfirmed.unlisted == ["h1"])
        #expect(try await apply("--remove", "h1").steps == ["node remove h1"])

        nodes["h3"]?.kill()
        try #require(
            try await Eventually.holds {
                let result = try await Binary.run(["deploy", "apply", folder, "--replace", "h3"])
                return result.errors.contains("h3 must join")
            })
        try start("h3", disk: "second")
        try await awaitNodes("h3")
        #expect(try await apply("--replace", "h3").steps == ["cert renew h3"])
        #expect(try await apply("--replace", "h3").commands == [])
        #expect(await tenon("get --keyspace accounts alice", as: "bank") == "100\n")
    }

    private func awaitNodes(_ names: String..., as client: String? = nil) async throws {
        for name in names {
            try #require(
                await Eventually.holds {
                    await tenon("node wait \(name)", as: client).contains("is ready")
                })
        }
    }
}
