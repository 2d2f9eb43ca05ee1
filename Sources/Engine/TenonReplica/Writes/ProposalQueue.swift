import TenonCore
import TenonWaiting

/// A proposed entry, with its waiting clients in the order of the commands.
struct Proposal {
    var index: LogIndex
    var term: Term
    var waiters: [RequestWaiter]
    var times = ProposalTimes(proposedAt: .zero)
}

/// The entries that this leader has proposed, and whose clients wait for an answer.
///
/// - Invariant: the entries are in the order of their indexes.
struct ProposalQueue {
    private var proposals = FIFO<Proposal>()
    private var lastIndex = LogIndex.zero
    /// The time since which the group has lacked log space, and the last entry at that time. Nil
    /// while there is space.
    private var stuck: (since: Instant, last: LogIndex)?

    /// Whether the group lacks log space for more entries.
    var isStuck: Bool { stuck != nil }
    var isEmpty: Bool { proposals.isEmpty }

    mutating func append(_ proposal: Proposal) {
        precondition(
            proposal.index > lastIndex, "entry \(proposal.index) proposed after \(lastIndex)")
        precondition(
            !proposal.waiters.isEmpty, "no client waits for the proposed entry \(proposal.index)")
        if let first = proposals.first {
            precondition(
                first.term == proposal.term,
                "entry \(proposal.index) proposed in term \(proposal.term), while clients wait for "
                    + "entry \(first.index) of term \(first.term)")
        }
        lastIndex = proposal.index
        proposals.append(proposal)
    }

    /// Notes the time of the proposals that have become durable or committed.
    mutating func note(durable: LogIndex, commit: LogIndex, now: Instant) {
        for position in 0..<proposals.count {
            let index = proposals[position].index
            guard index <= max(durable, commit) else { return }
            if index <= durable, proposals[position].times.durableAt == nil {
                proposals[position].times.durableAt = now
            }
            if index <= commit, proposals[position].times.committedAt == nil {
                proposals[position].times.committedAt = now
            }
        }
    }

    /// Removes the first proposal if its entry is at or before `index`.
    mutating func takeFirst(through index: LogIndex) -> Proposal? {
        guard let first = proposals.first, first.index <= index else { return nil }
        return proposals.removeFirst()
    }

    /// Removes and returns all proposals, because this replica no longer leads.
    mutating func removeAll() -> [Proposal] {
        lastIndex = .zero
        return proposals.removeAll()
    }

    /// Notes whether the group has log space for more entries (Rule L6).
    ///
    /// - Returns: the proposals that have waited for space for longer than `bound`. They may still
    ///   be committed, but no replica knows when.
    mutating func takeStuck(
        hasSpace: Bool, last: LogIndex, now: Instant, bound: TimeSpan
    ) -> [Proposal] {
        guard !hasSpace else {
            stuck = nil
            return []
        }
        guard let before = stuck else {
            stuck = (now, last)
            return []
        }
        guard now.since(before.since) >= bound else { return [] }
        stuck = (now, last)
        var taken: [Proposal] = []
        while let proposal = takeFirst(through: before.last) { taken.append(proposal) }
        return taken
    }
}
