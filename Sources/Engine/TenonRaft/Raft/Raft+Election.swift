package import TenonCore

/// Elections: pre-vote, votes, stickiness, check-quorum, and the changes of role.
extension Raft {
    /// Whether this replica votes in the configuration in force.
    package var isVoter: Bool { membership.isVoter(configuration.replica) }

    /// The time at which this replica stands for election. A replica that waits for a leader or for
    /// votes allows for the slack; a replica whose leader's process has ended does not.
    var electionDue: Instant {
        leader != nil || role != .follower ? electionDeadline + slack : electionDeadline
    }

    /// Starts a pre-vote, because the replica has heard no leader for its election timeout.
    ///
    /// A pre-vote asks whether an election could succeed (section 9.6). A replica that was cut off
    /// therefore does not raise its term, and does not depose a healthy leader when it returns.
    mutating func startPreVote() {
        // The promise to elect no other leader includes the replica's own vote. Until the promise
        // ends, the replica keeps its leader.
        if hasPromised { return putOffElection() }
        forgetLeader()
        electionDeadline = clock + takePreVoteTimeout()
        // These replicas must not stand for election:
        // - With a stalled disk, a replica could not save its own vote, and would only raise the
        //   term.
        // - With lost entries, a replica could win without entries that it has acknowledged
        //   (Rule L7).
        // - After a split, a replica of the new tablet first needs the data from the old tablet.
        guard isVoter, !isLogStalled, isWhole, log.last >= configuration.birth else {
            return role = .follower
        }
        if isPlanted(.everyTimeoutRaisesTerm) { return startElection(isTransfer: false) }
        role = .preCandidate
        election = Election()
        election.record(true, from: configuration.replica)
        requestMissingPreVotes()
        concludeElection()
    }

    mutating func requestMissingPreVotes() {
        for voter in otherVoters where election.ballot(of: voter) == nil {
            send(.preVoteRequest(last: log.last), to: voter)
        }
    }

    /// Asks for votes in a new term.
    ///
    /// The requests leave when the term, the replica's own vote and its log are durable. Otherwise,
    /// a crash could remove an entry that was the reason for another voter's vote. This vote would
    /// then elect the replica without the entry.
    mutating func startElection(isTransfer: Bool) {
        forgetLeader()
        enter(term.next, votingFor: configuration.replica)
        role = .candidate
        electionDeadline = clock + randomElectionTimeout() + lag
        succession = Succession()
        election = Election()
        election.isTransfer = isTransfer
        election.ownVoteTicket = coveringTicket
        for voter in otherVoters {
            sendOnceDurable(.voteRequest(last: log.last, isTransfer: isTransfer), to: voter)
        }
        countOwnVote()
    }

    /// Counts the candidate's own vote, as soon as this vote is durable.
    mutating func countOwnVote() {
        guard election.ownVoteTicket <= writes.lastPersisted else { return }
        count(true, from: configuration.replica)
    }

    mutating func count(_ granted: Bool, from voter: ReplicaID) {
        if isPlanted(.voteCountedTwice), election.ballot(of: voter) != nil,
            let silent = otherVoters.first(where: { election.ballot(of: $0) == nil })
        {
            election.record(granted, from: silent)
        }
        election.record(granted, from: voter)
        concludeElection()
    }

    private mutating func concludeElection() {
        switch membership.outcome({ election.ballot(of: $0) }) {
        case .pending:
            break
        case .lost:
            reached(role == .preCandidate ? .preVoteLost : .electionLost)
            role = .follower
        case .won:
            if role == .preCandidate { startElection(isTransfer: false) } else { becomeLeader() }
        }
    }

    /// Answers a pre-vote request. The answer promises nothing, so it does not wait for the disk.
    mutating func answerPreVote(from candidate: ReplicaID, last: LogPosition) {
        guard !isSticky, isWhole else { return }
        send(.preVoteAnswer(granted: isUpToDate(last)), to: candidate)
        settleRivalry(with: candidate, last: last)
    }

    /// Answers a vote request. The candidate need not be a member in this replica's configuration,
    /// which can be older than the candidate's (Rule C4).
    mutating func answerVote(from candidate: ReplicaID, last: LogPosition) {
        guard isWhole else { return }
        guard vote == .none || vote == candidate, isUpToDate(last) else {
            return send(.voteAnswer(granted: false), to: candidate)
        }
        role = .follower
        vote = candidate
        electionDeadline = clock + randomElectionTimeout() + lag + slack
        sendOnceDurable(.voteAnswer(granted: true), to: candidate)
    }

