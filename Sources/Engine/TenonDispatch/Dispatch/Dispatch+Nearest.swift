internal import TenonCore
internal import TenonWire

/// Stale reads. They go to the nearest replica. If its data is too old, they go to the next replica
/// (Rule S8).
extension Dispatch {
    /// Returns the link to the nearest replica; nil if no replica is usable.
    ///
    /// Replicas that have refused this call come late, and silent nodes last: the former may have
    /// caught up. Among equally near replicas, the leader comes last, because the leader has more
    /// work. Chance decides between the others.
    mutating func nearest(at tabletIndex: Int, for slot: Int, at now: Instant) -> Int? {
        var best: (link: Int, rank: (Int, Int, Int, UInt64))?
        for replica in routes.replicas(at: tabletIndex) {
            guard let link = link(of: replica.node), links[link].isUsable(at: now) else { continue }
            let isLeader = routes.leader(at: tabletIndex) == replica.node
            let isAvoided = pending[slot].call.avoided.contains(replica.node)
            let doubt =
                (links[link].isDoubtful ? 8 : 0) + (hasRefused(link, slot) ? 4 : 0)
                + (isAvoided ? 2 : 0) + (links[link].isTunnel ? 1 : 0)
            let rank = (doubt, replica.distance, isLeader ? 1 : 0, random.next())
            if best.map({ rank < $0.rank }) ?? true { best = (link, rank) }
        }
        return best?.link
    }

    /// Sends a stale read to the next replica, after a replica has refused the read.
    ///
    /// - Returns: Whether the read goes to another replica. If not, ``Attempts`` decides the next
    ///   step, and all replicas can be asked again after a pause.
    mutating func tryNextReplica(
        _ slot: Int, after refusal: Refusal, by link: Int, at now: Instant
    ) -> Bool {
        switch refusal.reason {
        case .notLeader, .unavailable, .overloaded, .staleDescriptor: break
        default: return false
        }
        if let node = links[link].node { pending[slot].asked.append(node) }
        if let tabletIndex = tabletIndex(of: pending[slot].call.route) {
            if let next = nearest(at: tabletIndex, for: slot, at: now), !hasRefused(next, slot) {
                pending[slot].attempts.held(refusal.message)
                route(slot, at: now)
                return true
            }
            // A replica that was silent may be back, and may be the only one with new data.
            for node in routes.replicas(at: tabletIndex).map(\.node) {
                if let link = self.link(of: node), links[link].isDoubtful { reach(node, at: now) }
            }
        }
        pending[slot].asked = []
        return false
    }

    private func hasRefused(_ link: Int, _ slot: Int) -> Bool {
        links[link].node.map(pending[slot].asked.contains) ?? false
    }

    private func tabletIndex(of route: Call.Route) -> Int? {
        switch route {
        case .key(let name, let key):
            routes.keyspace(named: name).flatMap { routes.index(in: $0, holding: key) }
        case .part(let tablet, _, _, _), .tablet(let tablet): routes.index(of: tablet)
        case .node, .anywhere: nil
        }
    }
}
