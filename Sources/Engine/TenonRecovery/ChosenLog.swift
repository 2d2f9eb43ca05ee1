import TenonCore
import TenonRaft

/// A tablet's part of a committed transaction after a recovery.
enum Part {
    /// The tablet has the writes, or gets them by itself.
    case kept
    /// The tablet has its yes vote, and may lack the commit.
    case voted
    /// The tablet has no write of the transaction, and may lack its vote.
    case lost
    /// The survivors cannot tell.
    case unknown
}

/// The log from which a tablet continues, while a plan decides where to cut it (Rule C10).
struct ChosenLog {
    private let planned: RecoveryPlan.Tablet
    private let copy: SurvivorReport.Tablet
    /// Whether the tablet loses no committed entry, by its acknowledgement rule.
    private let isComplete: Bool
    /// The version up to which the log is known to agree with the log of the lost majority.
    private let committed: Timestamp
    /// The last entry that a new voter cannot give up.
    private let lastFixed: LogIndex
    private let listed: Set<TransactionID>
    private let places: [TransactionID: SurvivorTransactions.Place]
    private let open: Set<TransactionID>
    /// The first entry that the recovery cuts; nil if the whole log stays.
    private var cut: SurvivorTransactions.Place?

    /// - Parameter isSetBack: whether the copy lacks a merge, and so all writes of some keys.
    init?(_ planned: RecoveryPlan.Tablet, among held: [Held], isComplete: Bool, isSetBack: Bool) {
        guard let copy = held.first(where: { $0.node == planned.chosen.node })?.copy else {
            return nil
        }
        self.planned = planned
        self.copy = copy
        self.isComplete = isComplete
        let known = held.filter(\.copy.hasData).map(\.copy.committedVersion).max() ?? .zero
        committed = isSetBack ? .zero : known
        let voters = held.filter { planned.voters.contains($0.node) }.map(\.copy)
        let fixed = voters.map { $0.transactions.details?.lastFixed ?? $0.last.index }
        lastFixed = fixed.max() ?? copy.last.index
        let ids = copy.transactions.commits.map(\.id)
        listed = Set(ids)
        places = Dictionary(zip(ids, copy.transactions.details?.places ?? [])) { one, _ in one }
        // Tidy: the survivor's `open` is an array.
        open = Set(copy.transactions.details?.open.map(\.id) ?? [])
    }

    /// The version up to which the cut spares all entries.
    private var spared: Timestamp { cut?.version.previous ?? .newest }

    /// Returns the part that the log has, with the present cut.
    ///
    /// No vote is above the version of its commit. A vote beyond ``committed`` counts only if the
    /// commit follows, because another leader may have replaced the vote.
    func part(of commit: SurvivorTransactions.Commit) -> Part {
        if listed.contains(commit.id) {
            guard let cut, let own = places[commit.id], own.index >= cut.index else { return .kept }
            return commit.version <= spared ? .voted : .lost
        }
        if isComplete {
            let mayHaveVoted = copy.transactions.lowestVote ?? .newest <= commit.version
            return mayHaveVoted || commit.version <= copy.lastVersion ? .kept : .unknown
        }
        guard copy.transactions.details != nil else {
            return commit.version <= planned.lossStart ? .kept : .unknown
        }
        guard commit.version <= min(committed, spared) else { return .lost }
        return open.contains(commit.id) ? .voted : .kept
    }

    /// Cuts the log before a commit that it has kept so far. Returns false if that is impossible.
    mutating func cut(before id: TransactionID) -> Bool {
        guard let place = places[id], place.index > lastFixed, !isComplete else { return false }
        cut = place
        return true
    }

    /// Returns the recovery of the tablet with the present cut.
    ///
    /// - Parameters:
    ///   - commits: the transactions to finish, oldest first.
    ///   - dropped: the oldest version of a transaction that the tablet may lose.
    func recovery(finishing commits: [Mending.Commit], losing dropped: Timestamp?)
        -> RecoveryPlan.Tablet
    {
        guard let details = copy.transactions.details, !isComplete else { return planned }
        var tablet = planned
        let finished = Set(commits.map(\.id))
        // An open transaction aborts if the other participants have forgotten its commit.
        let doubtful = details.open.filter { !finished.contains($0.id) }.map(\.version)
        let lost = (doubtful + [dropped].compactMap(\.self)).min()
        tablet.lossStart = min(committed, spared, lost?.previous ?? .newest)
        if let index = cut?.index.previous, let term = copy.term(at: index) {
            tablet.last = LogPosition(index: index, term: term)
            tablet.commit = min(tablet.commit, index)
        }
        guard cut != nil || !commits.isEmpty else { return tablet }
        let newest = max(copy.lastVersion, commits.last?.decision.version ?? .zero)
        tablet.mending = Mending(end: copy.last, commits: commits, base: newest.next)
        return tablet
    }
}
