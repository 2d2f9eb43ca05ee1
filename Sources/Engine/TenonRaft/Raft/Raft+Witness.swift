internal import TenonCore

/// Witnesses (Rule C7): voters that keep the log, but store no data.
///
/// A witness counts for majorities and elections like every voter. It counts for no site (Rule C6),
/// because no client can read data from its log.
///
/// A witness leads only if its log is the newest that is left. It then brings a voter with data up
/// to date, and hands over. For this purpose, a witness keeps each entry until voters with data in
/// two sites have the entry on disk. After the loss of either site, a voter with data in the other
/// site has the entry.
extension Raft {
    /// Whether this replica is a witness in the configuration in force.
    package var isWitness: Bool { membership.isWitness(configuration.replica) }

    // MARK: Entries that may be dropped

    /// Updates ``heldInTwoSites`` before a heartbeat round tells the witnesses.
    ///
    /// Only committed entries count, because another leader could still replace later entries. The
    /// leader must have committed an entry of its own term. Otherwise, a later leader could begin
    /// with a change of members that this leader does not know.
    mutating func noteHeldInTwoSites() {
        guard hasWitness, hasCommittedInTerm else { return }
        let held = min(commit, acknowledgedInTwoSites)
        if held > heldInTwoSites || leadership.heldToldRound == 0 {
            leadership.heldToldRound = leadership.lastRound
        }
        heldInTwoSites = max(heldInTwoSites, held)
    }

    /// Whether the witnesses on reachable nodes know which entries they may drop. An idle leader
    /// could not tell them.
    func areWitnessesTold(isHere: (NodeID) -> Bool) -> Bool {
        guard hasWitness else { return true }
        guard leadership.heldToldRound > 0, heldInTwoSites >= min(commit, acknowledgedInTwoSites)
        else {
            return false
        }
        return leadership.progress.allSatisfy { progress in
            !progress.member.isWitness || !isHere(progress.member.node)
                || progress.answeredRound >= leadership.heldToldRound
        }
    }

    /// Whether the follower has every entry on disk that a witness may have dropped. Always true
    /// for a witness, which replaces no copy.
    ///
    /// This leader has told the witnesses about entries through ``heldInTwoSites``. Earlier leaders
    /// have told them only about committed entries, which precede the first entry of this term.
    func hasEntriesOfWitnesses(_ progress: Progress) -> Bool {
        guard hasWitness, !progress.member.isWitness else { return true }
        return coversWitnesses(progress.match)
    }

    private func coversWitnesses(_ match: LogIndex) -> Bool {
        match >= heldInTwoSites && log.term(at: match) == term
    }

    /// Returns a voter that must catch up before `voters` replace the current voters; nil if none.
    ///
    /// The entries that a witness may have dropped must stay in two sites, or else on two voters.
    /// A silent voter can leave although the lagging voters are silent, too. Otherwise, nobody
    /// could replace the voters of a lost site.
    func missingCopy(among voters: [Member]) -> ReplicaID? {
        guard hasWitness, !isPlanted(.copyRemovedEarly) else { return nil }
        let staying = voters.withData
        let whole = staying.filter { coversWitnesses(durableIndex(of: $0.replica)) }
        func awaited(_ isSecond: (Member) -> Bool) -> Member? {
            let leaving = membership.incoming.withData.filter {
                !staying.contains($0) && isSecond($0)
            }
            guard !leaving.isEmpty, !whole.contains(where: isSecond) else { return nil }
            let lagging = staying.filter(isSecond)
            return lagging.first(where: { isHeard($0) })
                ?? (leaving.contains(where: { isHeard($0) }) ? lagging.first : nil)
        }
        let site = whole.first.flatMap { dataSites[$0.node] }
        return (awaited { dataSites[$0.node] != site } ?? awaited { $0 != whole.first })?.replica
    }

    private func isHeard(_ voter: Member) -> Bool {
        guard let position = leadership.position(of: voter.replica) else {
            return voter.replica == configuration.replica
        }
        return hasAnsweredLately(leadership.progress[position])
    }

    /// Returns the index through which a member has this leader's log on disk.
    private func durableIndex(of replica: ReplicaID) -> LogIndex {
        if replica == configuration.replica { return writes.durable }
        guard let position = leadership.position(of: replica) else { return .zero }
        return leadership.progress[position].match
    }

    private var hasWitness: Bool {
        membership.incoming.contains(where: \.isWitness)
            || membership.outgoing.contains(where: \.isWitness)
            || membership.learners.contains(where: \.isWitness)
    }

    /// The greatest index through which voters with data in two sites have the log on disk. A joint
    /// configuration needs this from both sets of voters.
    private var acknowledgedInTwoSites: LogIndex {
        let coming = min(acknowledgedInTwoSites(of: membership.incoming), acknowledgedByLearners)
        return membership.isJoint
            ? min(coming, acknowledgedInTwoSites(of: membership.outgoing)) : coming
    }

    /// The greatest index that every learner with data has on disk. Only learners count that have
    /// all committed entries on disk or in flight.
    ///
    /// Such a learner may soon become a voter. If witnesses could drop entries before the learner
    /// has them, a distant learner would never catch up under constant writes. The same holds for a
    /// voter for which a removal waits.
    private var acknowledgedByLearners: LogIndex {
        let learners = leadership.progress.filter { progress in
            (!membership.isVoter(progress.replica) || progress.replica == leadership.awaitedCopy)
                && !progress.member.isWitness
                && progress.state == .replicate && progress.next > commit
                && hasAnsweredLately(progress)
        }
        return learners.map(\.match).min() ?? log.lastIndex
    }

    /// Returns this index for one set of voters. If the sites are unknown, all voters with data
    /// must have the entries, and there must be at least two. The entries are then in as many sites
    /// as possible.
    private func acknowledgedInTwoSites(of voters: [Member]) -> LogIndex {
        if dataSites.isEmpty {
            let data = voters.withData
            return data.count < 2 ? .zero : data.map { durableIndex(of: $0.replica) }.min() ?? .zero
        }
        let sites = voters.map { dataSites[$0.node] ?? .unknown }
        return Membership.twoSitesValue(of: voters, sites) { durableIndex(of: $0) } ?? .zero
    }

    // MARK: Handing over

    /// Hands over from a leading witness, as soon as a voter with data has the whole log on disk or
    /// in flight. Runs at each answer and at each tick.
    ///
    /// Until then, the witness replicates its log, which brings such a voter up to date. A follower
    /// that needs trimmed entries must wait for another leader.
    mutating func handOverFromWitness() {
        guard isWitness, role == .leader, leadership.transfer == nil, !leadership.isMuted else {
            return
        }
        replicate()
        let able = leadership.progress.filter { progress in
            membership.isVoter(progress.replica)
                && canTakeOver(progress, ifRelayedThrough: log.lastIndex)
        }
        // A voter without space still serves reads and deletes (Rule L6), but a witness does not.
        let withSpace = able.filter { !$0.isLogFull }
        guard let best = bestSuccessor(among: withSpace.isEmpty ? able : withSpace) else { return }
        reached(.witnessHandsOver)
        beginTransfer(to: best)
    }
}
