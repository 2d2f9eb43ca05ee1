internal import TenonCore

/// The volatile state of a replica, grouped by role.
extension Raft {
    /// The state of an election or a pre-vote.
    struct Election: Sendable {
        /// The answers of the voters. A repeated answer changes nothing.
        private(set) var ballots: [(voter: ReplicaID, granted: Bool)] = []
        /// Whether the leader asked for this election.
        var isTransfer = false
        /// The ticket that makes the candidate's own vote durable. The vote counts only after that.
        var ownVoteTicket = WriteTicket.zero

        func ballot(of voter: ReplicaID) -> Bool? {
            ballots.first { $0.voter == voter }?.granted
        }

        mutating func record(_ granted: Bool, from voter: ReplicaID) {
            if ballot(of: voter) == nil { ballots.append((voter, granted)) }
        }
    }

    /// The state of a follower in the current term.
    struct Following: Sendable {
        /// This log equals the leader's log through this index. Starts at the commit index, because
        /// every leader has all committed entries (section 3.4, leader completeness).
        var matched: LogIndex
        /// The highest index acknowledged to the leader.
        var acknowledged = LogIndex.zero
        /// Whether an append has arrived that no answer has covered yet.
        var owesAnswer = false
        /// The commit of the entries through this index is not collected (Rule C15).
        var urgentThrough = LogIndex.zero
        var leaderClock: PeerClock?
        /// Reads that arrived since the last request to the leader.
        var gathering: [ReadToken] = []
        /// Requests for a read index that wait for an answer, oldest first.
        var batches: [ReadBatch] = []
        /// The number of the next request. The first number is random, so that an answer to a
        /// request from an earlier start matches no new request.
        var nextBatch: UInt64

        init(matched: LogIndex, firstBatch: UInt64) {
            self.matched = matched
            nextBatch = firstBatch
        }
    }

    /// Reads that share one request to the leader.
    struct ReadBatch: Sendable {
        var number: UInt64
        var tokens: [ReadToken]
        var deadline: Instant
    }

    /// The state of a leader in its term.
    struct Leadership: Sendable {
        /// The progress of each other member, in rising order of replica.
        var progress: [Progress] = []
        var heartbeatDeadline = Instant.zero
        /// The time at which the leader next checks its disk and its followers. Reads postpone
        /// heartbeats, but not this check.
        var tickDeadline = Instant.zero
        /// The time at which the leader last had work beside heartbeats and its first entry; zero
        /// before.
        var busyAt = Instant.zero
        var electedAt = Instant.zero
        /// Whether the previous leader asked this replica to take over.
        var isHandedOver = false
        /// Whether the group has woken, and no tick has followed yet.
        var isWaking = false
        /// The number of the last heartbeat round, unique within the term.
        var lastRound: UInt64 = 0
        var reads = ReadQueue()
        var entryThrift = Thrift()
        var commits = CommitWatch()
        var readThrift = Thrift()
        var sharing = Sharing()
        var transfer: Transfer?
        /// The end of the log at each tick during the last election timeout, and at a single
        /// earlier tick. Oldest first.
        var logEnds: [(at: Instant, index: LogIndex)] = []
        /// The first heartbeat round that told witnesses the current ``Raft/heldInTwoSites``.
        var heldToldRound: UInt64 = 0
        /// The voter that must catch up before another voter can leave (Rule C7).
        var awaitedCopy: ReplicaID?
        /// The target of the last transfer that was given up.
        var lateTarget: ReplicaID?
        /// Payload bytes of the entries after the commit index.
        var uncommittedBytes = 0
        /// Whether the leader has told another voter to stand for election. The promises of the
        /// voters do not prevent that election, so the leader has no lease for the rest of its term
        /// (Rule C3).
        var hasOrderedElection = false
        /// The time since which the leader stalls without a possible successor; nil otherwise.
        var stalledAloneAt: Instant?
        /// Whether the leader has stopped its heartbeats so that the others elect a leader. The
        /// leader stalls, and no successor was ready.
        var isMuted = false

        func position(of replica: ReplicaID) -> Int? {
            progress.firstIndex { $0.replica == replica }
        }
    }

    /// A transfer of the leadership to another replica.
    struct Transfer: Sendable {
        var target: ReplicaID
        /// The time at which the leader gives up the transfer.
        var deadline: Instant
        /// Whether the target was told to stand for election.
        var isSent = false
    }

    /// The time for which a committed entry has waited to be applied.
    struct ApplyStall: Sendable {
        /// An index that was committed at `since` and is not applied yet.
        private var waiting: (index: LogIndex, since: Instant)?

        var since: Instant? { waiting?.since }
        var index: LogIndex? { waiting?.index }

        mutating func note(applied: LogIndex, commit: LogIndex, now: Instant) {
            if let waiting, waiting.index > applied { return }
            waiting = commit > applied ? (commit, now) : nil
        }
    }

    /// The output that waits for the next ``Ready``.
    struct Output: Sendable {
        var messages: [RaftMessage] = []
        /// Messages that wait for their ticket, in order of tickets.
        var held: [(ticket: WriteTicket, message: RaftMessage)] = []
        var confirmedReads: [ConfirmedRead] = []
        var rejectedReads: [ReadToken] = []
        var sharedRound: SharedRound?
        var snapshotsWanted: [ReplicaID] = []
        /// Repaired entries that no ticket contains yet.
        var repaired: [Entry] = []
        /// Set after a snapshot replaced the log, until a ticket contains this reset.
        var logReset: LogPosition?
        /// Whether a follower may need entries.
        var isReplicationDue = false
        /// The role, term and leader in the last ``Ready``.
        var announced: RoleChange?
    }
}
