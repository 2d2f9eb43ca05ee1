package import TenonCore

/// A message from one replica of a group to another.
///
/// Messages can be lost, repeated, delayed and reordered, and the protocol stays correct. The
/// caller can send all messages at once: ``Raft`` holds back each message that depends on a write
/// until the write is durable.
package struct RaftMessage: Hashable, Sendable {
    package var tablet: TabletID
    package var from: ReplicaID
    package var to: ReplicaID
    package var epoch: Epoch
    /// The sender's current term.
    package var term: Term
    package var body: Body

    package init(
        tablet: TabletID, from: ReplicaID, to: ReplicaID, epoch: Epoch, term: Term, body: Body
    ) {
        self.tablet = tablet
        self.from = from
        self.to = to
        self.epoch = epoch
        self.term = term
        self.body = body
    }

    /// The kinds of messages.
    package enum Body: Hashable, Sendable {
        /// Asks whether the receiver would vote for the sender in the next term. The answer binds
        /// no voter.
        case preVoteRequest(last: LogPosition)
        case preVoteAnswer(granted: Bool)
        /// Asks for a vote in the sender's term. `isTransfer` is true if the leader itself asked
        /// for the election. The receiver then votes even if the leader is alive.
        case voteRequest(last: LogPosition, isTransfer: Bool)
        case voteAnswer(granted: Bool)
        case append(Append)
        /// Acknowledges appends: the sender has the leader's log on disk through `match`.
        case appendAccepted(match: LogIndex)
        /// Rejects an append: the sender's log differs at index `previous`. The logs can agree at
        /// `hint` or before.
        case appendRejected(previous: LogIndex, hint: LogPosition)
        case heartbeat(Heartbeat)
        case heartbeatAnswer(HeartbeatAnswer)
        /// Tells the receiver to stand for election now, because its log is complete.
        case timeoutNow
        /// Asks the leader for a read index. One request covers all reads of a batch.
        case readRequest(batch: UInt64)
        /// Returns the read index for a batch; nil if the sender cannot confirm an index.
        case readAnswer(batch: UInt64, index: LogIndex?)
        /// Tells the receiver that its append or heartbeat had an outdated term.
        case newerTerm
        /// Tells the leader that the sender has lost acknowledged entries after this index
        /// (Rule L7).
        case lostEntries(after: LogIndex)
    }

    /// The entries after `previous` in the leader's log.
    package struct Append: Hashable, Sendable {
        package var previous: LogPosition
        /// The leader's commit index.
        package var commit: LogIndex
        package var entries: [Entry]

        package init(previous: LogPosition, commit: LogIndex, entries: [Entry]) {
            self.previous = previous
            self.commit = commit
            self.entries = entries
        }
    }

    /// A leader's heartbeat. The receiver answers at once, without waiting for its disk.
    package struct Heartbeat: Hashable, Sendable {
        /// The number of the heartbeat round, which increases within a term. The answers confirm
        /// reads (Rule C2).
        package var round: UInt64
        /// The sending time on the leader's monotonic clock. The answer returns this time.
        package var sentAt: Instant
        /// The leader's wall clock (Rule S2).
        package var wallTime: WallTime
        /// The last index that is committed, and that the receiver has on disk.
        package var commit: LogIndex
        /// The last index that the leader has sent to the receiver.
        package var sentThrough: LogIndex
        /// Whether the leader asks for a promise to elect no other leader for the length of a lease
        /// (Rule C3).
        package var wantsPromise: Bool
        /// The answer to the receiver's last question (Rule S8); nil if the leader cannot tell.
        package var closed: ClosedAnswer?
        /// Used only for witnesses (Rule C7). Voters with data in two sites have the committed log
        /// on disk through this index, so the witness can drop these entries. 0 for none.
        package var heldInTwoSites: LogIndex

        package init(
            round: UInt64, sentAt: Instant, wallTime: WallTime, commit: LogIndex,
            sentThrough: LogIndex, wantsPromise: Bool = false, closed: ClosedAnswer? = nil,
            heldInTwoSites: LogIndex = .zero
        ) {
            self.round = round
            self.sentAt = sentAt
            self.wallTime = wallTime
            self.commit = commit
            self.sentThrough = sentThrough
            self.wantsPromise = wantsPromise
            self.closed = closed
            self.heldInTwoSites = heldInTwoSites
        }
    }

    /// A follower's answer to a heartbeat.
    package struct HeartbeatAnswer: Hashable, Sendable {
        /// The round, sending time and last sent index, copied from the heartbeat.
        package var round: UInt64
        package var sentAt: Instant
        package var sentThrough: LogIndex
        /// The sender's wall clock (Rule S2).
        package var wallTime: WallTime
        /// The sender's log equals the leader's through this index, on disk or not.
        package var received: LogIndex
        /// The sender has the leader's log on disk through this index. This has the effect of an
        /// ``Body/appendAccepted(match:)``.
        package var durable: LogIndex
        /// The last index that the sender's state machine has applied.
        package var applied: LogIndex
        /// Whether the sender's log lacks space, and waiting will not help (Rule L6).
        package var isLogFull: Bool
        /// Whether the sender's log is full only because its flushes are slow.
        package var hasLogBacklog: Bool
        /// Whether writes have waited for the sender's disk for a while. A leader with a stalled
        /// disk does not hand over to such a replica.
        package var isDiskSlow: Bool
        /// Whether the sender has given the promise that the heartbeat asked for.
        package var isPromised: Bool
        /// The sender's question about the age of its data (Rule S8).
        package var question: ClosedQuestion

        package init(
            round: UInt64, sentAt: Instant, sentThrough: LogIndex, wallTime: WallTime,
            received: LogIndex, durable: LogIndex, applied: LogIndex = .zero,
            isLogFull: Bool = false, hasLogBacklog: Bool = false, isDiskSlow: Bool = false,
            isPromised: Bool = false,
            question: ClosedQuestion = ClosedQuestion(startNonce: 0, askedAt: .zero)
        ) {
            self.round = round
            self.sentAt = sentAt
            self.sentThrough = sentThrough
            self.wallTime = wallTime
            self.received = received
            self.durable = durable
            self.applied = applied
            self.isLogFull = isLogFull
            self.hasLogBacklog = isLogFull && hasLogBacklog
            self.isDiskSlow = isDiskSlow
            self.isPromised = isPromised
            self.question = question
        }
    }
}
