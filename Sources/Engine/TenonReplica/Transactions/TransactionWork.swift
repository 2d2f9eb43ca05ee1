import TenonCore
import TenonRaft
import TenonWire

/// The part of a replica in transactions over tablets that is not in its log (Rule S10).
struct TransactionWork {
    /// The exchange with other leaders, and the term in which this replica leads; nil otherwise.
    var lead: (term: Term, votes: VoteExchange)?
    var queue = LockQueue()
    var proposed = ProposedLocks()
    var closing = ClosingPools()
    var due = DueValues()
    /// The open transactions whose commit or abort is in the log, but not applied yet. A write that
    /// is proposed now finds their keys free.
    var ending = SlotTable<TransactionID, Void>()
    var pace = ProposalPace()
    var splitPause = SplitPause()
    var pauses = WritePauses()
    /// Kept by every replica, for stale reads and watches.
    var partners = CommitPartners(unknownThrough: .zero)

    /// Whether this replica leads, and has votes, waiting writes or a pause to look after.
    var hasLeaderWork: Bool {
        guard let isIdle = lead?.votes.isIdle else { return false }
        return !isIdle || queue.needsCheck || splitPause.until != nil || !proposed.isEmpty
            || !pauses.isIdle || pace.isWaiting
    }
}

/// Holds new prepares back, so that a moment without open transactions comes for a split.
struct SplitPause {
    /// The longest pause. A transaction stays open for longer only if another tablet is down.
    private static let pauseMax = TimeSpan.seconds(1)
    /// The time for which transactions run after a pause, before the next pause may begin.
    private static let rest = TimeSpan.seconds(4)

    /// The end of the present pause; nil if there is none.
    private(set) var until: Instant?
    private var notBefore = Instant.zero
    private var isPrepareDrafted = false
    /// The last entry with a prepare that this replica has proposed.
    private var lastPrepare = LogPosition.zero

    /// Notes that the next entry has a prepare.
    mutating func draftedPrepare() { isPrepareDrafted = true }

    /// Notes that the drafted commands are the entry at `position`.
    mutating func proposed(at position: LogPosition) {
        if isPrepareDrafted { lastPrepare = position }
        isPrepareDrafted = false
    }

    /// Whether the log has a prepare after the entry `applied`, which is of the leader's own term.
    func hasPrepare(after applied: LogPosition) -> Bool {
        lastPrepare.term == applied.term && lastPrepare.index > applied.index
    }

    /// Begins a pause, unless the last pause is too recent.
    mutating func begin(now: Instant, lag: TimeSpan) {
        guard now >= notBefore else { return }
        let end = now + SplitPause.pauseMax + lag * 4
        until = end
        notBefore = end + SplitPause.rest
    }

    mutating func end() { until = nil }
}
