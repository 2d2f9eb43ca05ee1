import TenonCore

/// The number of voters of a tablet. Nodes that are down count, because they will probably return.
extension VoterLayout {
    /// The number of voters that the directory and the audit log ask for.
    package static let systemReplicas = 5
    /// The smallest number of voters that survives a loss.
    private static let votersMin = 3

    /// Returns the number of voters for a tablet that asks for `replicas`.
    ///
    /// The number is lower if the nodes are too few, if only fewer voters survive the policy's loss
    /// (Rule G1), or if only fewer voters have a majority outside the drained sites (Rule G2).
    package func voterCount(_ replicas: Int, under policy: Placement.Policy) -> Int {
        let view = under(policy)
        let able = nodes.indices.filter { nodes[$0].keepsReplicas && view.admits($0) }
        let most = Placement.votersWanted(replicas, nodes: usable(able))
        let count = survivingCount(atMost: most, on: able, policy) ?? most
        precondition(count <= most && count % 2 == 1, "\(count) voters of at most \(most)")
        let fewer = 2 * usable(able.filter { !nodes[$0].yieldsMajority }) - 1
        let rule = policy.isLifted ? .majority : policy.acknowledgement
        guard view.hasDrains, fewer >= Self.votersMin, fewer < count,
            let best = view.best(fewer, isAble: able.contains, load: { _ in 0 }),
            acknowledgement(of: best.map { nodes[$0].id }, asked: rule, inForce: rule) != nil
        else { return count }
        return fewer
    }

    /// Returns the policy of the directory and the audit log, which survive the largest loss that
    /// these nodes allow.
    package func systemPolicy() -> Placement.Policy {
        let able = nodes.indices.filter { nodes[$0].keepsReplicas }
        let most = Placement.votersWanted(Self.systemReplicas, nodes: usable(able))
        var policy = Placement.Policy(survive: highestLevel(most, isAble: able.contains))
        for level in FailureLevel.allCases where level > policy.survive {
            var higher = policy
            higher.survive = level
            if survivingCount(atMost: most, on: able, higher) != nil { policy = higher }
        }
        return policy
    }

    /// Returns the largest number of voters that a tablet can have on the nodes at `places`.
    func usable(_ places: [Int]) -> Int { Placement.usable(places.map { nodes[$0].isWitness }) }

    /// Returns the largest number of voters that survives the policy's loss; nil without a choice.
    private func survivingCount(atMost most: Int, on able: [Int], _ policy: Placement.Policy)
        -> Int?
    {
        // Founders report their localities one by one. No voter must leave in the meantime.
        guard policy.survive > .node || hasSharedHosts, most > Self.votersMin,
            able.allSatisfy({ isKnown($0, at: policy.survive) }), !isPlanted(.votersBeforeSurvival)
        else { return nil }
        let view = under(policy, ignoringDrains: true)
        return stride(from: most, through: Self.votersMin, by: -2).first { count in
            guard let best = view.best(count, isAble: able.contains, load: { _ in 0 }) else {
                return false
            }
            let cost = view.cost(of: best)
            return cost.misplaced == 0 && cost.exposed == 0
                && (count == most || cost.missingElsewhere == 0)
        }
    }
}
