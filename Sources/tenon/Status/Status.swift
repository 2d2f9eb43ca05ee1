import ArgumentParser
import TenonClient
import TenonCore
import TenonText
import TenonWire

struct Status: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Show the state of all nodes and tablets.",
        discussion: """
            The exit code is 2 if no node answers.

            EXAMPLE
              tenon status --json
            """)

    @OptionGroup var connection: ConnectionOptions
    @Flag(help: "Print JSON.")
    var json = false

    func run() async throws {
        try await connection.withClient(defaultTimeout: .seconds(2)) { client in
            let report = try await report(client)
            print(json ? report.json.text : report.table)
            guard report.nodes.contains(where: { $0.status != nil }) else {
                Console.error("no node answers: start the nodes, or correct --endpoints")
                throw Exit.notApplied
            }
        }
    }

    private func report(_ client: TenonClient) async throws -> StatusReport {
        do throws(TenonError) {
            return try await StatusReport(asking: client)
        } catch {
            // The usual advice for this error is to run `tenon status`, which is this command.
            guard error.kind == .unavailable else { throw error }
            Console.error("\(error); start the nodes, or correct --endpoints")
            throw Exit.notApplied
        }
    }
}

/// The status reports of all nodes in a cluster.
struct StatusReport: Sendable {
    /// A node of the directory, with its status.
    struct Node: Sendable {
        let node: Directory.Node
        /// The node's answer; nil if the node did not answer.
        let status: NodeStatus?
        /// The reason why there is no status; otherwise empty.
        let problem: String
        /// Whether the client lacks the right to ask.
        var isDenied = false
    }

    let nodes: [Node]
    /// The highest applied index of each tablet. The lag of a replica is the distance to this
    /// index.
    private let appliedMax: [TabletID: UInt64]

    /// Requests the status of every node in the directory, all at the same time.
    init(asking client: TenonClient) async throws(TenonError) {
        let directory = try await client.describe()
        let answers = await withTaskGroup(of: (Int, Node).self) { group in
            for (place, node) in directory.nodes.enumerated() {
                group.addTask { (place, await StatusReport.ask(client, node)) }
            }
            var answers: [(place: Int, node: Node)] = []
            for await (place, node) in group { answers.append((place, node)) }
            return answers
        }
        if let denied = answers.first(where: \.node.isDenied),
            answers.allSatisfy({ $0.node.status == nil })
        {
            throw TenonError(.denied, .notApplied, denied.node.problem)
        }
        self.init(answers.sorted { $0.place < $1.place }.map(\.node))
    }

    init(_ nodes: [Node]) {
        self.nodes = nodes
        var appliedMax: [TabletID: UInt64] = [:]
        for tablet in nodes.flatMap({ $0.status?.tablets ?? [] }) {
            appliedMax[tablet.tablet] = max(appliedMax[tablet.tablet] ?? 0, tablet.applied)
        }
        self.appliedMax = appliedMax
    }

    private static func ask(_ client: TenonClient, _ node: Directory.Node) async -> Node {
        do throws(TenonError) {
            return Node(node: node, status: try await client.status(of: node.id), problem: "")
        } catch {
            return Node(
                node: node, status: nil, problem: error.message, isDenied: error.kind == .denied)
        }
    }

    private func lag(_ tablet: NodeStatus.Tablet) -> UInt64 {
        (appliedMax[tablet.tablet] ?? 0) - tablet.applied
    }
}

extension StatusReport {
    /// The report as JSON, for scripts.
    var json: JSON {
        let security = nodes.lazy.compactMap { $0.status?.security }.first ?? "unknown"
        return [
            "security": .string(security),
            "cluster": nodes.lazy.compactMap { $0.status?.cluster }.first
                .map { .string($0.description) } ?? .null,
            "nodes": .array(nodes.map(json)),
        ]
    }

