import TenonCore
import TenonText
import TenonWire

extension StatusReport {
    /// The report as text: the verdict, the nodes, their problems, their space, and the replicas.
    package var table: String {
        let security = nodes.lazy.compactMap { $0.status?.security }.first ?? "unknown"
        let verdict = verdict()
        var (general, ofNodes) = ([Finding](), [Finding]())
        for finding in verdict?.findings ?? [] where finding.kind.severity == .warning {
            switch finding.kind {
            case .node, .faultInjection, .backupDamaged, .backupLate, .standbyBehind,
                .standbyDiffers:
                general.append(finding)
            default: ofNodes.append(finding)
            }
        }
        let holders = nodes.flatMap { $0.status?.tablets ?? [] }.holderLines
        let parts: [[String]] =
            [
                ["security: \(security)"], verdict?.lines ?? [], pairLine, encryptionLine, modeLine,
                general.lines, repair?.remarks ?? [], comparisonLine, ["", nodeTable],
                ofNodes.lines, ["", spaceTable], holders, ["", tabletTable],
            ]
        return parts.joined().joined(separator: "\n")
    }

    private var pairLine: [String] { pair.map { ["pair: \($0.summary)"] } ?? [] }

    private var comparisonLine: [String] { comparison.map { [$0.text] } ?? [] }

    private var encryptionLine: [String] {
        encryption.plan == nil ? [] : ["at rest: \(encryption.summary)"]
    }

    /// The mode of the cluster, unless it is normal.
    private var modeLine: [String] {
        mode.flatMap { $0 == .normal ? nil : ["mode: \($0.rawValue)"] } ?? []
    }

    private var nodeTable: String {
        let header = [
            "node", "address", "state", "boot", "disk free", "log", "flushed", "longest turn",
        ]
        let rows = nodes.map { node -> [String] in
            let first = [node.node.name, node.node.addresses.joined(separator: "+")]
            guard let status = node.status else {
                return first + ["unreachable"] + [String](repeating: "-", count: header.count - 3)
            }
            let counters = status.counters
            return first + [
                status.state, "\(status.boot)",
                ByteSize.rounded(counters.diskFreeBytes),
                ByteSize.rounded(counters.logBytesReserved),
                ByteSize.rounded(counters.tabletBytesOnDisk),
                "\(counters.longestTurnMicroseconds / 1_000) ms",
            ]
        }
        return TextTable(header: header, rows: rows).description
    }

    private var spaceTable: String {
        let rows = nodes.compactMap(\.status).filter { $0.tablets.contains { $0.space != nil } }
            .map { [$0.name] + $0.space.cells + [ByteSize.rounded($0.counters.diskReserveBytes)] }
        return TextTable(header: ["node"] + ReplicaSpace.header + ["disk reserve"], rows: rows)
            .description
    }

    private var tabletTable: String {
        let header = [
            "tablet", "node", "role", "term", "log", "applied", "lag", "log digest",
            "content digest", "health",
        ]
        var rows: [[String]] = []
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
        return TextTable(header: header, rows: rows).description
    }
}
