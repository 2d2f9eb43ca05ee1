package import TenonCore
import TenonKV
package import TenonPeerWire
import TenonRaft
import TenonWire

/// The leader's part in the commit protocol (Rule S10).
extension Tablet {
    /// The largest number of steps in one entry. The entry then stays below
    /// ``Limits/entryBytesMax``.
    private static let stepsPerEntryMax = 1_024

    /// Takes a message from the leader of another participant. This replica serves as the leader.
    ///
    /// - Returns: whether the tablet needs a visit. Most votes and commits are only counted.
    package func receive(_ message: TransactionMessage, now: Instant) -> Bool {
        let isNewLeader = followLeadership(now: now)
        let machine = machine
        let plannedVisit = transactions.pace.isWaiting ? transactionDeadline : nil
        transactions.lead?.votes.receive(
            message, lastVersion: machine.lastVersion,
            isPastVoting: message.header.map(machine.isPastVoting)
                ?? machine.hasVoted(on: message.name.id), now: now)
        if isNewLeader || transactions.lead?.votes.hasMessages == true { return true }
        guard let plannedVisit else { return transactions.lead?.votes.hasSteps == true }
        // Steps wait for the pace, but a new step can bring the next round of the exchange forward.
        return transactionDeadline ?? plannedVisit < plannedVisit
    }

    /// Starts the exchange when this replica begins to serve as the leader, and drops the exchange
    /// when the leadership ends. Returns whether the leadership has changed.
    @discardableResult
    private func followLeadership(now: Instant) -> Bool {
        let term = servesAsLeader ? raft.term : nil
        guard transactions.lead?.term != term else { return false }
        transactions.ending = SlotTable()
        transactions.proposed = ProposedLocks()
        transactions.pace = ProposalPace()
        transactions.closing = ClosingPools()
        transactions.due = DueValues()
        if !exchange(&transactions.pauses, with: WritePauses()).isIdle { reads.retryLocked() }
        transactions.splitPause.end()
        transactions.queue.locksChanged()
        transactions.lead = term.map { term in
            let standing = machine.standingEvents
            return (term, VoteExchange(tablet: id, standing: standing, now: now))
        }
        return true
    }

    /// Takes the events of the entry that was just applied.
    func noteTransactionEvents(into output: inout TabletOutput) {
        guard !machine.events.isEmpty else { return }
        var declined: Set<TransactionID> = []
        var hasEnded = false
        let leads = transactions.lead?.term == machine.appliedTerm
        let now = times.lastTurn
        for event in machine.events {
            if leads { transactions.lead?.votes.note(event, now: now) }
            switch event {
            case .voted: break
            case .declined(let header): declined.insert(header.id)
            case .committed(let header, let decision):
                for other in header.participants where other.tablet != id {
                    transactions.partners.note(other, at: decision.version)
                }
                transactions.ending.remove(header.id)
                hasEnded = true
            case .aborted(let header):
                transactions.ending.remove(header.id)
                hasEnded = true
            }
        }
        transactions.queue.locksChanged()
        if hasEnded {
            transactions.closing.removeEnded(in: machine)
            reads.retryLocked()
        }
        if !declined.isEmpty { releasePrepares(of: declined, into: &output) }
    }

    /// Notes that the store has got commits that this replica has not applied itself.
    func forgetPartners() {
        transactions.partners = CommitPartners(unknownThrough: machine.lastVersion)
    }

    /// Proposes the steps that end transactions, releases waiting writes, and sends the messages of
    /// this turn.
    func continueTransactions(now: Instant, into output: inout TabletOutput) {
        // Each change of the leadership brings chores.
        guard hasChores || transactions.hasLeaderWork else { return }
        guard raft.role == .leader || transactions.lead != nil else { return }
        followLeadership(now: now)
        guard transactions.hasLeaderWork else { return }
        transactions.lead?.votes.runRound(now: now, lag: raft.roundTrips.longestLag)
        transactions.pace.follow(factsForPace, now: now)
        if !transactions.pace.isWaiting { proposeSteps() }
        continueSplitPause(now: now, into: &output)
        continuePauses(now: now)
        releaseLockedWrites(into: &output)
        guard let messages = transactions.lead?.votes.takeMessages() else { return }
        if output.transactionMessages.isEmpty {
            output.transactionMessages = messages
        } else {
            output.transactionMessages += messages
        }
    }

