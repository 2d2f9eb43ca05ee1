import TenonCore
import TenonText
import TenonWire

extension StatusReport {
    /// The report as text: the nodes, their problems, their space, and the replicas.
    package var table: String {
        let security = nodes.lazy.compactMap { $0.status?.security }.first ?? "unknown"
        let problems = nodes.filter { $0.status == nil }.map {
            "\($0.node.name): \($0.problem)"
                + (lost.contains($0.node.id) ? "" : "; the other nodes reach it")
        }
        let holders = nodes.flatMap { $0.status?.tablets ?? [] }.holderLines
        let parts: [[String]] =
            [
                ["security: \(security)"], encryptionLine, modeLine, warnings, faultInjection,
                repair?.remarks ?? [],
                comparisonLine, ["", nodeTable],
                problems,
                linkProblems, clockProblems, ["", spaceTable], holders, ["", tabletTable],
            ]
        return parts.joined().joined(separator: "\n")
    }

    private var comparisonLine: [String] { comparison.map { [$0.text] } ?? [] }

    private var encryptionLine: [String] {
        encryption.plan == nil ? [] : ["at rest: \(encryption.summary)"]
    }

    /// The mode of the cluster, unless it is normal.
    private var modeLine: [String] {
        mode.flatMap { $0 == .normal ? nil : ["mode: \($0.rawValue)"] } ?? []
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
                    [node.node.name, node.node.addresses.joined(separator: "+"), "unreachable"]
                        + [String](repeating: "-", count: rows[0].count - 3))
                continue
            }
            let counters = status.counters
            rows.append([
                node.node.name, node.node.addresses.joined(separator: "+"), status.state,
                "\(status.boot)",
                ByteSize.rounded(counters.diskFreeBytes),
                ByteSize.rounded(counters.logBytesReserved),
                ByteSize.rounded(counters.tabletBytesOnDisk),
                "\(counters.longestTurnMicroseconds / 1_000) ms",
            ])
        }
        return TextTable(header: rows[0], rows: Array(rows.dropFirst())).description
    }

    private var spaceTable: String {
        let rows = nodes.compactMap(\.status).filter { $0.tablets.contains { $0.space != nil } }
            .map { [$0.name] + $0.space.cells + [ByteSize.rounded($0.counters.diskReserveBytes)] }
        return TextTable(header: ["node"] + ReplicaSpace.header + ["disk reserve"], rows: rows)
            .description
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
