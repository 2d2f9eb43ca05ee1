import Foundation
import TenonAuthority
import TenonCore
import TenonSecurity
import TenonTestTraits
import TenonText
import TenonWire
import Testing

/// Connections that a real node must refuse, each with the message that the other end gets.
@Suite(.serialized, .clusterSlot, .hangLimit, .needs(.releaseProgram))
struct TLSRefusalTests {
    /// Connects with `openssl s_client`, sends `bytes`, and returns its output when the node
    /// closes.
    private func connect(
        to cluster: TestCluster, _ options: String, sending bytes: [UInt8] = Array("NONSENSE".utf8)
    ) async throws -> String {
        try Data(bytes).write(to: URL(filePath: cluster.folder + "/input"))
        return await Binary.shell(
            "cd \(cluster.folder)/certs; timeout \(Patience.seconds) openssl s_client -ign_eof "
                + "-CAfile ca.pem -connect \(cluster.endpoint(of: "n1")) \(options) < ../input")
    }

    private func options(_ files: String) -> String {
        "-alpn tenon/1 -cert \(files).pem -key \(files).key"
    }

    private func peerHello(as node: UInt32) -> [UInt8] {
        let identity = PeerIdentity(
            cluster: .none, node: NodeID(node), folder: FolderID(high: 1, low: 1),
            boot: BootNumber(1), nonce: 1, epoch: .first, hasEntries: false, logPosition: 0,
            memberListDigest: 0)
        var writer = ByteWriter(appendingTo: Preface.peer)
        writer.frame(.peerHello) {
            PeerHello(stream: .consensus, receiver: NodeID(1), identity: identity).encode(to: &$0)
        }
        return writer.take()
    }

    @Test func `plaintext, another CA, an expired and a revoked certificate are refused`()
        async throws
    {
        try await TestCluster.with(nodes: 1) { cluster in
            #expect(
                try await cluster.failure("get", "a", "--insecure").contains(
                    "denied: this cluster requires TLS: give --certs DIR"))

            let (own, other) = (
                Authority(cluster.folder + "/certs"), Authority(cluster.folder + "/other")
            )
            try other.create()
            let stranger = CertificateFolder(other.path + "/admin")
            // The client refuses the node's CA. With the right ca.pem, it refuses the node's
            // domain.
            for (authorities, reason) in try [
                (other.trusted(), "from another authority"), (own.trusted(), "another cluster"),
            ] {
                try stranger.authoritiesFile.write(authorities.pem())
                #expect(
                    try await cluster.failure("get", "a", "--certs", stranger.path).contains(reason)
                )
            }
            #expect(
                try await connect(to: cluster, options(stranger.path + "/client")).contains(
                    "unknown ca"))

            let past = WallTime(milliseconds: WallTime.now.milliseconds - 60_000)
            for (time, words) in [
                (past, "expired on"), (WallTime.now.later(by: .days(365)), "is not valid before"),
            ] {
                try own.issueFolder(
                    for: .client("admin"), in: stranger.path, lifetime: .seconds(1), at: time)
                let message = try await cluster.failure("get", "a", "--certs", stranger.path)
                #expect(
                    message.contains("the certificate \(words)")
                        && message.contains("this machine's clock says"))
            }

            let payments = try await cluster.client("payments", roles: "all-data")
            try await payments.succeed("put", "a", "1")
            try await cluster.succeed("cert", "revoke", "payments")
            #expect(
                try await payments.failure("get", "a").contains(/certificate \w+ was revoked on/))
            #expect(try await cluster.comesToShow("was revoked on", "audit", "list", "--denied"))
        }
    }

    @Test func `a certificate proves only its own name`() async throws {
        try await TestCluster.with { cluster in
            try await cluster.succeed("cert", "node", "--number", "9")
            let cases: [(files: String, node: UInt32, message: String)] = [
                ("admin/client", 2, "client/admin may not act as node 2"),
                ("n3/node", 2, "node/3 may not act as node 2"),
                ("node-9/node", 9, "node 9 is not another member"),
            ]
            for (files, node, message) in cases {
                #expect(
                    try await connect(to: cluster, options(files), sending: peerHello(as: node))
                        .contains(message))
            }
            #expect(
                try await cluster.failure("get", "a", "--certs", cluster.folder + "/certs/n2")
                    .contains("is a node"))
        }
    }

    @Test
    func `only TLS 1.3 with a certificate and our protocol passes, and no session can be resumed`()
        async throws
    {
        try await TestCluster.with(nodes: 1) { cluster in
            let admin = options("admin/client")
            let accepted = try await connect(to: cluster, admin + " -sess_out session")
            #expect(
                accepted.contains("TLSv1.3") && accepted.contains("Verify return code: 0")
                    && !accepted.contains("alert"))
            #expect(!FileManager.default.fileExists(atPath: cluster.folder + "/certs/session"))
            #expect(
                try await connect(to: cluster, admin + " -tls1_2").contains(
                    "alert protocol version"))
            #expect(
                try await connect(to: cluster, "-alpn tenon/1").contains(
                    "alert certificate required"))
            #expect(
                try await connect(to: cluster, admin + " -alpn h2").contains(
                    "alert no application protocol"))
            #expect(
                try await connect(to: cluster, admin.replacing("-alpn tenon/1", with: "")).contains(
                    "does not offer the protocol"))
        }
    }

    @Test func `silent and slow handshakes lock nobody out, and end`() async throws {
        try await TestCluster.with(nodes: 1) { cluster in
            let port = try #require(UInt16(cluster.endpoints.split(separator: ":")[1]))
            let slow = try (0..<200).map { _ in try #require(RawConnection(to: port)) }
            for connection in slow.prefix(100) { connection.send([0x16, 3, 1, 2, 0, 1]) }
            try await cluster.succeed("put", "a", "1")
            #expect(
                try await Eventually.holds {
                    try await cluster.report(at: ["n1"]).nodes[0].counters?["connectionsRefused"]
                        ?? 0 >= 200
                })
            #expect(slow.allSatisfy { $0.isClosedByPeer() })
        }
    }
}
