package import TenonCore

/// Closed timestamps (Rule S8): a replica knows the age of its data before a stale read arrives.
///
/// Each heartbeat answer of a follower contains a question. The leader's next heartbeat contains
/// the answer: the commit index, and the age of the newest heartbeat round that a quorum has
/// answered. The follower subtracts this age from the time of its question. The result is safe:
///
/// 1. Before the round, no later leader committed an entry. Such a leader needs the vote of a voter
///    that answered the round, and this vote followed the answer (as in Rule C2, section 6.4).
/// 2. The leader has committed an entry of its own term. So its commit index includes every entry
///    that earlier leaders committed.
/// 3. So the log through the commit index contains every write that was acknowledged before the
///    round.
/// 4. The leader answered after the follower had asked. So the round began no earlier than the
///    question's time minus the round's age.
///
/// The follower uses only its own clock and a length of time. No step compares the clocks of two
/// nodes.
extension Raft {
    /// Returns a time on this replica's clock: a state machine that has applied `index` has every
    /// write that was acknowledged earlier. Returns nil if no such time is known.
    package func closedSince(applied index: LogIndex) -> Instant? { closed.since(applied: index) }

    /// The highest index that this replica knows to be committed. Its own log may end before it.
    package var knownCommit: LogIndex { max(commit, closed.lastIndex) }

    /// Records the result of a confirmed read (Rule C2). The read was requested at `since`, so the
    /// log through `index` contains every write that was acknowledged before.
    package mutating func noteClosed(_ index: LogIndex, since: Instant) {
        closed.note(index, since: since, applied: applied)
    }

    /// The time at which this follower last heard its leader, or at which a quorum last heard this
    /// leader; nil if unknown.
    package var quorumHeardAt: Instant? { role == .leader ? quorumRoundAt : leaderHeardAt }

    // MARK: Follower

    var closedQuestion: ClosedQuestion { ClosedQuestion(startNonce: startNonce, askedAt: clock) }

    mutating func receive(_ answer: ClosedAnswer) {
        let asked = answer.question.askedAt
        // The clock cannot express a time before its own zero.
        guard answer.question.startNonce == startNonce, asked <= clock,
            answer.age.nanoseconds <= asked.nanoseconds
        else { return }
        let since = Instant(nanoseconds: asked.nanoseconds - answer.age.nanoseconds)
        closed.note(answer.index, since: since, applied: applied)
    }

    // MARK: Leader

    /// The sending time of the newest heartbeat round that a quorum has answered in this term; nil
    /// if there is none.
    private var quorumRoundAt: Instant? {
        if isPlanted(.closedWithoutQuorum) { return clock }
        let sent = membership.quorumValue { voter in
            if voter == configuration.replica { return clock }
            guard let position = leadership.position(of: voter) else { return .zero }
            return leadership.progress[position].answeredAt
        }
        return sent > .zero ? sent : nil
    }

    /// Returns the commit index and the age of the newest answered round, for all followers.
    /// Returns nil if this leader cannot tell.
    ///
    /// The leader also records this information for its own data.
    mutating func closeRound() -> (index: LogIndex, age: TimeSpan)? {
        guard hasCommittedInTerm, let sent = quorumRoundAt else { return nil }
        closed.note(commit, since: sent, applied: applied)
        return (commit, clock.since(sent))
    }

    func closedAnswer(
        to follower: Progress, _ round: (index: LogIndex, age: TimeSpan)?
    ) -> ClosedAnswer? {
        guard let round, let question = follower.closedQuestion else { return nil }
        return ClosedAnswer(question: question, index: round.index, age: round.age)
    }
}
