import TenonCore
import TenonWire

/// Decides from the statuses of the nodes whether exactly the planned nodes are lost.
///
/// The view of the nodes counts, not the view of the drill's machine. A node is *lost* if no chain
/// of answered heartbeats connects it with the largest group of the nodes that should remain.
struct LossWatch: Sendable {
    /// The time for which a state must last before it counts. A busy node misses heartbeats.
    static let steadyTime = TimeSpan.seconds(2)
    /// The number of looks in which a state must appear before it counts.
    static let steadyLooks = 3

    private let nodes: [Directory.Node]
    private let planned: Set<NodeID>
    private let boots: [NodeID: BootNumber]
    /// The nodes whose newest state does not count yet.
    private var changing: [NodeID: (since: Instant, looks: Int)] = [:]
    private var returned: Set<NodeID> = []

    /// The nodes that are lost now.
    private(set) var lost: Set<NodeID> = []
    /// The nodes that have been lost or restarted at any time.
    private(set) var struck: Set<NodeID> = []

    init(planned: Set<NodeID>, before: ClusterHealth) {
        self.planned = planned
        nodes = before.directory.nodes
        boots = Dictionary(before.statuses.map { ($0.node, $0.boot) }) { one, _ in one }
    }

    /// Whether all planned nodes are lost.
    var isConfirmed: Bool { planned.isSubset(of: lost) }
    /// Whether the last look agrees with ``lost``.
    var isSteady: Bool { changing.isEmpty }
    /// The names of the planned nodes that are not lost.
    var spared: String { names(planned.subtracting(lost)) }

    /// The reason to end the fault at once; nil if there is none.
    var violation: String? {
        if lost.count == nodes.count {
            return "no remaining node answers: the fault has hit other nodes, or this machine"
        }
        let others = struck.subtracting(planned)
        if !others.isEmpty { return "the fault has hit other nodes: \(names(others))" }
        return returned.isEmpty ? nil : "\(names(returned)) came back before the repair"
    }

    /// Takes the answers of all nodes that have answered.
    mutating func saw(_ statuses: [NodeStatus], at now: Instant) {
        struck.formUnion(statuses.filter { $0.boot != boots[$0.node] }.map(\.node))
        let present = remainingGroup(statuses)
        for node in nodes.map(\.id) {
            let (since, looks) = changing.removeValue(forKey: node) ?? (now, 0)
            guard present.contains(node) == lost.contains(node) else { continue }
            if looks + 1 < Self.steadyLooks || now.since(since) < Self.steadyTime {
                changing[node] = (since, looks + 1)
            } else if lost.remove(node) != nil {
                returned.insert(node)
            } else {
                lost.insert(node)
                struck.insert(node)
            }
        }
    }

    private func remainingGroup(_ statuses: [NodeStatus]) -> Set<NodeID> {
        var groups: [Set<NodeID>] = []
        for status in statuses {
            let own = Set(status.peers.filter(\.isAnswering).map(\.node) + [status.node])
            let joined = groups.filter { !$0.isDisjoint(with: own) }.reduce(own) { $0.union($1) }
            groups = groups.filter { $0.isDisjoint(with: own) } + [joined]
        }
        return groups.filter { !$0.isSubset(of: planned) }.max { $0.count < $1.count } ?? []
    }

    private func names(_ ids: Set<NodeID>) -> String {
        nodes.filter { ids.contains($0.id) }.map(\.name).joined(separator: ", ")
    }
}