    /// Whether a candidate whose log ends at `last` may lead. The candidate's log must be at least
    /// as up to date as this log (section 3.6.1). The log must also reach the position at which the
    /// group began.
    private func isUpToDate(_ last: LogPosition) -> Bool {
        last >= log.last && last >= configuration.birth
    }

    /// Whether a leader is alive, so that this replica refuses votes (section 4.2.3). A leader that
    /// has stopped its heartbeats because it stalls does not count.
    var isSticky: Bool {
        if isPlanted(.everyTimeoutRaisesTerm) { return false }
        if role == .leader { return !leadership.isMuted }
        guard let leaderHeardAt else { return false }
        return clock < leaderHeardAt + configuration.electionTimeoutMin
    }

    /// Adopts a newer term of a message, or tells the sender that its term is outdated.
    /// - Returns: whether the message has the current term and must be handled.
    mutating func agreeOnTerm(with message: RaftMessage) -> Bool {
        if message.term < term {
            answerOldTerm(message)
            return false
        }
        switch message.body {
        case .voteRequest(_, isTransfer: false) where isSticky || hasPromised,
            .preVoteRequest where isSticky || hasPromised:
            reached(.stickyVoterKeptLeader)
            // Refuse before adopting the term: a higher term alone would depose the leader.
            return false
        default: break
        }
        guard message.term.rawValue - term.rawValue <= Raft.termStepMax else {
            becomeFollower(Term(term.rawValue + Raft.termStepMax))
            return false
        }
        switch message.body {
        case .append, .heartbeat:
            guard mayLead(message.from, in: message.term) else { return false }
            hearLeader(message.from, term: message.term)
        default:
            if message.term > term { becomeFollower(message.term) }
        }
        return true
    }

    /// The largest step by which a single message can raise the term.
    ///
    /// Terms never fall, so a single wrong message could use up all terms, and end all elections. A
    /// group would need 17,000 years for as many elections as this bound allows. A replica that is
    /// further behind catches up with the next messages.
    static let termStepMax: UInt64 = 1 << 40

    /// Whether `sender` may lead `newTerm`, which is not below the current term. Each term has only
    /// one leader, so messages of a second leader are wrong.
    func mayLead(_ sender: ReplicaID, in newTerm: Term) -> Bool {
        if newTerm > term { return true }
        let isPossible = role != .leader && (leader == nil || leader == sender)
        if !isPossible { reached(.secondLeaderIgnored) }
        return isPossible
    }

    /// Tells a sender that its term is outdated. A leader then steps down, and a candidate catches
    /// up.
    ///
    /// Without this answer, a replica with a newer term could never rejoin its group. It ignores
    /// the leader's messages, and the leader would never learn of the newer term.
    private mutating func answerOldTerm(_ message: RaftMessage) {
        reached(.oldTermAnswered)
        switch message.body {
        case .append, .heartbeat: send(.newerTerm, to: message.from)
        case .preVoteRequest where !isSticky: send(.preVoteAnswer(granted: false), to: message.from)
        case .voteRequest where !isSticky: send(.voteAnswer(granted: false), to: message.from)
        default: break
        }
    }

    /// Becomes a follower without a known leader, in `newTerm` or in the current term.
    mutating func becomeFollower(_ newTerm: Term) {
        if role != .follower { electionDeadline = clock + randomElectionTimeout() }
        forgetLeader()
        role = .follower
        if newTerm > term { enter(newTerm, votingFor: .none) }
        following.matched = max(following.matched, commit)
    }

    /// Follows `sender` in `newTerm`, and restarts the election timeout.
    mutating func hearLeader(_ sender: ReplicaID, term newTerm: Term) {
        precondition(
            newTerm > term || leader == nil || leader == sender,
            "two leaders of term \(term): \(leader ?? .none) and \(sender)")
        if newTerm > term || leader != sender { becomeFollower(newTerm) }
        leader = sender
        leaderHeardAt = clock
        succession = Succession()
        electionDeadline = clock + randomElectionTimeout()
    }

    /// Forgets the leader, and rejects all reads that wait for the leader.
    mutating func forgetLeader() {
        isResting = false
        if role == .leader { abandonLeadership() }
        rejectFollowerReads()
        leader = nil
        leaderHeardAt = nil
    }

