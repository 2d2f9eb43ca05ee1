import Foundation
import TenonTestTraits
import Testing

/// Keys, values and secrets with a known text must appear in no output and on no wire.
@Suite(.serialized, .clusterSlot, .hangLimit, .needs(.releaseProgram))
struct CanaryTests {
    private static let key = "canary-key-16byt"
    private static let value = "canary-value"

    @Test func `logs, errors, status, audit, metrics and bundles contain no key, value or secret`()
        async throws
    {
        try await TestCluster.with(options: ["log-level=trace", "slow=1ms"]) { cluster in
            let (key, value) = (Self.key, Self.value)
            try await cluster.succeed("audit", "mode", "default", "strict")
            try await cluster.succeed(
                "access", "role", "create", "narrow", "--allow", "default:other read")
            let narrow = try await cluster.client("narrow", roles: "narrow")
            let token = try await cluster.succeed("access", "token", "create", "admin")
                .trimmingCharacters(in: .newlines)
            let asAdmin = narrow.environment.merging(["TENON_TOKEN": token]) { $1 }
            let put = Patience.added(to: ["put", key, value])
            #expect(try await Binary.run(put, environment: asAdmin).exitCode == 0)
            try await cluster.succeed("tablet", "split", "default", "--at", key)
            try await cluster.succeed("cert", "renew", "n1")
            var outputs = try await [
                narrow.failure("put", key, value), narrow.failure("get", key),
                narrow.failure("scan", "--prefix", key), narrow.failure("tablet", "list"),
                cluster.failure("tablet", "split", "2", "--at", key),
            ]
            #expect(try await cluster.comesToShow("denied  scan", "audit", "list", "--key", key))
            outputs += try await [
                cluster.succeed("status", "--json"), cluster.succeed("access", "list"),
                cluster.succeed("cert", "show"), cluster.succeed("audit", "list", "--json"),
            ]
            outputs += try await observations(of: cluster, writingWith: token)
            let records = try await cluster.succeed("audit", "export").split(separator: "\n")
                .compactMap { Data(base64Encoded: String($0)) }
            outputs +=
                records.map { String(decoding: $0, as: UTF8.self) }
                + ["n1", "n2", "n3"].map(cluster.log)
            let privateKey = try String(
                contentsOfFile: cluster.folder + "/certs/n1/node.key", encoding: .utf8
            ).split(separator: "\n")[2]
            for canary in [key, value, token, String(privateKey)] {
                #expect(
                    !records.isEmpty
                        && outputs.filter { Array($0.utf8).contains(Array(canary.utf8)) } == [])
            }
            // Data is not encrypted at rest, but secrets are not stored at all.
            #expect(
                await Binary.shell("grep -rlF -e \(token) -e \(privateKey) \(cluster.folder)/n?")
                    == "")
            let limits = await Binary.shell(
                "cat /proc/$(cut -d' ' -f1 \(cluster.folder)/n1/pid)/limits")
            #expect(limits.contains(/core file size +0 +0/))
        }
    }

    /// Uses the canaries over HTTP, and returns everything that a monitor can see.
    private func observations(of cluster: TestCluster, writingWith token: String) async throws
        -> [String]
    {
        let link = try await cluster.succeed("console").trimmingCharacters(in: .newlines)
            .components(separatedBy: "/console#token=")
        func curl(_ path: String, as token: String, _ options: String = "") async -> String {
            await Binary.shell(
                "curl -s -H 'Authorization: Bearer \(token)' \(options) \(link[0])\(path)")
        }
        let (key, put) = ("/v1/kv/default/\(Self.key)", "-X PUT -d \(Self.value)")
        // A hundred writes at once are certainly slow.
        #expect(await curl(key + "[1-100]", as: token, put + " --parallel").contains("version"))
        var outputs = [await curl(key, as: link[1], put), await curl(key + "?x", as: token)]
        #expect(
            try await cluster.comesToShow(
                #""op":"put","keyspace":"default""#, "slow", "--json", "--last", "1000"))
        for path in [
            "/metrics", "/v1/cluster", "/v1/overview", "/v1/events", "/v1/slow", "/v1/load",
            "/v1/day",
        ] {
            outputs.append(await curl(path, as: link[1], "--fail"))
        }
        outputs += try await load(of: cluster) {
            await curl(key, as: token, put + " -H 'If-None-Match: *'")
        }
        let bundle = cluster.folder + "/bundle.tar"
        #expect(try await cluster.succeed("debug", "bundle", "--out", bundle).contains("3 of 3"))
        outputs.append(await Binary.shell("tar --extract --to-stdout --file \(bundle)"))
        #expect(!outputs.contains("") && outputs.last?.contains("tenon_requests_total") == true)
        return outputs
    }

    /// Returns the load as the duties without rights for data see it, while a reader sees the canary.
    private func load(of cluster: TestCluster, collide: () async -> String)
        async throws -> [String]
    {
        let olga = try await cluster.client("olga", roles: "operator", "auditor", "security")
        var hidden: [String] = []
        try #require(
            await Eventually.holds {
                _ = await collide()
                hidden = try await [olga.succeed("top"), olga.succeed("top", "--json")]
                let shown = try await cluster.succeed("top")
                return hidden[0].contains("key with conflicts") && hidden[0].contains("busy key")
                    && shown.components(separatedBy: Self.key).count > 3
            })
        #expect(hidden[0].contains("HTTP at node/"))
        for _ in 0..<5 { _ = try await olga.failure("get", "guess") }
        try #require(await Eventually.holds { try await cluster.succeed("top").contains("olga") })
        #expect(try await !cluster.succeed("top", "--rows", "32").contains("guess"))
        return hidden
    }

    /// The run without TLS proves that the capture would show a leak.
    @Test(.needs(.root), arguments: [false, true])
    func `a capture shows keys and values only without TLS`(isInsecure: Bool) async throws {
        try await TestCluster.with(options: isInsecure ? ["insecure"] : []) { cluster in
            let ports = cluster.endpoints.split(separator: ",").map {
                "port " + $0.split(separator: ":")[1]
            }
            let (file, messages) = (cluster.folder + "/capture", cluster.folder + "/tcpdump")
            let filter = ports.joined(separator: " or ")
            let capture = try Process.run(
                URL(filePath: "/bin/bash"),
                arguments: ["-c", "exec tcpdump -i lo -U -w - \(filter) > \(file) 2> \(messages)"])
            defer { kill(capture.processIdentifier, SIGKILL) }
            func has(_ text: String, in path: String) -> Bool {
                FileManager.default.contents(atPath: path)?.range(of: Data(text.utf8)) != nil
            }
            try #require(await Eventually.holds { has("listening", in: messages) })
            try await cluster.succeed("put", Self.key, Self.value)
            try await cluster.succeed("get", Self.key)
            RawConnection(to: try #require(UInt16(ports[0].dropFirst(5))))?.send(
                Array("end of the capture".utf8))
            try #require(await Eventually.holds { has("end of the capture", in: file) })
            #expect(
                [has(Self.key, in: file), has(Self.value, in: file)] == [isInsecure, isInsecure])
        }
    }
}
