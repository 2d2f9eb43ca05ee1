package import TenonCore

/// Shared heartbeats (Rule C15): the heartbeats between the nodes also speak for a group with work.
///
/// The followers stay idle while they take entries, so they have no election timer. The leader
/// sends a heartbeat of its own only about once a second, to find lost appends. Its read
/// rounds become part of its node's rounds, which also renew its lease. If anything is unusual, the
/// leader returns to its own heartbeats.
extension Raft {
    /// The way in which a leader hears a follower.
    package enum Contact: Sendable {
        /// The follower's node is unreachable.
        case absent
        /// The follower needs the heartbeats of its group.
        case own
        /// The heartbeats of the nodes speak for the follower, which counts as heard at this time.
        case shared(Instant)
    }

    /// A read round that the node must confirm with the nodes of the followers (Rule C2).
    package struct SharedRound: Hashable, Sendable {
        package var term: Term
        package var number: UInt64
        /// The number of followers that must be asked at once. The others are spare.
        package var followersNeeded: Int
        /// Whether each confirmation must also be a promise (Rule C3).
        package var wantsPromise: Bool
        /// Whether reads wait for the round. If not, it leaves with the node's next heartbeats.
        package var isUrgent: Bool
    }

    /// A leader's use of shared heartbeats.
    struct Sharing: Sendable {
        var isActive = false
        /// The group keeps its own heartbeats until this time.
        var pausedUntil = Instant.zero
        /// The time at which the followers must learn the commit index, unless an append follows.
        var settleAt: Instant?
        /// The time at which the leader last wrote its commit index.
        var recordedAt = Instant.zero
        /// The time at which the last shared round began.
        var askedAt = Instant.zero
    }

    /// The time for which a group keeps its own heartbeats after it has needed their answers.
    private static let pauseOfSharing = TimeSpan.seconds(10)

    /// Whether this leader leaves its regular heartbeats and its read rounds to its node.
    package var sharesHeartbeats: Bool {
        leadership.sharing.isActive && (!usesLeases || mayShareLeases)
    }

    /// Whether followers may rely on this leader without hearing it. Otherwise they need their
    /// election timers, or the members are changing.
    package var isSteadyLeader: Bool {
        hasCommittedInTerm && leadership.transfer == nil && !leadership.isMuted && !isLogFull
            && history.activeIndex <= commit && !isWitness
    }

    /// Returns the state in which a follower can become idle although its leader has work; nil if
    /// the committed entries are not on their way to the follower yet.
    package func workPoint(for follower: ReplicaID) -> RestPoint? {
        guard hasCommittedInTerm, let position = leadership.position(of: follower),
            leadership.progress[position].state == .replicate,
            leadership.progress[position].sentThrough >= commit,
            !leadership.progress[position].isLogFull
        else { return nil }
        return RestPoint(leader: configuration.replica, term: term, commit: commit)
    }

    /// Tells a leader how its followers are heard. The node calls this method before each tick.
    package mutating func share(_ contact: (NodeID) -> Contact) {
        var isRegular = role == .leader && clock >= leadership.sharing.pausedUntil && !isStalled
        for position in leadership.progress.indices {
            let found = contact(leadership.progress[position].member.node)
            if !leadership.progress[position].take(found, now: clock) { isRegular = false }
        }
        leadership.sharing.isActive =
            isRegular
            && membership.hasQuorum { voter in
                leadership.position(of: voter).map { leadership.progress[$0].isShared } ?? true
            }
    }

    /// Returns to the group's own heartbeats for a while, because their answers are needed: for a
    /// transfer, or for the age of a follower's data (Rule S8).
    mutating func pauseSharing() {
        leadership.sharing.pausedUntil = clock + Raft.pauseOfSharing
        leadership.sharing.isActive = false
    }

    // MARK: Time

    /// The time between two heartbeats of a leader that does not share them.
    /// It stays far below the election timeout, because followers may have no slack.
    var ownInterval: TimeSpan {
        configuration.heartbeatInterval + min(slack, configuration.electionTimeoutMin) / 4
    }

    /// The time between two ticks of an awake leader.
    var tickInterval: TimeSpan {
        sharesHeartbeats ? ownInterval * 4 : ownInterval
    }