    private func json(_ node: Node) -> JSON {
        var members: [JSON.Member] = [
            .init("node", .integer(node.node.id.rawValue)), .init("name", .string(node.node.name)),
            .init("address", .string(node.node.address)),
            .init("locality", .string(node.node.locality)),
            .init("reachable", .bool(node.status != nil)),
        ]
        guard let status = node.status else {
            return .object(members + [.init("problem", .string(node.problem))])
        }
        members += [
            .init("state", .string(status.state)), .init("security", .string(status.security)),
            .init("warnings", .array(status.warnings.map(JSON.string))),
            .init("faultInjection", .bool(status.counters.faultInjection > 0)),
            .init("faultsInForce", .integer(max(1, status.counters.faultInjection) - 1)),
            .init("boot", .integer(status.boot.rawValue)),
            .init("epoch", .integer(status.epoch.rawValue)),
            .init("uptimeMs", .integer(status.uptimeMilliseconds)),
            .init("counters", StatusReport.json(status.counters)),
            .init("clock", status.clock.json),
            .init("peers", .array(status.peers.map(StatusReport.json))),
            .init("auditTablet", .integer(status.auditTablet.rawValue)),
            .init("tablets", .array(status.tablets.map(json))),
        ]
        return .object(members)
    }

    private static func json(_ counters: NodeStatus.Counters) -> JSON {
        let named: [(String, UInt64)] = [
            ("logSyncs", counters.logSyncs), ("logBytesWritten", counters.logBytesWritten),
            ("logSegmentsUsed", counters.logSegmentsUsed),
            ("logSegmentsTotal", counters.logSegmentsTotal),
            ("logBytesReserved", counters.logBytesReserved),
            ("tabletBytesOnDisk", counters.tabletBytesOnDisk),
            ("storeBytesWritten", counters.storeBytesWritten),
            ("diskFreeBytes", counters.diskFreeBytes),
            ("memoryResidentBytes", counters.memoryResidentBytes),
            ("cpuMicroseconds", counters.cpuMicroseconds),
            ("longestTurnMicroseconds", counters.longestTurnMicroseconds),
            ("longestTurnCpuMicroseconds", counters.longestTurnCPUMicroseconds),
            ("clientConnections", counters.clientConnections), ("requests", counters.requests),
            ("elections", counters.elections), ("snapshotsSent", counters.snapshotsSent),
            ("snapshotsInstalled", counters.snapshotsInstalled),
            ("snapshotBytesHeldMax", counters.snapshotBytesHeldMax),
            ("damagedEntries", counters.damagedEntries),
            ("appliesDelayed", counters.appliesDelayed),
            ("scrubbedBytes", counters.scrubbedBytes),
            ("messagesRelayed", counters.messagesRelayed),
            ("groupsResting", counters.groupsResting), ("answerBytes", counters.answerBytes),
            ("clockHandOvers", counters.clockHandOvers), ("clockStops", counters.clockStops),
            ("untimelyEntries", counters.untimelyEntries),
            ("entriesRepaired", counters.entriesRepaired),
            ("tabletsRepaired", counters.tabletsRepaired),
            ("storesRebuilt", counters.storesRebuilt),
            ("storeBytesTaken", counters.storeBytesTaken),
            ("storeBytesWaiting", counters.storeBytesWaiting),
            ("writesHeld", counters.writesHeld), ("cacheHits", counters.cacheHits),
            ("cacheMisses", counters.cacheMisses),
            ("writeMemoryBytes", counters.writeMemoryBytes),
            ("connectionsRefused", counters.connectionsRefused),
            ("requestsDenied", counters.requestsDenied),
            ("certificateSecondsLeft", counters.certificateSecondsLeft),
            ("auditBytesWaiting", counters.auditBytesWaiting),
            ("auditEventsLost", counters.auditEventsLost),
        ]
        return .object(named.map { .init($0.0, .integer($0.1)) })
    }

    private static func json(_ peer: NodeStatus.Peer) -> JSON {
        [
            "node": .integer(peer.node.rawValue), "connected": .bool(peer.isConnected),
            "roundTripMicros": .integer(peer.roundTripMicroseconds),
            "problem": .string(peer.problem),
        ]
    }

