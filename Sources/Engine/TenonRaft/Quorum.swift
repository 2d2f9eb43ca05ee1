package import TenonCore

/// The result of an election, as far as the votes are known.
enum ElectionOutcome: Sendable {
    /// A quorum granted its vote.
    case won
    /// So many voters refused that no quorum can grant its vote any more.
    case lost
    /// The missing votes decide.
    case pending
}

/// Majorities of the voters. In a joint configuration, both sets of voters need a majority.
extension Membership {
    /// Whether the voters for which `agrees` returns true are a quorum.
    package func hasQuorum(_ agrees: (ReplicaID) -> Bool) -> Bool {
        quorumValue { agrees($0) ? 1 : 0 } == 1
    }

    /// Returns the greatest value that a quorum has reached, if each voter has reached
    /// `value(voter)`.
    /// - Complexity: O(voters · log voters).
    func quorumValue<Value: Comparable>(_ value: (ReplicaID) -> Value) -> Value {
        let coming = Membership.majorityValue(of: incoming, value)
        return isJoint ? min(coming, Membership.majorityValue(of: outgoing, value)) : coming
    }

    /// Returns the greatest value that can commit, if each voter has reached `value(voter)`.
    ///
    /// A quorum must have reached the value. With a rule of acknowledgement, voters in two sites
    /// must have reached the value, too (Rule C6). A joint configuration needs this from both sets
    /// of voters. Returns nil if no two sites are known, because then no value can commit.
    ///
    /// The rule asks for two sites, whether or not the leader is in either site. So the entry
    /// survives the loss of any single site, even if the leader's own disk is behind.
    /// - Complexity: O(voters · log voters).
    func commitValue<Value: Comparable>(
        ignoringSites: Bool = false, _ value: (ReplicaID) -> Value
    ) -> Value? {
        let quorum = quorumValue(value)
        if isPlanted(.acknowledgedWithinSite) { return quorum }
        if isPlanted(.ownWriteIgnoresSites), ignoringSites { return quorum }
        let acknowledgement =
            isPlanted(.jointIgnoresNewSites) && isJoint ? .majority : acknowledgement
        if acknowledgement.rule == .majority, outgoingAcknowledgement.rule == .majority {
            return quorum
        }
        var reached = quorum
        for (voters, rule) in [
            (incoming, acknowledgement), (outgoing, outgoingAcknowledgement),
        ] where rule.rule != .majority {
            guard let elsewhere = Membership.twoSitesValue(of: voters, rule.sites, value) else {
                return nil
            }
            reached = min(reached, elsewhere)
        }
        return reached
    }

    /// Whether an entry can commit if the voters for which `agrees` returns true have the entry.
    package func canCommit(_ agrees: (ReplicaID) -> Bool) -> Bool {
        commitValue { agrees($0) ? 1 : 0 } == 1
    }

    /// Returns the result of an election. `ballot` returns the vote of a voter, or nil before its
    /// answer.
    func outcome(_ ballot: (ReplicaID) -> Bool?) -> ElectionOutcome {
        if hasQuorum({ ballot($0) == true }) { return .won }
        // A voter without an answer may still grant its vote.
        return hasQuorum { ballot($0) != false } ? .pending : .lost
    }

    /// Returns the greatest value that voters with data have reached in two different sites; nil if
    /// fewer than two sites are known. A witness counts for no site, because no client can read
    /// data from its log (Rule C7).
    static func twoSitesValue<Value: Comparable>(
        of voters: [Member], _ sites: [SiteID], _ value: (ReplicaID) -> Value
    ) -> Value? {
        let known = zip(voters, sites).filter { $0.1 != .unknown && !$0.0.isWitness }
            .map { (value: value($0.0.replica), site: $0.1) }
        guard let first = known.max(by: { $0.value < $1.value }) else { return nil }
        return known.filter { $0.site != first.site }.map(\.value).max()
    }

    private static func majorityValue<Value: Comparable>(
        of voters: [Member], _ value: (ReplicaID) -> Value
    ) -> Value {
        if voters.count == 3 {
            // The median of the usual three voters needs no array.
            let (first, second) = (value(voters[0].replica), value(voters[1].replica))
            return max(min(first, second), min(max(first, second), value(voters[2].replica)))
        }
        let falling = voters.map { value($0.replica) }.sorted(by: >)
        // Of n voters, n/2 + 1 have reached at least the value at offset n/2.
        return falling[voters.count / 2]
    }
}
