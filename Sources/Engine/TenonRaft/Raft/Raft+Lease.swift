package import TenonCore

/// Leases: a leader answers reads without a heartbeat round (Rule C3).
///
/// 1. A heartbeat asks for a promise. A voter that answers elects no other leader for
///    ``leaseLength``. The voter counts this time on its own clock, from the arrival of the
///    heartbeat.
/// 2. The leader counts only nine tenths of this time, from the sending of the heartbeat.
/// 3. So while the promises of a quorum hold, no other leader can exist, and this leader knows
///    every committed entry.
///
/// A shared round (Rule C15) can ask for the same promises, in place of the heartbeat.
///
/// The caller sets `clock` after the read has arrived. So the answer is correct at some time after
/// the arrival, even if the answer leaves late.
extension Raft {
    /// The time for which a promise binds a voter. It never follows the round trips: two nodes
    /// measure different ones, and a restarted voter has forgotten them.
    var leaseLength: TimeSpan { configuration.electionTimeoutMin }

    /// The time for which the leader relies on a promise. The lease is safe even if the clocks of
    /// two nodes differ in pace by a tenth.
    private var leaseCounted: TimeSpan {
        leaseLength * 9 / 10 + (isPlanted(.leaseFollowsDelay) ? lag * 2 : .zero)
    }

    /// The index at which the leader can serve reads now, without a heartbeat round; nil without a
    /// lease.
    var leaseIndex: LogIndex? {
        guard hasCommittedInTerm, holdsLease(at: clock) else { return nil }
        reached(.readByLease)
        return commit
    }

    /// Whether the promises of a quorum exclude every other leader at `now`.
    package func holdsLease(at now: Instant) -> Bool {
        guard role == .leader, usesLeases, !leadership.isMuted, !leadership.hasOrderedElection
        else { return false }
        let since = membership.quorumValue { voter in
            if voter == configuration.replica { return now }
            guard let position = leadership.position(of: voter) else { return .zero }
            return leadership.progress[position].promisedAt
        }
        return since > .zero && (now < since + leaseCounted || isPlanted(.leaseNeverEnds))
    }

    /// Whether a promise forbids this replica to vote now. Elections that the leader itself
    /// requests are exempt.
    var hasPromised: Bool { clock < promisedUntil && !isPlanted(.promiseForgotten) }

    /// Whether this replica would still keep a promise after a restart. A replica stays silent
    /// after its start only if it finds a term on disk, and a durable entry proves a durable term.
    var isKnownAtStart: Bool { writes.durable > .zero }

    mutating func givePromise() { promisedUntil = max(promisedUntil, clock + leaseLength) }

    /// Gives a promise to the leader of `leaderTerm`, whose shared round has arrived at `now`.
    ///
    /// - Returns: false if the replica cannot promise. Unlike a heartbeat, a round ends no
    ///   pre-vote, after which the replica would vote for itself.
    package mutating func promise(in leaderTerm: Term, now: Instant) -> Bool {
        guard confirmsRound(in: leaderTerm), role == .follower, isKnownAtStart else { return false }
        // The clock of an idle follower can be hours old.
        if !isPlanted(.sharedPromiseBackdated) { advanceClock(to: now) }
        givePromise()
        return true
    }

    /// Asks for new promises by a shared round, if a third of their time has passed. Little of a
    /// lease is left after a long round trip, so a leader with distant followers asks more often.
    /// Only reads and proposals renew a lease, so an unused group costs nothing.
    mutating func renewSharedLease() {
        guard usesLeases, sharesHeartbeats, hasCommittedInTerm, !leadership.isMuted else { return }
        let interval = lag > .zero ? configuration.heartbeatInterval : leaseLength / 3
        guard clock >= leadership.sharing.askedAt + interval else { return }
        reached(.leaseRenewedBySharedRound)
        startSharedRound(hasSpare: false)
    }

    /// Returns the end of a promise that the replica may have given before its start.
    static func promiseAtStart(
        _ term: Term, _ restored: Restored, _ configuration: Configuration, now: Instant
    ) -> Instant {
        // Without a term on disk, no leader has counted a promise: see ``isKnownAtStart``.
        guard term > .zero, !restored.hasPromisedNothing else { return .zero }
        return now + configuration.electionTimeoutMin
    }

    /// Postpones the election until the promise has ended. A random delay separates the candidates.
    mutating func putOffElection() {
        reached(.electionPutOffByPromise)
        electionDeadline =
            promisedUntil + electionDelay + randomSpan(below: configuration.heartbeatInterval)
    }
}
