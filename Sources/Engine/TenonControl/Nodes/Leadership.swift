package import TenonCore
import TenonNodeLoop
import TenonPeers
package import TenonRaft
import TenonReplica
import TenonReplicaHost
import TenonWire

/// Decides how eagerly this node leads, and hands its leaderships to other nodes.
package final class Leadership {
    private let loop: NodeLoop
    private let peers: Peers
    private let tablets: TabletTable
    private let idle: IdleGroups
    private let health: NodeHealth

    /// The term in which this node led each tablet that it tries to hand over before a stop.
    private var termsAtStop: [TabletID: Term] = [:]

    init(
        _ loop: NodeLoop, _ peers: Peers, _ tablets: TabletTable, _ idle: IdleGroups,
        _ health: NodeHealth
    ) {
        self.loop = loop
        self.peers = peers
        self.tablets = tablets
        self.idle = idle
        self.health = health
    }

    /// The election priority of this node's replicas.
    ///
    /// Replicas of a drained or sick node stand for election late, because the directory would soon
    /// move their leadership away. If the node's clock is wrong, they stand last (Rule S2).
    package var priority: LeaderPriority {
        if loop.clock.agreed.state.isOwnClockWrong { return .last }
        let isServing = loop.cluster.directory.node(loop.id).map { $0.state == .serving } ?? true
        guard isServing, health.sickness == nil else { return .drained }
        return loop.cluster.directory.repair.troubles(of: loop.id).contains(.crashLoop)
            ? .remote : .first
    }

    /// Passes the current ``priority`` and the settings of the directory to all replicas. If a
    /// tablet has another voter in a more preferred city, its priority is lower.
    func renewReplicas() {
        tablets.renewSettings(from: loop, priority: priority)
        loop.wantTurn()
    }

    /// Hands the leadership of a tablet to `node`, at the request of the directory's leader.
    ///
    /// The directory does not know which replicas are quarantined, and can name the same one again
    /// and again. So if this node must not lead, and `node` does not take over, another node does.
    package func handOver(_ id: TabletID, to node: NodeID, now: Instant) {
        guard let tablet = tablets.prepare(id), tablet.isLeader,
            let target = tablet.membership.incoming.first(where: { $0.node == node })
        else { return }
        let directory = loop.cluster.directory
        func mayLead(_ node: NodeID) -> Bool { directory.node(node)?.state == .serving }
        let isServing = mayLead(loop.id)
        if isServing, health.fitness(of: node) < health.fitness(of: loop.id) { return }
        // An idle group counts all followers as heard, and a late order would still be obeyed.
        if isServing, peers.heartbeats.isSilent(node, now: now) { return }
        // A node with a wrong clock would hand the leadership back at once (Rule S2).
        if isServing, peers.heartbeats.isClockDoubtful(on: node) { return }
        if isServing, peers.wouldLoseDirectQuorum(of: tablet.membership, under: node, now: now) {
            return
        }
        // The directory repeats a request that fails, while it is needed.
        if isServing || !tablet.status.wasLate(target),
            tablet.perform(.handOver(to: target, now: now))
        {
            return loop.wantTurn()
        }
        guard !isServing else { return }
        tablet.handOver(now: now, to: mayLead)
        loop.wantTurn()
    }

    /// Follows a change of this node's health.
    package func follow(_ advice: NodeHealth.Advice, now: Instant) {
        if advice.hasNewPriority { renewReplicas() }
        if advice.shouldHandOver { handOverToFitterNodes(now: now) }
    }

    /// Hands each leadership to a voter on a fitter node, if there is one.
    private func handOverToFitterNodes(now: Instant) {
        let own = health.fitness(of: loop.id)
        let fitter = loop.cluster.directory.nodes.filter {
            $0.state == .serving && !$0.isWitness && health.fitness(of: $0.id) > own
                && !peers.heartbeats.isClockDoubtful(on: $0.id)
                && !peers.heartbeats.isSilent($0.id, now: now)
        }.map(\.id)
        for tablet in tablets.all where tablet.isLeader {
            let successors = tablet.membership.incoming.map(\.node).filter {
                fitter.contains($0)
                    && !peers.wouldLoseDirectQuorum(of: tablet.membership, under: $0, now: now)
            }
            guard !successors.isEmpty else { continue }
            idle.wake(tablet, now: now)
            tablet.handOver(now: now, to: successors.contains)
            loop.wantTurn()
        }
    }

    /// Hands over all leaderships before a graceful stop. If a tablet comes back in a later term,
    /// because its new leader stops as well, this node keeps the leadership.
    package func handOverAll(now: Instant) {
        precondition(loop.isStopping, "node \(loop.id) hands over all tablets before it stops")
        for tablet in tablets.all where tablet.isLeader {
            let first = termsAtStop[tablet.id] ?? tablet.term
            termsAtStop[tablet.id] = first
            guard first == tablet.term else { continue }
            idle.wake(tablet, now: now)
            tablet.handOver(now: now)
            tablets.touch(tablet)
        }
        loop.wantTurn()
    }
}