    private func json(_ tablet: NodeStatus.Tablet) -> JSON {
        [
            "tablet": .integer(tablet.tablet.rawValue), "role": .string(tablet.role),
            "term": .integer(tablet.term), "leader": .integer(tablet.leader.rawValue),
            "first": .integer(tablet.first), "last": .integer(tablet.last),
            "commit": .integer(tablet.commit), "applied": .integer(tablet.applied),
            "flushed": .integer(tablet.flushed), "lag": .integer(lag(tablet)),
            "lastVersion": .string("\(tablet.lastVersion)"),
            "historyFloor": .string("\(tablet.historyFloor)"),
            "oldestScan": .string("\(tablet.oldestScan)"),
            "logDigest": .string(hexadecimal(tablet.logDigest, digits: 16)),
            "contentDigest": .string(hexadecimal(tablet.contentDigest, digits: 16)),
            "contentDigestVersion": .string("\(tablet.contentDigestVersion)"),
            "bytesOnDisk": .integer(tablet.bytesOnDisk), "sessions": .integer(tablet.sessions),
            "health": .string(tablet.health),
        ]
    }
}

extension StatusReport {
    /// The report as text: a table of the nodes, a list of problems, and a table of the replicas.
    var table: String {
        let security = nodes.lazy.compactMap { $0.status?.security }.first ?? "unknown"
        let problems = nodes.filter { $0.status == nil }.map { "\($0.node.name): \($0.problem)" }
        let parts =
            [
                ["security: \(security)"], warnings, faultInjection, ["", nodeTable], problems,
                linkProblems, clockProblems, ["", tabletTable],
            ]
        return parts.joined().joined(separator: "\n")
    }

    /// The warnings of all nodes, each once.
    private var warnings: [String] { Set(nodes.flatMap { $0.status?.warnings ?? [] }).sorted() }

    /// A warning that names the nodes with fault injection, which is only for tests.
    private var faultInjection: [String] {
        let open = nodes.compactMap { node -> String? in
            guard let count = node.status?.counters.faultInjection, count > 0 else { return nil }
            return "\(node.node.name) (\(count - 1) in force)"
        }
        return open.isEmpty ? [] : ["fault injection: on at " + open.joined(separator: ", ")]
    }

    /// The missing links between nodes that both answer, with the reasons.
    private var linkProblems: [String] {
        nodes.flatMap { node -> [String] in
            (node.status?.peers ?? []).compactMap { peer in
                let other = nodes.first { $0.node.id == peer.node }
                guard !peer.isConnected, other?.status != nil else { return nil }
                return "\(node.node.name) has no link to \(other?.node.name ?? "\(peer.node)"): "
                    + peer.problem
            }
        }
    }

    /// The nodes whose clock is wrong, and the nodes whose agreed clock is unknown or stopped
    /// (Rule S2).
    private var clockProblems: [String] {
        nodes.compactMap { node in
            guard let clock = node.status?.clock, clock.state != "agreed" else { return nil }
            return "\(node.node.name): clock \(clock.state)"
        }
    }

    private var nodeTable: String {
        var rows = [
            ["node", "address", "state", "boot", "disk free", "log", "tablets", "longest turn"]
        ]
        for node in nodes {
            guard let status = node.status else {
                rows.append(
                    [node.node.name, node.node.address, "unreachable"]
                        + [String](repeating: "-", count: rows[0].count - 3))
                continue
            }
            let counters = status.counters
            rows.append([
                node.node.name, node.node.address, status.state, "\(status.boot)",
                ByteSize.rounded(counters.diskFreeBytes),
                ByteSize.rounded(counters.logBytesReserved),
                ByteSize.rounded(counters.tabletBytesOnDisk),
                "\(counters.longestTurnMicroseconds / 1_000) ms",
            ])
        }
        return TextTable(header: rows[0], rows: Array(rows.dropFirst())).description
    }

    private var tabletTable: String {
        var rows = [
            [
                "tablet", "node", "role", "term", "log", "applied", "lag", "log digest",
                "content digest", "health",
            ]
        ]
        let replicas = nodes.flatMap { node in
            (node.status?.tablets ?? []).map { (node.node.name, $0) }
        }
        for (name, tablet) in replicas.sorted(by: { ($0.1.tablet, $0.0) < ($1.1.tablet, $1.0) }) {
            rows.append([
                "\(tablet.tablet)", name, tablet.role, "\(tablet.term)",
                "\(tablet.first)-\(tablet.last)", "\(tablet.applied)", "\(lag(tablet))",
                hexadecimal(tablet.logDigest, digits: 16),
                tablet.contentDigestVersion == .zero
                    ? "-" : hexadecimal(tablet.contentDigest, digits: 16),
                tablet.health,
            ])
        }
        return TextTable(header: rows[0], rows: Array(rows.dropFirst())).description
    }
}