    /// The time of the leader's next heartbeat of its own.
    var heartbeatDue: Instant {
        guard sharesHeartbeats else {
            // An idle leader sends heartbeats only while reads wait for their round.
            let isDue = !isResting || leadership.reads.count > 0
            return isDue ? leadership.heartbeatDeadline : .distantFuture
        }
        guard !isResting else { return leadership.reads.retryAt }
        let regular =
            leadership.heartbeatDeadline + configuration.electionTimeoutMin * 3 / 2 + slack
        return min(regular, leadership.reads.retryAt, leadership.sharing.settleAt ?? regular)
    }

    /// Notes news that the followers learn with the next append, or else after four intervals.
    mutating func settleSoon() {
        leadership.sharing.settleAt = clock + ownInterval * 4
    }

    /// Leaves the last commit to the node, if the group can become idle. The node's announcement
    /// then tells the followers, and needs no answer.
    mutating func leaveSettlingToNode() {
        let last = log.lastIndex
        guard sharesHeartbeats, let due = leadership.sharing.settleAt, clock >= due, commit == last,
            leadership.progress.allSatisfy({ !$0.isShared || $0.match == last })
        else { return }
        leadership.sharing.settleAt = nil
    }

    // MARK: Commits

    /// The committed entries that a follower may collect, and the largest size of their appends.
    private static let (collectedMax, collectedBytesMax) = (16, 4 << 10)

    /// Follows the commit index of an append.
    ///
    /// An idle follower collects small entries, because it applies many of them at little more than
    /// the cost of one. The leader's next heartbeat or announcement ends the wait.
    mutating func followCommit(of append: RaftMessage.Append) {
        let known = min(append.commit, following.matched)
        let isSmall =
            append.entries.allSatisfy { $0.kind == .commands }
            && append.entries.reduce(0) { $0 + $1.payload.count } <= Raft.collectedBytesMax
        if !isSmall { following.urgentThrough = following.matched }
        let mayWait =
            isResting && mayCollectCommits && commit >= following.urgentThrough
            && commit.distance(to: known) < Raft.collectedMax
        if known > commit, !mayWait { advanceCommit(to: known) }
    }

    /// Whether a higher commit index is worth a record beside new entries.
    func isWorthRecording(commit new: LogIndex, after written: LogIndex) -> Bool {
        let isRecent = sharesHeartbeats && clock < leadership.sharing.recordedAt + .seconds(1)
        return written.distance(to: new) >= (isRecent ? Raft.collectedMax : 1)
    }

    /// Whether this is an idle follower whose only work is to write small new entries.
    package var onlyHasNewEntries: Bool {
        isResting && role == .follower && commit == handedOut && commit >= following.urgentThrough
            && writes.nextUnwritten <= log.lastIndex
    }

    // MARK: Reads

    /// The time after which a heartbeat repeats a read round that has all followers.
    var roundPatience: TimeSpan { ownInterval * 4 + lag }

    /// Starts a round for the gathered reads and the lease, which the node sends.
    mutating func startSharedRound(hasSpare: Bool) {
        leadership.lastRound += 1
        leadership.sharing.askedAt = clock
        leadership.reads.startRound(
            leadership.lastRound, index: commit, retryAt: clock + roundPatience)
        let count = leadership.progress.count
        output.sharedRound = SharedRound(
            term: term, number: leadership.lastRound,
            followersNeeded: hasSpare ? (count + 1) / 2 : count, wantsPromise: usesLeases,
            isUrgent: leadership.reads.isRoundUnderWay)
    }

    /// Calls `body` with each follower that can confirm a shared round.
    package func forEachSharedFollower(_ body: (Member) -> Void) {
        for position in leadership.progress.indices where leadership.progress[position].isShared {
            body(leadership.progress[position].member)
        }
    }

    /// Whether this replica confirms a shared round of the leader of `leaderTerm`. The replica has
    /// then voted for no later leader.
    package func confirmsRound(in leaderTerm: Term) -> Bool {
        term == leaderTerm || isPlanted(.sharedRoundIgnoresTerm)
    }

    /// Reports that `follower` has confirmed a round, after the ``Ready`` that contained the round.
    ///
    /// - Parameter sentAt: a time at which the round had not left this node yet.
    package mutating func confirmed(_ round: SharedRound, by follower: ReplicaID, sentAt: Instant) {
        guard role == .leader, round.term == term, let position = leadership.position(of: follower)
        else { return }
        leadership.progress[position].confirmed(round: round.number)
        if round.wantsPromise { leadership.progress[position].promised(at: sentAt) }
        confirmReads()
        checkInvariants()
    }
}
