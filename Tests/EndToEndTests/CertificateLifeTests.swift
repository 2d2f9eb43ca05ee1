import Foundation
import TenonClient
import TenonCore
import TenonSecurity
import TenonTestTraits
import TenonWire
import Testing

/// Certificates of real nodes and clients that change, break and expire.
@Suite(.serialized, .clusterSlot, .hangLimit, .needs(.releaseProgram))
struct CertificateLifeTests {
    @Test func `a client is disconnected on the date, and returns with new files`() async throws {
        try await TestCluster.with(nodes: 1) { cluster in
            let payments = try await cluster.client("payments", roles: "all-data")
            let hasExpiredInUse = try await Eventually.holds(doublingSeconds: 5) { lifetime in
                try await cluster.succeed("cert", "client", "payments", "--for", "\(lifetime)s")
                return try await withTenonClient(
                    endpoints: [cluster.endpoints], certificates: payments.certificates
                ) { client in
                    func problem() async -> String? {
                        do { try await client.keyspace("default").put("a", "1") } catch {
                            return "\(error)"
                        }
                        return nil
                    }
                    guard await problem() == nil else { return false }
                    #expect(
                        await Eventually.holds {
                            await problem()?.contains("the certificate expired on") == true
                        })
                    // The node looks for warnings once per second, and only until the date.
                    let warning = "client/payments expires within a day"
                    guard cluster.log(of: "n1").contains(warning) else { return false }
                    try await cluster.succeed("cert", "client", "payments")
                    #expect(await Eventually.holds { await problem() == nil })
                    return true
                }
            }
            #expect(hasExpiredInUse)
        }
    }

    @Test func `a renewal adds the address at which the node answers`() async throws {
        try await TestCluster.with(nodes: 1) { cluster in
            try await cluster.succeed("cert", "renew", "n1", "--host", "n1.example")
            try #require(
                try await cluster.comesToShow("[\"n1.example\"]", "cert", "show", "--json"))
            try await cluster.succeed("cert", "renew", "n1")
            let both = "[\"n1.example\",\"127.0.0.1\"]"
            #expect(try await cluster.comesToShow(both, "cert", "show", "--json"))
        }
    }

    @Test func `links outlive expired certificates, and new files end the outage`() async throws {
        try await TestCluster.with { cluster in
            let list = "n1=a:1,n2=a:2,n3=a:3"
            let isWritten = try await Eventually.holds(doublingSeconds: 15) { lifetime in
                try await cluster.succeed(
                    "cert", "node", "--cluster", list, "--for", "\(lifetime)s")
                let restart = try await cluster.tenon(
                    "cluster", "restart", "n1", "n2", "n3", "--dir", cluster.folder)
                guard restart.exitCode == 0 else { return false }
                return try await write(to: cluster, afterExpiryIn: .seconds(lifetime))
            }
            try #require(isWritten)
            try await cluster.succeed("cert", "node", "--cluster", list)
            #expect(try await cluster.comesToShow("kept", "get", "a"))
        }
    }

    /// Connects to all nodes, and writes after their certificates have expired. Returns false if
    /// the certificates expire before the client is connected.
    private func write(to cluster: TestCluster, afterExpiryIn lifetime: Duration) async throws
        -> Bool
    {
        try await withTenonClient(
            endpoints: [cluster.endpoint(of: "n1")], certificates: cluster.certificates
        ) { client in
            for node: UInt32 in 1...3 {
                let isConnected = await Eventually.holds(within: lifetime) {
                    (try? await client.status(of: NodeID(node))) != nil
                }
                guard isConnected else { return false }
            }
            #expect(await cluster.comesToLog("node/1 has expired", on: "n1"))
            var advice = ""
            let isRefused = try await Eventually.holds {
                advice = try await cluster.failure("node", "list", "--timeout", "5s")
                return advice.contains("certificate has expired")
            }
            #expect(isRefused)
            try await client.keyspace("default").put("a", "kept", timeout: Patience.time)
            #expect(cluster.log(of: "n1").contains("tenon cert node --number 1"))
            #expect(advice.contains("cert node --number") && !advice.contains("cert renew"))
            return true
        }
    }

    @Test func `links in both directions move to a new certificate before any revocation`()
        async throws
    {
        try await TestCluster.with(nodes: 2) { cluster in
            try await cluster.succeed("put", "a", "old")
            try await cluster.succeed("cert", "node", "--cluster", "n1=a:1")
            for (name, peer) in [("n1", 2), ("n2", 1)] {
                let line = "the link to node \(peer) moves to a new certificate"
                #expect(await cluster.comesToLog(line, on: name))
            }
            try await cluster.succeed("put", "a", "new")
        }
    }

    @Test func `a node keeps its certificate while its files are broken`() async throws {
        try await TestCluster.with { cluster in
            let certs = cluster.folder + "/certs"
            _ = await Binary.shell(
                "cd \(certs); cp n1/node.* n3; truncate -s 200 n1/node.pem; rm n2/node.key; mkdir n2/node.key"
            )
            for problem in [
                "node.pem: it is no complete list", "node.key cannot be read",
                "is for node/1, and this is node/3",
            ] {
                #expect(try await cluster.comesToShow(problem, "status"), "\(problem)")
            }
            try await cluster.succeed("put", "a", "1")
            #expect(
                try await cluster.failure("cert", "renew", "n2").contains("keeps its certificates"))
            try await cluster.succeed("cert", "renew", "n1", "n3")
            try await cluster.cluster("restart", "n1")
        }
    }

    @Test func `a node whose clock jumps by two years keeps accepting clients`() async throws {
        try await TestCluster.with(options: ["enable-fault-injection"]) { cluster in
            let first = cluster.endpoint(of: "n1")
            try await withTenonClient(
                endpoints: [first], certificates: cluster.certificates,
                configuration: Patience.client
            ) {
                try await $0.injectFault(
                    FaultOrder(.clock(ClockDisorder(shiftMilliseconds: 730 * 86_400_000))),
                    on: NodeID(1))
            }
            // The counter changes each time that the node has looked at the dates.
            var seen: Set<UInt64> = []
            #expect(
                try await Eventually.holds {
                    seen.insert(
                        try await cluster.report(at: ["n1"])["n1"]?.counters?[
                            "certificateSecondsLeft"] ?? 0)
                    return seen.count > 2
                })
            try await cluster.succeed("put", "a", "1", "--endpoints", first)
        }
    }

    @Test func `the server checks duties before it injects faults or changes keys`() async throws {
        try await TestCluster.with(nodes: 1, options: ["enable-fault-injection"]) { cluster in
            for role in AccessRole.builtIn.map(\.name) {
                let view = try await cluster.client(role, roles: role)
                try await withTenonClient(
                    endpoints: [cluster.endpoints], certificates: view.certificates,
                    configuration: Patience.client
                ) { client in
                    let fault = FaultOrder(.link(LinkDisorder(peer: NodeID(2))))
                    let done = [
                        "operator": (try? await client.injectFault(fault, on: NodeID(1))) != nil,
                        "security": (try? await client.ask(.createKey, of: NodeID(1))) != nil,
                        "auditor": (try? await client.auditDigest(of: "a")) != nil,
                    ]
                    #expect(done.allSatisfy { $1 == ($0 == role) }, "\(role): \(done)")
                }
            }
        }
    }

    @Test func `a rotation waits for a node that is down, and the audit log stays whole`()
        async throws
    {
        try await TestCluster.with { cluster in
            try await cluster.cluster("kill", "n3")
            #expect(
                try await cluster.failure("cert", "ca", "rotate").contains("n3 does not answer"))
            try await cluster.restart("n3")
            let old = try await cluster.client("old", roles: "all-data")
            try await cluster.succeed("cert", "ca", "rotate")
            try await old.succeed("put", "a", "1")
            try await cluster.succeed("cert", "client", "admin")
            try await cluster.succeed("cert", "ca", "finish", "--now")
            #expect(try await old.failure("get", "a").contains("another authority"))
            let isLastStepRecorded = try await Eventually.holds {
                try await cluster.succeed("audit", "list").contains(/trusting [^,\n]+\n/)
            }
            #expect(isLastStepRecorded)
            try await cluster.succeed("audit", "verify")
        }
    }

    @Test func `a node without TLS says so, and stays on loopback`() async throws {
        try await TestCluster.with(nodes: 1, options: ["insecure"]) { cluster in
            #expect(try await cluster.succeed("status").hasPrefix("security: NONE (--insecure)"))
            try await cluster.succeed("cert", "ca")
            #expect(
                try await cluster.failure("get", "a", "--certs", cluster.folder + "/certs/admin")
                    .contains("give --insecure too"))
            let serve = [
                "serve", "--name", "n1", "--data", cluster.folder + "/new", "--allow-volatile",
                "--cluster", "n1=127.0.0.1:1",
            ]
            #expect(
                try await Binary.run(serve + ["--listen", "0.0.0.0:1", "--insecure"]).errors
                    .contains("needs TLS"))
            #expect(
                try await Binary.run(serve + ["--listen", "127.0.0.1:1"]).errors.contains(
                    "has no node.pem"))
        }
    }
}
