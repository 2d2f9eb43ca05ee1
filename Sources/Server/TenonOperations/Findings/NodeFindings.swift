import TenonCore
import TenonWire

/// Finds the problems of single nodes and links.
struct NodeFindings {
    let directory: Directory
    let lost: Set<NodeID>
    let nodes: [StatusReport.Node]

    var all: [Finding] {
        warnings + faultInjection + silent + sick + links + clocks + damage
    }

    private var statuses: [NodeStatus] { nodes.compactMap(\.status) }

    /// The nodes' own warnings. A full quota is a finding of its keyspace instead.
    private var warnings: [Finding] {
        statuses.flatMap { status in
            status.problems.filter { $0.kind != .quota }.map {
                Finding(kind: .node($0.kind), nodes: [status.name], reason: $0.text)
            }
        }.sorted { $0.reason < $1.reason }
    }

    private var faultInjection: [Finding] {
        let open = statuses.filter { $0.counters.faultInjection > 0 }
        guard !open.isEmpty else { return [] }
        let counts = open.map { "\($0.name) (\($0.counters.faultInjection - 1) in force)" }
        let reason = "fault injection: on at " + counts.joined(separator: ", ")
        return [Finding(kind: .faultInjection, nodes: open.map(\.name), reason: reason)]
    }

    private var silent: [Finding] {
        nodes.filter { $0.status == nil }.map {
            Finding(
                kind: .nodeSilent, nodes: [$0.node.name],
                reason: "\($0.node.name): \($0.problem)"
                    + (lost.contains($0.node.id) ? "" : "; the other nodes reach it"))
        }
    }

    /// The nodes that their peers have found stalled or slow.
    private var sick: [Finding] {
        let warning = Set(statuses.filter(\.hasStalledDisk).map(\.node))
        return directory.repair.nodes.compactMap { record in
            let isStalled = record.troubles.contains(.stalled)
            guard isStalled || record.troubles.contains(.slow), !warning.contains(record.id),
                let name = directory.node(record.id)?.name
            else { return nil }
            return Finding(
                kind: isStalled ? .node(.diskStalled) : .nodeSlow, nodes: [name],
                reason: "\(name) answers, but \(isStalled ? "makes no progress" : "is too slow")",
                remedies: [.checkHost([name])])
        }
    }

    /// The missing links between nodes that both answer.
    private var links: [Finding] {
        let names = Dictionary(statuses.map { ($0.node, $0.name) }) { one, _ in one }
        return statuses.flatMap { status in
            status.peers.filter { !$0.isConnected }.compactMap { peer in
                names[peer.node].map {
                    Finding(
                        kind: .linkMissing, nodes: [status.name, $0],
                        reason: "\(status.name) has no link to \($0): \(peer.problem)")
                }
            }
        }
    }

    /// The nodes whose clock is wrong, and those whose agreed clock is unknown or stopped (Rule S2).
    private var clocks: [Finding] {
        statuses.filter { $0.clock.state != "agreed" }.map { status in
            let clock = status.clock
            let isAhead = clock.aheadMilliseconds > 0
            let hasStepped = clock.isStopped && clock.stepMilliseconds != 0
            return Finding(
                kind: hasStepped ? .clockStopped : isAhead ? .timeAhead : .clockWrong,
                nodes: [status.name], reason: "\(status.name): clock \(clock.state)",
                remedies: [hasStepped ? .acceptClock : .look(["clock", "show"])])
        }
    }

    private var damage: [Finding] {
        statuses.compactMap { status in
            status.tablets.first { $0.health != "whole" }.map {
                Finding(
                    kind: .replicaDamaged, nodes: [status.name],
                    reason: "\(status.name), tablet \($0.tablet): \($0.health)")
            }
        }
    }
}

extension NodeStatus {
    /// Whether the node says that a write of its log does not end.
    var hasStalledDisk: Bool { problems.contains { $0.kind == .diskStalled } }
}
