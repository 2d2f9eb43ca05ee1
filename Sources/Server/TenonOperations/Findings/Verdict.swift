import TenonCore
import TenonWire

/// All findings of a cluster, the worst first.
package struct Verdict: Sendable {
    /// The largest number of findings about keyspaces in the text.
    private static let printedMax = 20

    package let findings: [Finding]
    /// Whether the asking principal sees only some keyspaces.
    private let isPartial: Bool

    /// - Parameter nodes: the nodes that were asked. A single node judges by its own status.
    /// - Complexity: O(tablets + replicas).
    init(_ directory: Directory, _ check: TopologyCheck, _ nodes: [StatusReport.Node]) {
        isPartial = directory.isClipped
        if let migration = Self.migration(in: directory, nodes) {
            findings = [migration]
            return
        }
        let keyspaces = KeyspaceFindings(directory, check, nodes.compactMap(\.status)).all
        let ofNodes = NodeFindings(directory: directory, lost: check.down, nodes: nodes)
        let time = nodes.compactMap(\.status?.clock.time).min()
        let ofPair = directory.pairFindings(at: nodes.clusterTime)
        let all = Self.merged(keyspaces + ofPair + ofNodes.all + directory.backupFindings(at: time))
        findings = Finding.Severity.allCases.flatMap { severity in
            all.filter { $0.kind.severity == severity }
        }
    }

    /// Returns the only finding while all answering nodes wait for a migration (Rule U3). They send
    /// no heartbeats, so the other findings would call them lost.
    private static func migration(in directory: Directory, _ nodes: [StatusReport.Node]) -> Finding?
    {
        let statuses = nodes.compactMap(\.status)
        guard statuses.allSatisfy({ $0.state == "forming" && $0.folderLogic < .oldestLive }),
            let reason = statuses.first?.unreadyReasons.first
        else { return nil }
        let names = directory.keyspaces.filter { !$0.isDropped }.map {
            $0.id.isSystem ? directory.label(of: $0.id) : $0.name
        }
        return Finding(
            kind: .notStarted, keyspaces: names.isEmpty ? ["all keyspaces"] : names,
            nodes: nodes.filter { $0.status == nil }.map(\.node.name), reason: reason)
    }

    /// Joins the findings that differ only in their keyspace, and the equal warnings of nodes.
    private static func merged(_ findings: [Finding]) -> [Finding] {
        var result: [Finding] = []
        var places: [Finding: Int] = [:]
        for finding in findings {
            var key = finding
            (key.keyspaces, key.nodes) = ([], finding.keyspaces.isEmpty ? [] : finding.nodes)
            guard let place = places[key] else {
                places[key] = result.count
                result.append(finding)
                continue
            }
            result[place].keyspaces += finding.keyspaces
            if finding.keyspaces.isEmpty { result[place].nodes += finding.nodes }
        }
        return result
    }

    /// Returns the names of the keyspaces that have a finding of this severity.
    package func keyspaces(_ severity: Finding.Severity) -> [String] {
        Set(findings.filter { $0.kind.severity == severity }.flatMap(\.keyspaces)).sorted()
    }

    /// `stopped`, `atRisk` or `serving`.
    var name: String {
        findings.first.flatMap { $0.keyspaces.isEmpty ? nil : $0.kind.severity.rawValue }
            ?? "serving"
    }

    /// The verdict, and the findings about keyspaces.
    var lines: [String] {
        let (stopped, atRisk) = (keyspaces(.stopped), keyspaces(.atRisk))
        let serving = isPartial ? "all keyspaces that you may see serve" : "all keyspaces serve"
        let summary = [
            stopped.isEmpty ? serving : "stopped: \(stopped.listed)",
            atRisk.isEmpty ? nil : "at risk: \(atRisk.listed)",
        ]
        let serious = findings.filter { $0.kind.severity != .warning }
        let omitted = serious.count - Self.printedMax
        return ["verdict: " + summary.compactMap { $0 }.joined(separator: "; ")]
            + serious.prefix(Self.printedMax).lines
            + (omitted > 0 ? ["`tenon status --json` lists \(omitted) more findings"] : [])
    }
}

extension Collection<Finding> {
    /// The findings as text. Neighbours with the same steps share them.
    var lines: [String] {
        let all = Array(self)
        return all.indices.flatMap { place in
            let finding = all[place]
            let label =
                switch finding.kind.severity {
                case .stopped: "STOPPED: "
                case .atRisk: "AT RISK: "
                case .warning: ""
                }
            let next = all.dropFirst(place + 1).first
            let isShared = next?.kind == finding.kind && next?.remedies == finding.remedies
            guard !isShared, !finding.remedies.isEmpty else { return [label + finding.text] }
            return [label + finding.text] + finding.remedies.map { "  next: \($0.text)" }
                + ["  runbook: /console/runbooks#\(finding.kind.runbook)"]
        }
    }
}
