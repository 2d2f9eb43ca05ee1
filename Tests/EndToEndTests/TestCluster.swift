import Foundation
import TenonClient
import TenonCore
import TenonWire
import Testing

/// A cluster of real processes in a folder of its own, stopped at the end of the test.
struct TestCluster: Sendable {
    let folder: String
    let endpoints: String
    /// The folder of the client `admin`; empty if the nodes run with `--insecure`.
    var certificates: String

    var environment: [String: String] {
        ["TENON_ENDPOINTS": endpoints, "TENON_CERTS": certificates, "TENON_CA": folder + "/certs"]
    }

    /// The smallest files that a node takes, so that segments fill and are recycled and
    /// memtables flush within a test.
    private static let smallFiles = [
        ("segment-bytes", "\(segmentBytes)"), ("segments", "5"),
        ("memtable-bytes", "1048576"), ("retained-log-bytes", "1048576"),
    ]
    static let segmentBytes = 9 << 20

    /// Starts a cluster, runs `body` and leaves no process behind, whatever happens.
    static func with(
        nodes: Int = 3, tablets: Int = 1, host: String = "127.0.0.1",
        options: [String] = [], topology: String? = nil, folderSuffix: String = "",
        _ body: (TestCluster) async throws -> Void
    ) async throws {
        let folder = NSTemporaryDirectory() + "tenon-e2e-\(UUID().uuidString)" + folderSuffix
        var failure: (any Error)?
        do {
            try await body(
                try await start(
                    in: folder,
                    places: topology.map { ["--topology", $0] } ?? ["--nodes", "\(nodes)"],
                    tablets: tablets, host: host, options: options))
        } catch {
            failure = error
            tellLogs(in: folder, nodes: nodes)
        }
        // A task of its own also stops the nodes of a cancelled test.
        _ = await Task { try? await Binary.run(["cluster", "stop", "--dir", folder]) }.value
        try? FileManager.default.removeItem(atPath: folder)
        if let failure { throw failure }
    }

    /// What the nodes said last, for whoever looks into a failed test: the folder goes.
    private static func tellLogs(in folder: String, nodes: Int) {
        for node in 1...nodes {
            let log = try? String(contentsOfFile: "\(folder)/n\(node)/log", encoding: .utf8)
            let lines = (log ?? "").split(separator: "\n").suffix(8).joined(separator: "\n")
            print("end of the log of n\(node) in \(folder):\n\(lines)")
        }
    }

    private static func start(
        in folder: String, places: [String], tablets: Int, host: String, options: [String]
    ) async throws -> TestCluster {
        let files = smallFiles.filter { file in !options.contains { $0.hasPrefix(file.0 + "=") } }
        let started = try await Binary.run(
            [
                "cluster", "start", "--dir", folder, "--base-port", "0", "--tablets", "\(tablets)",
                "--host", host, "--json", "--serve-option", "allow-volatile",
            ] + places
                + (files.map { "\($0)=\($1)" } + options).flatMap { ["--serve-option", $0] })
        try #require(started.exitCode == 0, "\(started.errors)")
        let answer = try JSONDecoder().decode(Started.self, from: Data(started.output.utf8))
        return TestCluster(
            folder: folder, endpoints: answer.endpoints.joined(separator: ","),
            certificates: answer.certs ?? "")
    }

    private struct Started: Decodable {
        var endpoints: [String]
        var certs: String?
    }

    /// Runs a client command on this cluster. A command that is to time out needs `--timeout`.
    func tenon(_ arguments: String..., input: String = "") async throws -> Binary.Result {
        try await tenon(arguments: arguments, input: input)
    }

    func tenon(arguments: [String], input: String = "") async throws -> Binary.Result {
        try await Binary.run(
            Patience.added(to: arguments), environment: environment, input: input)
    }

    /// Runs `tenon pipe`. Each line that begins with an ID gets ``Patience`` as its timeout.
    func pipe(_ requests: String) async throws -> Binary.Result {
        let patient = "{\"timeoutMs\":\(Patience.seconds * 1_000),\"id\":"
        return try await tenon(
            "pipe", input: requests.replacingOccurrences(of: "{\"id\":", with: patient))
    }

    /// Runs a client command that must succeed, and returns its output.
    @discardableResult
    func succeed(_ arguments: String..., sourceLocation: SourceLocation = #_sourceLocation)
        async throws -> String
    {
        let result = try await tenon(arguments: arguments)
        try #require(
            result.exitCode == 0, "\(arguments): \(result.errors)", sourceLocation: sourceLocation)
        return result.output
    }

    /// Runs a client command that must fail, and returns its message.
    func failure(_ arguments: String...) async throws -> String {
        let result = try await tenon(arguments: arguments)
        return result.exitCode == 0 ? "no failure" : result.errors
    }

    /// Whether the output of a command contains `text`, now or within ``Patience``.
    func comesToShow(_ text: String, _ arguments: String...) async throws -> Bool {
        try await Eventually.holds { try await tenon(arguments: arguments).output.contains(text) }
    }

    /// Whether the log of a node contains `text`, now or within ``Patience``.
    func comesToLog(_ text: String, on node: String) async -> Bool {
        await Eventually.holds { log(of: node).contains(text) }
    }

    /// Creates a certificate with roles, and returns the cluster as this client sees it.
    func client(_ name: String, roles: String...) async throws -> TestCluster {
        try await succeed("cert", "client", name)
        for role in roles { try await succeed("access", "grant", name, role) }
        var view = self
        view.certificates = "\(folder)/certs/\(name)"
        return view
    }

