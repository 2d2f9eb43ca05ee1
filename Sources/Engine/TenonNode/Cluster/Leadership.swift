import TenonCore
import TenonRaft
import TenonWire

/// Decides how eagerly this node leads, and hands its leaderships to other nodes.
final class Leadership: NodeComponent {
    /// The term in which this node led each tablet that it tries to hand over before a stop.
    private var termsAtStop: [TabletID: Term] = [:]

    /// The election priority of this node's replicas.
    ///
    /// Replicas of a drained or sick node stand for election late, because the directory would soon
    /// move their leadership away. If the node's clock is wrong, they stand last (Rule S2).
    var priority: LeaderPriority {
        if clock.agreed.state.isOwnClockWrong { return .last }
        let isServing = cluster.directory.node(id).map { $0.state == .serving } ?? true
        guard isServing, owner.health.sickness == nil else { return .drained }
        return cluster.directory.repair.troubles(of: id).contains(.crashLoop) ? .remote : .first
    }

    /// Applies the current ``priority`` to all tablets. If a tablet has another voter in a
    /// more preferred city, its priority is lower.
    func applyPriority() {
        let own = priority
        for tablet in tablets.all where tablet.follow(own) { tablets.touch(tablet) }
    }

    /// Hands the leadership of a tablet to `node`, at the request of the directory's leader.
    ///
    /// The directory does not know which replicas are quarantined, and can name the same one again
    /// and again. So if this node must not lead, and `node` does not take over, another node does.
    func handOver(_ id: TabletID, to node: NodeID, now: Instant) {
        guard let tablet = tablets.prepare(id), tablet.isLeader,
            let target = tablet.membership.incoming.first(where: { $0.node == node })
        else { return }
        let directory = cluster.directory
        func mayLead(_ node: NodeID) -> Bool { directory.node(node)?.state == .serving }
        let isServing = mayLead(self.id)
        if isServing, owner.health.fitness(of: node) < owner.health.fitness(of: self.id) { return }
        // A node with a wrong clock would hand the leadership back at once (Rule S2).
        if isServing, peers.heartbeats.isClockDoubtful(on: node) { return }
        if isServing, peers.wouldLoseDirectQuorum(of: tablet.membership, under: node, now: now) {
            return
        }
        // The directory repeats a request that fails, while it is needed.
        if isServing || !tablet.wasLate(target), tablet.handOver(toVoter: target, now: now) {
            return wantTurn()
        }
        guard !isServing else { return }
        tablet.handOver(now: now, to: mayLead)
        wantTurn()
    }

    /// Hands each leadership to a voter on a fitter node, if there is one.
    func handOverToFitterNodes(now: Instant) {
        let own = owner.health.fitness(of: id)
        let fitter = cluster.directory.nodes.filter {
            $0.state == .serving && !$0.isWitness && owner.health.fitness(of: $0.id) > own
                && !peers.heartbeats.isClockDoubtful(on: $0.id)
                && !peers.heartbeats.isSilent($0.id, now: now)
        }.map(\.id)
        for tablet in tablets.all where tablet.isLeader {
            let successors = tablet.membership.incoming.map(\.node).filter {
                fitter.contains($0)
                    && !peers.wouldLoseDirectQuorum(of: tablet.membership, under: $0, now: now)
            }
            guard !successors.isEmpty else { continue }
            owner.idle.wake(tablet, now: now)
            tablet.handOver(now: now, to: successors.contains)
            wantTurn()
        }
    }

    /// Hands over all leaderships before a graceful stop. If a tablet comes back in a later term,
    /// because its new leader stops as well, this node keeps the leadership.
    func handOverAll(now: Instant) {
        precondition(loop.isStopping, "node \(id) hands over all tablets before it stops")
        for tablet in tablets.all where tablet.isLeader {
            let first = termsAtStop[tablet.id] ?? tablet.term
            termsAtStop[tablet.id] = first
            guard first == tablet.term else { continue }
            owner.idle.wake(tablet, now: now)
            tablet.handOver(now: now)
            tablets.touch(tablet)
        }
        wantTurn()
    }
}
