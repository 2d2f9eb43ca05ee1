import TenonCore
import TenonWire

/// The nodes for which a long command no longer waits: they are silent, and the cluster has lost
/// them too. Each question to such a node would cost a wait.
struct AbsentNodes {
    /// The time in which a node may come back before it counts as absent.
    static let grace = Duration.seconds(2)

    /// The absent nodes, as the last report has them.
    private(set) var all: [StatusReport.Node] = []
    private var lostSince: [NodeID: ContinuousClock.Instant] = [:]

    /// Takes the newest report. An absence ends when the other nodes hear the node again.
    mutating func update(from report: StatusReport, at now: ContinuousClock.Instant) {
        let lost = report.nodes.filter { $0.status == nil && report.lost.contains($0.node.id) }
        let starts = lost.map { ($0.node.id, lostSince[$0.node.id] ?? now) }
        lostSince = Dictionary(uniqueKeysWithValues: starts)
        // A minority may be cut off itself, and would then never report the return of the others.
        let isTrusted = 2 * lost.count <= report.nodes.count
        all = zip(lost, starts).filter { isTrusted && $1.1 + Self.grace <= now }.map(\.0)
    }
}
