import TenonCore
package import TenonText
package import TenonWire

/// The settings and the progress of re-replication, for people and for scripts.
package struct RepairReport: Sendable {
    private let record: RepairRecord
    private let names: [String]
    private let directory: Directory

    package init(_ directory: Directory) {
        (self.directory, record) = (directory, directory.repair)
        names = record.nodes.map { directory.node($0.id)?.name ?? "node \($0.id)" }
    }

    /// `on`, `paused` or `off`.
    var state: String {
        guard record.delay > .zero else { return "off" }
        return record.pausedUntil == nil ? "on" : "paused"
    }

    /// The settings as a line of text.
    package var settings: String {
        guard record.delay > .zero else { return "repair: off; `tenon repair on` turns it on" }
        return record.pausedUntil.map {
            "repair: paused until \($0.secondsText), then after \(record.delay.text) of silence"
        }
            ?? "repair: on, after \(record.delay.text) of silence"
    }

    /// A line for each node with a problem.
    package var progress: [String] {
        let isStopped = isKeyspaceStopped
        return zip(names, record.nodes).map { name, node in
            let problem = node.troubles.named.first?.text ?? "has a problem"
            return "repair: \(name) \(problem): \(outlook(of: node, named: name, isStopped))"
        }
    }

    /// Whether the troubled nodes stop a keyspace, whose tablets then cannot change their members.
    private var isKeyspaceStopped: Bool {
        guard !record.nodes.isEmpty else { return false }
        let silent = Set(record.nodes.filter { $0.troubles.contains(.absent) }.map(\.id))
        let check = TopologyCheck(directory, down: silent, missing: MissingReplicas(directory, []))
        return !check.stoppedKeyspaces.isEmpty
    }

    /// The lines for the status and the console; empty if repair is on and has no work.
    var remarks: [String] { (state != "on" ? [settings] : []) + progress }

    private func outlook(of node: RepairRecord.Node, named name: String, _ isStopped: Bool)
        -> String
    {
        let count = "\(node.copies - node.copiesLeft) of \(node.copies) copies are replaced"
        let first = "a keyspace is stopped, so first follow `tenon status`"
        let removal = isStopped ? first : "if it is lost for good, run `tenon node remove \(name)`"
        let isStalled = node.troubles.contains(.stalled)
        let isOut = isStalled || node.troubles.contains(.absent)
        return switch node.phase {
        case .unneeded where node.troubles.contains(.crashLoop):
            "it gets no leaderships until it has run for a minute"
        case .unneeded where node.troubles.contains(.slow):
            "it gets no leaderships or copies; check its processor quota and its host"
        case .unneeded: "new replicas avoid it"
        case .waiting where isStalled:
            "its \(node.copiesLeft) copies are replaced after \(record.delay.text) without "
                + "progress; check its disk"
        case .waiting:
            "its \(node.copiesLeft) copies are replaced after \(record.delay.text) of silence"
        case .copying: count
        case .done: "no tablet needs it" + (isOut ? "; \(removal)" : "")
        case .blocked where isStopped: "\(count); \(first)"
        case .blocked: "\(count); the others lack a fitting node or a majority: add a node"
        case .off: "\(count); repair is off"
        case .paused: "\(count); repair is paused"
        case .drained: "it is drained, so it keeps its copies; \(removal)"
        case .cityLost where isStalled:
            "no node of its city works, so it keeps its copies; \(removal)"
        case .cityLost: "its whole city is silent, so it keeps its copies; \(removal)"
        }
    }

    /// The report as JSON.
    package var json: JSON {
        let nodes = zip(names, record.nodes).map { name, node -> JSON in
            [
                "name": .string(name), "troubles": .strings(node.troubles.named.map(\.name)),
                "phase": .string("\(node.phase)"), "copies": .integer(node.copies),
                "copiesLeft": .integer(node.copiesLeft),
            ]
        }
        return [
            "state": .string(state), "afterMs": .integer(record.delay.wholeMilliseconds),
            "pausedUntilMs": record.pausedUntil.map { .integer($0.milliseconds) } ?? .null,
            "nodes": .array(nodes), "remarks": .strings(remarks),
        ]
    }
}

extension RepairRecord.Troubles {
    /// The words for each problem, the worst first.
    fileprivate static let words: [(trouble: Self, name: String, text: String)] = [
        (.dead, "dead", "is dead"), (.absent, "absent", "is silent"),
        (.stalled, "stalled", "has a stalled disk"),
        (.full, "full", "has a full disk"), (.nearlyFull, "nearlyFull", "has a nearly full disk"),
        (.crashLoop, "crashLoop", "is in a crash loop"),
        (.slow, "slow", "is much slower than its peers"),
        (.lowSpace, "lowSpace", "is low on space"),
    ]

    fileprivate var named: [(trouble: Self, name: String, text: String)] {
        Self.words.filter { contains($0.trouble) }
    }
}

extension MetricsPage {
    mutating func addRepair() {
        let nodes = reading.directory.repair.nodes
        page.gauge(
            "repair_enabled", "1 unless repair is off or paused.",
            RepairReport(reading.directory).state == "on" ? 1 : 0)
        page.begin(.gauge, "repair_copies_left", "Voters on silent, stalled or nearly full nodes.")
        for phase in RepairRecord.Phase.allCases where phase != .unneeded && phase != .done {
            let left = nodes.filter { $0.phase == phase }.reduce(0) { $0 + $1.copiesLeft }
            page.add(left, ["phase": "\(phase)"])
        }
        page.begin(
            .gauge, "nodes_troubled", "Nodes that are silent, sick, short of space, or crashing.")
        for (trouble, name, _) in RepairRecord.Troubles.words {
            page.add(nodes.count { $0.troubles.contains(trouble) }, ["trouble": name])
        }
    }
}