    /// Lets the new writes of a full node wait for the last round. ``continueTransactions(now:into:)``
    /// ends the wait.
    func beginPace(scarceMilliCores: Int?, now: Instant) {
        transactions.pace.scarceMilliCores = scarceMilliCores
        guard scarceMilliCores != nil, isDraftDue, case .some = transactions.lead else { return }
        transactions.pace.follow(factsForPace, now: now)
    }

    private var factsForPace: ProposalPace.Facts {
        ProposalPace.Facts(
            transactionCount: transactions.lead?.votes.count ?? 0,
            hasSteps: transactions.lead?.votes.hasSteps == true, draftBytes: pending.draft.bytes,
            isReplicating: raft.lastPosition.index > raft.commit,
            areLocksAwaited: !transactions.queue.isEmpty || reads.hasLocked
                || transactions.splitPause.until != nil || !transactions.pauses.isEmpty,
            isNear: raft.roundTrips.isEmpty)
    }

    /// Whether writes are ready for the next entry, and do not wait for the ``ProposalPace``.
    var isDraftDue: Bool { !pending.draft.isEmpty && !transactions.pace.isWaiting }

    /// Proposes the decided steps. A commit gets a version above its decision, so no later write of
    /// the tablet comes before the transaction.
    private func proposeSteps() {
        // Voters accept only versions that are near their clocks (Rule S2).
        let latest = max(clock.last, times.newestAcceptable.earlier(by: .milliseconds(1)))
        let countMax = Tablet.stepsPerEntryMax
        while let steps = transactions.lead?.votes.takeSteps(notAfter: latest, countMax: countMax),
            !steps.isEmpty
        {
            let highest = steps.lazy.compactMap(\.version).max()
            var batch = CommandBatchBuilder(clusterVersion: proposalVersion)
            batch.append(steps: steps)
            guard proposeUpkeep(batch: batch, above: highest ?? .zero) != nil else {
                transactions.lead?.votes.putBack(steps)
                return
            }
            if highest != nil { history.noteWrite(clock.last) }
            for step in steps {
                switch step {
                case .commit(let id, _), .abort(let id): transactions.ending.findOrAdd(id, ())
                case .prepare, .refuse, .forget: continue
                }
                transactions.queue.locksChanged()
            }
        }
    }

    // MARK: Splits

    /// Whether no transaction is open at the end of the log. Otherwise, holds new prepares back.
    ///
    /// The new tablet of a split has no transactions, so it would miss the locks on its keys.
    func isFreeOfTransactions() -> Bool {
        guard hasTransactionInLog, !isPlanted(.splitWhileOpen) else { return true }
        reached(.splitWaitsForTransactions)
        transactions.splitPause.begin(now: times.lastTurn, lag: raft.roundTrips.longestLag)
        return false
    }

    private var hasTransactionInLog: Bool {
        let applied = LogPosition(index: machine.appliedIndex, term: raft.term)
        return machine.hasOpenTransactions || transactions.splitPause.hasPrepare(after: applied)
    }

    private func continueSplitPause(now: Instant, into output: inout TabletOutput) {
        guard let until = transactions.splitPause.until else { return }
        if !hasTransactionInLog, let order = split.waiting?.order, beginSplit(order, into: &output)
        {
            output.isReportDue = true
        }
        guard split.proposed != nil || now >= until else { return }
        transactions.splitPause.end()
        transactions.queue.locksChanged()
    }

    /// The time of the next work for transactions that no event starts; nil if there is none.
    var transactionDeadline: Instant? {
        var round = transactions.lead?.votes.nextRound
        if let end = transactions.pace.until { round = min(round ?? end, end) }
        guard transactions.splitPause.until != nil || !transactions.pauses.isIdle else {
            return round
        }
        return [round, transactions.splitPause.until, transactions.pauses.nextEnd]
            .compactMap(\.self).min()
    }
}
