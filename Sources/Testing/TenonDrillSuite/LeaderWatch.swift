import TenonClient
import TenonCore
import TenonLocalCluster
import TenonWire

/// Polls all nodes for the tablets that they lead, to measure when and how often leadership moves.
final class LeaderWatch: Sendable {
    /// The first report that a node leads a tablet in a term.
    struct Claim: Hashable, Sendable {
        var at: Instant
        var term: UInt64
        var node: NodeID
    }

    private let claims = Locked<[TabletID: [Claim]]>([:])
    /// The pause between two requests to the same node.
    private static let pause = Duration.milliseconds(20)
    /// The pause between two looks at the list of nodes.
    private static let pauseForNewNodes = Duration.milliseconds(100)

    /// Watches all nodes until `isStopped`, including nodes that join meanwhile. Each node has its
    /// own task, so a node that does not answer delays no other node.
    func run(_ session: DrillSession, until isStopped: StopFlag) async {
        await withDiscardingTaskGroup { group in
            var watched: Set<NodeID> = []
            while !isStopped.isSet {
                for node in session.cluster.numbers where watched.insert(node).inserted {
                    group.addTask { await self.ask(node, session.probe, until: isStopped) }
                }
                // The polling interval.
                _ = try? await Task.sleep(for: LeaderWatch.pauseForNewNodes)
            }
        }
    }

    private func ask(_ node: NodeID, _ probe: ClusterProbe, until isStopped: StopFlag) async {
        while !isStopped.isSet {
            if let status = await probe.status(of: node) {
                note(status, at: DrillClock.now)
            }
            // The polling interval.
            _ = try? await Task.sleep(for: LeaderWatch.pause)
        }
    }

    private func note(_ status: NodeStatus, at now: Instant) {
        claims.withLock { claims in
            // The leader of the directory does not count, because the load uses only data tablets.
            for tablet in status.dataTablets where tablet.role == "leader" {
                let claim = Claim(at: now, term: tablet.term, node: status.node)
                // A term has only one leader, so only the first report counts.
                let isKnown = claims[tablet.tablet]?.contains { $0.term == claim.term } ?? false
                if !isKnown { claims[tablet.tablet, default: []].append(claim) }
            }
        }
    }

    /// The recorded reports of each tablet.
    var all: [TabletID: [Claim]] { claims.withLock { $0 } }

    /// The changes of leadership after a fault.
    struct Findings: Hashable, Sendable {
        /// The number of new terms with a leader, on the tablet with the most such terms.
        var changes = 0
        /// The time until every tablet had another leader than before the fault; nil if a tablet
        /// kept its leader.
        var allElsewhereAfter: TimeSpan?

        init(
            _ claims: [TabletID: [Claim]], since fault: Instant,
            without pauses: MachinePauses = .none
        ) {
            var latest: TimeSpan? = .zero
            for claims in claims.values {
                let ordered = claims.sorted { $0.term < $1.term }
                let before = ordered.last { $0.at < fault }
                let after = ordered.filter { $0.at >= fault && $0.term > before?.term ?? 0 }
                changes = max(changes, after.count { !pauses.explainsElection(at: $0.at) })
                let other = after.first { $0.node != before?.node }
                guard let other, let known = latest else {
                    latest = nil
                    continue
                }
                latest = max(known, pauses.unpaused(fault..<other.at).length)
            }
            allElsewhereAfter = latest
        }
    }
}
