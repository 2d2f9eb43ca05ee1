import TenonText
import TenonWire

/// The findings of `tenon status`, as far as this node sees them without asking the others.
extension MetricsPage {
    mutating func addFindings() {
        let nodes = reading.directory.nodes.compactMap { node -> StatusReport.Node? in
            let isOwn = node.id == status.node
            guard isOwn || check.down.contains(node.id) else { return nil }
            return StatusReport.Node(node: node, status: isOwn ? status : nil, problem: "")
        }
        let findings = Verdict(reading.directory, check, nodes).findings
        page.begin(.gauge, "findings", "Findings of `tenon status`, as far as this node sees them.")
        let byKind = Dictionary(grouping: findings, by: \.kind)
        for kind in Finding.Kind.allCases {
            page.add(
                byKind[kind]?.count ?? 0, ["kind": kind.name, "severity": kind.severity.rawValue])
        }
        let stopped = Set(findings.filter(\.kind.isOutage).flatMap(\.keyspaces))
        let keyspaces =
            reading.directory.keyspaces.map { (id: $0.id, name: $0.name) } + [(.directory, "")]
        page.begin(.gauge, "keyspace_stopped", "1 if a failure has stopped the keyspace's writes.")
        for (label, members) in byLabel(keyspaces, { $0.id }) where !members.isEmpty {
            let isStopped = members.contains {
                stopped.contains($0.id.isSystem ? reading.directory.label(of: $0.id) : $0.name)
            }
            page.add(isStopped ? 1 : 0, ["keyspace": label])
        }
    }
}