    private mutating func enter(_ newTerm: Term, votingFor candidate: ReplicaID) {
        precondition(newTerm > term, "entering term \(newTerm) from \(term)")
        term = newTerm
        vote = candidate
        following = Following(matched: commit, firstBatch: following.nextBatch)
    }

    private mutating func becomeLeader() {
        precondition(vote == configuration.replica, "leading on a vote for \(vote)")
        role = .leader
        leader = configuration.replica
        leadership = Leadership()
        leadership.electedAt = clock
        leadership.isHandedOver = election.isTransfer
        leadership.heartbeatDeadline = clock
        leadership.tickDeadline = clock
        leadership.uncommittedBytes = uncommittedBytes
        adoptMembershipAsLeader()
        // Entries of earlier terms commit only with an entry of this term (section 3.6.2).
        _ = appendAsLeader(.noop, [])
        broadcastHeartbeat()
    }

    private mutating func abandonLeadership() {
        output.rejectedReads += leadership.reads.takeLocalTokens()
        leadership = Leadership()
        output.snapshotsWanted = []
    }

    /// Steps down if the leader has not reached a quorum for an election timeout (section 6.2).
    /// Clients then look for another leader, and followers that reach each other can elect a
    /// leader.
    /// - Returns: whether the leader has stepped down.
    mutating func stepDownWithoutQuorum() -> Bool {
        if isPlanted(.deafLeaderStays) || isPlanted(.isolatedLeaderServes) { return false }
        let isHeard = membership.hasQuorum { voter in
            if voter == configuration.replica { return true }
            guard let position = leadership.position(of: voter) else { return false }
            return hasAnsweredLately(leadership.progress[position])
        }
        if !isHeard {
            reached(.leaderSteppedDownWithoutQuorum)
            becomeFollower(term)
        }
        return !isHeard
    }

    /// Reports that the connection to `node` was refused or reset (Rule C1).
    ///
    /// If the leader was on this node, the replica stands for election without waiting for its
    /// timeout. If a follower was on this node, the leader sends the appends in flight again.
    ///
    /// - Parameter spread: the time over which all affected groups spread their elections. The
    ///   minimum is a heartbeat interval.
    package mutating func peerUnreachable(
        node: NodeID, now: Instant, spread: TimeSpan = .zero
    ) {
        advanceClock(to: now)
        if role == .leader {
            // An idle leader sends nothing. The leader's node wakes the group when the other node
            // returns.
            for position in leadership.progress.indices
            where !isResting && leadership.progress[position].member.node == node
                && leadership.progress[position].state == .replicate
            {
                leadership.progress[position].restart(round: leadership.lastRound)
                output.isReplicationDue = true
            }
        } else if let leader,
            membership.node(of: leader) == node,
            !isPlanted(.silentLeaderKept)
        {
            forgetLeader()
            // All followers learn of the loss at the same moment. With random delays of up to a
            // heartbeat interval, the first candidate gets all votes. Without delays, the
            // candidates would split the votes.
            electionDeadline =
                clock + electionDelay
                + randomSpan(below: max(spread, configuration.heartbeatInterval))
        }
        checkInvariants()
    }

    /// Stands for election at once, on request of the node. A leader ignores the call.
    package mutating func campaign(now: Instant) {
        advanceClock(to: now)
        if role != .leader { startPreVote() }
        checkInvariants()
    }

    mutating func randomElectionTimeout() -> TimeSpan {
        let minimum = configuration.electionTimeoutMin
        let spread = configuration.electionTimeoutMax.nanoseconds - minimum.nanoseconds
        return TimeSpan(
            nanoseconds: minimum.nanoseconds + electionDelay.nanoseconds
                + randomSpan(below: TimeSpan(nanoseconds: spread)).nanoseconds)
    }

    /// The extra delay of this replica before it stands for election.
    var electionDelay: TimeSpan {
        switch isWitness ? .witness : priority {
        case .first: .zero
        case .remote: configuration.electionTimeoutMin * 3 / 10
        case .drained: configuration.electionTimeoutMax
        case .last: configuration.electionTimeoutMax * 2
        case .witness: configuration.electionTimeoutMax * 5 / 2
        }
    }

    mutating func randomSpan(below bound: TimeSpan) -> TimeSpan {
        TimeSpan(nanoseconds: random.below(bound.nanoseconds))
    }

    private var otherVoters: [ReplicaID] {
        membership.members.map(\.replica)
            .filter { $0 != configuration.replica && membership.isVoter($0) }
    }
}
