package import TenonCore

/// Timers and elections between distant nodes (Rule C1). None of this affects safety.
///
/// Random timeouts separate candidates only if their range is far above a round trip. So instead,
/// the voters of a lost leader stand together, and their pre-votes select one candidate.
extension Raft {
    /// Takes the node's current round trips.
    package mutating func note(_ measured: RoundTrips) {
        guard !measured.isEmpty || !roundTrips.isEmpty else { return }
        roundTrips = measured
        noteLagsOfFollowers()
    }

    /// Takes the time, the round trips and the slack of the node (Rule C16).
    package mutating func note(_ measured: RoundTrips, slack: TimeSpan, now: Instant) {
        advanceClock(to: now)
        note(measured)
        self.slack = slack
    }

    mutating func noteLagsOfFollowers() {
        for position in leadership.progress.indices {
            let node = leadership.progress[position].member.node
            leadership.progress[position].lag = roundTrips.lag(to: node)
        }
    }

    /// The lag of the most distant voter.
    package var lag: TimeSpan {
        roundTrips.longestLag == .zero ? .zero : RoundTrips.lag(of: longestRoundTrip)
    }

    private var longestRoundTrip: TimeSpan {
        (membership.incoming + membership.outgoing).reduce(.zero) { max($0, roundTrips[$1.node]) }
    }

    /// Reports that the leader's node is silent, and that no better placed voter is left. This
    /// replica then stands as soon as the other voters may answer.
    ///
    /// - Parameter spread: the time over which all affected groups spread their elections.
    package mutating func hastenElection(spread: TimeSpan) {
        guard role == .follower, !isWitness, let leaderHeardAt, !isPlanted(.successionByChance)
        else { return }
        succession.isHastened = true
        let earliest = max(clock, leaderHeardAt + configuration.electionTimeoutMin)
        let delay = randomSpan(below: max(spread, configuration.heartbeatInterval / 4))
        electionDeadline = min(electionDeadline, earliest + delay)
    }

    /// Returns the time after which a pre-vote that begins now is repeated. A hastened pre-vote can
    /// reach voters that have heard the leader a little later, so its first repetition comes soon.
    mutating func takePreVoteTimeout() -> TimeSpan {
        guard succession.isHastened, !exchange(&succession.hasStood, with: true) else {
            return randomElectionTimeout() + lag
        }
        return longestRoundTrip + configuration.heartbeatInterval * 4
    }

    /// Lets the better of two candidates go first: the longer log, or else the lower number.
    ///
    /// A replica gives way only once, because the other candidate may be unable to receive.
    mutating func settleRivalry(with rival: ReplicaID, last: LogPosition) {
        guard succession.isHastened || longestRoundTrip > .zero,
            role == .follower || role == .preCandidate, !isPlanted(.successionByChance)
        else { return }
        if last < log.last {
            // The rival's request shows that the voters no longer wait for their leader.
            if role == .preCandidate { requestMissingPreVotes() }
            return
        }
        guard role == .follower || last > log.last || rival < configuration.replica,
            !exchange(&succession.hasGivenWay, with: true)
        else { return }
        role = .follower
        electionDeadline = max(
            electionDeadline, clock + longestRoundTrip + configuration.heartbeatInterval * 2)
    }

    /// This replica's part in the search for a leader, since it last heard one or asked for votes.
    struct Succession: Sendable {
        var isHastened = false
        var hasStood = false
        var hasGivenWay = false
    }
}