    /// Runs a command of `tenon cluster` on this cluster; it must succeed.
    @discardableResult
    func cluster(_ arguments: String...) async throws -> String {
        let result = try await Binary.run(["cluster"] + arguments + ["--dir", folder])
        try #require(result.exitCode == 0, "cluster \(arguments): \(result.errors)")
        return result.output.trimmingCharacters(in: .whitespacesAndNewlines)
    }

    /// Starts a node again, and returns when the node answers clients.
    func restart(_ node: String) async throws {
        try await cluster("restart", node)
        let isUp = try await Eventually.holds {
            try await tenon("status", "--endpoints", endpoint(of: node)).exitCode == 0
        }
        try #require(isUp, "\(node) does not answer: \(log(of: node))")
    }

    /// Waits until all nodes have the leader's present directory. Commands such as `explain` and
    /// `tablet list` ask any node, which may not know of an acknowledged change yet.
    func awaitDirectory() async throws {
        try await withTenonClient(
            endpoints: endpoints.components(separatedBy: ","), certificates: certificates,
            configuration: Patience.client
        ) { client in
            let newest = try await client.describeAtLeader()
            let isSpread = await Eventually.holds {
                await client.awaitDirectory(newest.version, on: newest.nodes).isEmpty
            }
            try #require(isSpread)
        }
    }

    /// Waits until a drill would begin. The drill itself waits only briefly for a whole cluster.
    func awaitReadiness(for drill: [String]) async throws {
        let isWhole = try await Eventually.holds {
            try await tenon(arguments: drill + ["--dry-run"]).exitCode == 0
        }
        try #require(isWhole)
    }

    /// Waits until all three nodes have applied each acknowledged write, and not only a majority.
    func awaitLevelReplicas() async throws {
        let areLevel = try await Eventually.holds {
            let report = try await report()
            return report.nodes.allSatisfy(\.hasAuditReplica)
                && report.replicas.values.allSatisfy {
                    $0.count == 3 && Set($0.map(\.applied)).count == 1
                }
        }
        try #require(areLevel)
    }

    /// The node that led when this was called, killed with SIGKILL.
    func killLeader() async throws -> String {
        let said = try await cluster("kill", "leader")
        return String(said.prefix { $0 != " " })
    }

    /// Standard error of a node, up to now. A thread of its own writes the lines, so a line can
    /// follow long after its event: see ``comesToLog(_:on:)``.
    func log(of node: String) -> String {
        (try? String(contentsOfFile: "\(folder)/\(node)/log", encoding: .utf8)) ?? ""
    }

    func data(of node: String) -> String { "\(folder)/\(node)/data" }

    /// The `HOST:PORT` of `n1`, `n2`, ….
    func endpoint(of node: String) -> String {
        let place = Int(node.dropFirst()) ?? 1
        return endpoints.split(separator: ",").map(String.init)[place - 1]
    }

    /// What the nodes say of themselves, asked at `nodes` or at all.
    func report(
        at nodes: [String] = ["n1", "n2", "n3"]
    ) async throws -> ClusterReport {
        let result = try await tenon(arguments: [
            "status", "--json", "--endpoints", nodes.map(endpoint).joined(separator: ","),
        ])
        try #require(result.exitCode == 0, "\(result.errors)")
        return try JSONDecoder().decode(ClusterReport.self, from: Data(result.output.utf8))
    }

    /// A node of this cluster that is started by hand: with another folder, at another address.
    func serve(_ node: String, data: String, listen: String? = nil) throws -> RunningProcess {
        let list = endpoints.split(separator: ",").enumerated().map { "n\($0 + 1)=\($1)" }
        let files = TestCluster.smallFiles.flatMap { ["--\($0)", $1] }
        return try RunningProcess(
            [
                "serve", "--name", node, "--data", data, "--listen", listen ?? endpoint(of: node),
                "--cluster", list.joined(separator: ","), "--allow-volatile", "--node-certs",
                "\(folder)/certs/\(node)", "--founding-wait", "3s",
            ] + files)
    }
}

/// What `tenon status --json` says, so far as tests look at it.
struct ClusterReport: Decodable, Sendable {
    struct Node: Decodable, Sendable {
        var name: String
        var reachable: Bool
        var state: String?
        var warnings: [String]?
        var auditTablet: Int?
        var counters: [String: UInt64]?
        var peers: [Peer]?
        var tablets: [Tablet]?

        /// Its replica of the first data tablet.
        var firstData: Tablet? { tablets?.first { $0.tablet == 2 } }

        /// Whether its replica of the audit log has begun, which can be after the cluster serves.
        var hasAuditReplica: Bool {
            (tablets ?? []).contains { $0.tablet == auditTablet && $0.applied > 0 }
        }
    }

    struct Peer: Decodable, Sendable {
        var node: Int
        var connected: Bool
        var problem: String
    }

    struct Tablet: Decodable, Sendable {
        var tablet: Int
        var role: String
        var applied: UInt64
        var flushed: UInt64
        var bytesOnDisk: UInt64
        var logDigest: String
        var contentDigest: String
        var health: String
    }

    var nodes: [Node]

    subscript(name: String) -> Node? { nodes.first { $0.name == name } }

    /// The replicas of all nodes by data tablet; 1 is the directory's.
    var replicas: [Int: [Tablet]] {
        let all = nodes.flatMap { node in
            (node.tablets ?? []).filter { $0.tablet > 1 && $0.tablet != node.auditTablet }
        }
        return Dictionary(grouping: all, by: \.tablet)
    }
}
