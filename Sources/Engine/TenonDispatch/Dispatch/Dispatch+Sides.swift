internal import TenonCore
internal import TenonWire

/// Of the two clusters of a pair, the client uses the one with the higher term (Rule B8).
extension Dispatch {
    /// Returns the reason to refuse a node of another cluster; nil if the client must follow it.
    func objection(toPartner welcome: ServerWelcome) -> String? {
        guard welcome.partner == cluster else {
            return "it belongs to the cluster \(welcome.cluster), not to \(cluster)"
        }
        return welcome.term > term && !isPlanted(.lowerTermKept)
            ? nil : "its cluster is not the primary"
    }

    /// Returns the reason to refuse a node of the client's own cluster; nil if it is accepted.
    func objection(to welcome: ServerWelcome, _ link: Int) -> String? {
        guard welcome.epoch >= epoch else {
            return "its epoch \(welcome.epoch) was ended by a recovery (now \(epoch))"
        }
        return links[link].credential.flatMap(distrust)
    }

    /// Whether a link may lead to the partner, whose nodes have numbers of their own.
    func mayLeadToPartner(_ link: Link) -> Bool { link.isGiven && link.node == nil }

    /// Asks the endpoints for their terms. Returns false if a further attempt cannot succeed.
    mutating func seeksPrimary(after refusal: Refusal, at now: Instant) -> Bool {
        askEndpoints(at: now)
        return refusal.retryAfterMilliseconds > 0 || links.contains(where: mayLeadToPartner)
    }

    /// Forgets the former cluster, because its partner has welcomed the client on `kept`.
    mutating func changeSides(keeping kept: Int, at now: Instant) {
        let problem = "another cluster has become the primary"
        for link in links.indices where link != kept && links[link].isOfKnownNode {
            hangUp(link, problem, at: now)
        }
        for link in links.indices { links[link].disown() }
        routes.forgetCluster()
        epoch = .first
        clock = ClusterClock()
        nextDoubt = .zero
        nextRefresh = now
        wakeNoLater(than: now)
        for slot in 0..<pending.capacity where pending.isUsed(slot) {
            if pending[slot].attempts.outcome == .unknown {
                // The former cluster may have run it, and the partner cannot know (Rule B10).
                abandon(slot, .unavailable, problem)
            } else {
                // Votes of two clusters commit nothing, so the transaction begins anew.
                failPrepare(slot)
            }
        }
    }
}
