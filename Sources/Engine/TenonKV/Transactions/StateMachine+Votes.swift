package import TenonCore
internal import TenonStore

/// A change of a tablet's part in a transaction. The tablet's leader tells the other participants.
package enum TransactionEvent: Hashable, Sendable {
    /// The tablet has voted yes.
    case voted(TransactionHeader, Decision)
    /// The tablet has not voted yes, and never will.
    case declined(TransactionHeader)
    case committed(TransactionHeader, Decision)
    case aborted(TransactionHeader)
}

/// The commands of transactions over tablets (Rule S10).
extension StateMachine {
    /// Runs a step of the commit protocol. The session table has admitted `session`. Returns nil if
    /// the command pauses.
    ///
    /// - Parameter wanted: the locks of a prepare, if the caller has collected them already.
    func runStep(
        _ step: CommitStep, of session: Session?, wanting wanted: LockRequest? = nil,
        at version: Timestamp, _ run: EntryRun
    ) throws(DecodingError) -> Outcome? {
        switch (step, session) {
        case (.prepare(let prepare), let session?):
            let locks = wanted ?? LockRequest(of: prepare.part)
            return vote(for: prepare, prepare.header(session), wanting: locks, at: version, run)
        case (.commit(let id, let decision), nil): return try commit(id, decision, at: version, run)
        case (.abort(let id), nil): return abort(id, at: version)
        case (.refuse(let header), nil): refuse(header, at: version)
        case (.forget(let id), nil): transactions.forget(id)
        default: throw .malformed("only a prepare has a session")
        }
        return .upkeep(version: version)
    }

    /// Votes for a transaction whose keys are not locked.
    private func vote(
        for prepare: Prepare, _ header: TransactionHeader, wanting wanted: LockRequest,
        at version: Timestamp, _ run: EntryRun
    ) -> Outcome? {
        guard takesPart(in: header) else { return .notRun(.outsideTablet) }
        var locks = wanted
        if logic >= .safeDefaults, expiries.mayExist, !isPlanted(.poolDropsLifetime) {
            locks.stopSharing { expiresWithoutPool($0.key, run.reads) }
        }
        guard let verdict = decide(locks.shares, of: header.id, run.reads) else {
            return .notRun(.locked)
        }
        let part = prepare.part
        let then = planIfSucceeding(part, sharing: verdict, at: version, run)
        let otherwise = plan(part.else, at: version, run)
        var answers = then?.answers ?? PlannedAnswers()
        answers.append(contentsOf: otherwise.answers)
        if let refusal = refusal(ofAnswers: answers.bytes, inElse: otherwise.answers.bytes, run)
            ?? refusal(ofAppendsIn: part, at: version)
        {
            events.append(.declined(header))
            return refusal
        }
        guard let found = answers.results(in: self, run) else { return nil }
        let decision = Decision(version: version, succeeded: then != nil)
        if isPlanted(.sharedLocksLeftOut) { locks = LockRequest(reads: [], writes: locks.writes) }
        if isPlanted(.rangeLocksLeftOut) {
            locks = LockRequest(reads: locks.reads, writes: locks.writes)
        }
        let deletions = PlannedDeletions(
            then: then?.deleted.ranges ?? [], otherwise: otherwise.deleted.ranges)
        let kept = LockedPlan(
            locks: locks, then: then?.finalWrites ?? [], otherwise: otherwise.finalWrites,
            deletions: deletions)
        let thenCount = found.count - otherwise.answers.count
        let results = found.indices.map { index in
            let step = index < thenCount ? index : part.then.count + index - thenCount
            return Vote.Result(place: prepare.places[step], result: found[index])
        }
        return voteYes(
            OpenTransaction(header: header, vote: decision, shares: verdict.shares, plan: kept),
            results)
    }

    /// Votes yes if nothing stands in the way. Otherwise, returns nil without any effect.
    func vote(for prepare: AdjustingPrepare, at version: Timestamp, _ reads: ReadSet)
        -> Outcome?
    {
        let header = prepare.header
        for share in prepare.shares {
            guard bounds.contains(share.key),
                !expiries.mayExist || reads.lifetimeRow(of: share.key, in: store).expiry == nil
            else { return nil }
        }
        guard takesPart(in: header), locks.hasOnlyShares || !meetsLock(prepare.locks),
            let verdict = decide(prepare.shares, of: header.id, reads)
        else { return nil }
        let decision = Decision(version: version, succeeded: verdict.succeeds)
        return voteYes(
            OpenTransaction(header: header, vote: decision, shares: verdict.shares, plan: nil),
            verdict.succeeds ? prepare.results : [])
    }

    /// Whether `key` has a lifetime, which the sums of a new pool would lose (Rule S14). Without a
    /// pool, the exclusive lock is free whenever the shared lock is.
    private func expiresWithoutPool(_ key: Bytes, _ reads: ReadSet) -> Bool {
        let version = reads.value(of: key, in: store)?.version
        return sharedPool(of: key) == nil
            && reads.lifetimeRow(of: key, in: store).due(of: version) != nil
    }

    private func takesPart(in header: TransactionHeader) -> Bool {
        header.participants.contains(Participant(tablet: tablet, generation: generation))
    }

    /// Decides the shares of a new transaction. Returns nil if the transaction must wait.
    private func decide(_ shares: ShareList, of id: TransactionID, _ reads: ReadSet)
        -> ShareVerdict?
    {
        transactions.decide(shares, of: id) { .init(number: reads.number(of: $0, in: store)) }
    }

    private func voteYes(_ open: OpenTransaction, _ results: [Vote.Result]) -> Outcome {
        transactions.add(open, since: open.vote.version)
        events.append(.voted(open.header, open.vote))
        var vote = Vote(
            tablet: tablet, among: open.header.participants, open.vote, results: results)
        if rules.listsVoters { vote.listVoters() }
        return .voted(vote)
    }

    /// Writes the values of an open transaction. The command's version is above the decision's, so
    /// all later writes get higher versions.
    private func commit(
        _ id: TransactionID, _ decision: Decision, at version: Timestamp, _ run: EntryRun
    ) throws(DecodingError) -> Outcome? {
        guard let slot = transactions.open.slot(of: id) else { return .upkeep(version: version) }
        let (header, vote) = (transactions.open[slot].header, transactions.open[slot].vote)
        guard decision == decision.joined(with: vote), decision.version < version else {
            throw .malformed("a commit at \(decision.version) after a vote at \(vote.version)")
        }
        if let plan = transactions.open[slot].plan {
            var writes = decision.succeeded ? plan.then : plan.otherwise
            if isPlanted(.appendKeepsVote) { writes = writes.completingAppends(at: vote.version) }
            // The entry does not name the keys, so their rows were not looked up before.
            let rows = expiries.mayExist ? writes.filter(\.replacesExpiry) : []
            guard run.reads.demand(rows.map { LifetimeRow.key(of: $0.key) }, in: self) else {
                return nil
            }
            defer { run.reads.endCommand() }
            transactions.end(at: slot, with: decision, write: writeSum)
            for range in decision.succeeded ? plan.deletions.then : plan.deletions.otherwise {
                deleteRange(range, at: decision.version, isLate: true)
            }
            write(
                writes,
                at: isPlanted(.commitAtOwnVersion) ? vote.version : decision.version, by: version,
                run)
        } else {
            transactions.end(at: slot, with: decision, write: writeSum)
        }
        events.append(.committed(header, decision))
        expiries.revisitSkipped()
        return .written(version: decision.version)
    }

    /// Releases the locks of an open transaction, and writes the sums that have waited for it.
    private func abort(_ id: TransactionID, at version: Timestamp) -> Outcome {
        expiries.revisitSkipped()
        guard let slot = transactions.open.slot(of: id) else { return .upkeep(version: version) }
        let header = transactions.open[slot].header
        var hasWritten = false
        transactions.end(at: slot, with: nil) { key, number, version in
            hasWritten = true
            writeSum(key, number, at: version)
        }
        events.append(.aborted(header))
        return hasWritten ? .written(version: version) : .upkeep(version: version)
    }

    /// Writes the final sum of a shared number (Rule S14).
    func writeSum(_ key: Bytes, _ number: Int64, at version: Timestamp) {
        write(key, Addition.text(of: number, reusing: &digits), at: version, isLate: true)
    }

    /// Makes sure that the tablet never votes yes, unless it has done so already.
    ///
    /// The session table keeps the no vote. If the table has forgotten the session, it refuses the
    /// prepare for good as well.
    private func refuse(_ header: TransactionHeader, at version: Timestamp) {
        guard !transactions.contains(header.id) else { return }
        let session = header.session
        // A no vote frees the locks in other tablets, so even a crowded table takes it.
        switch sessions.admit(session, at: version, limitsLead: false) {
        case .ahead: return
        case .run(let client) where isPlanted(.sessionForgetsNo):
            sessions.forgo(session, client: client)
        case .run(let client):
            reached(.voteDeclined)
            sessions.record(.declined, for: session, client: client, at: version, bytes: 1)
        case .duplicate:
            // The client's mark must stay until the session floor has passed this session.
            if let client = sessions.slot(of: session.client) {
                sessions.forgo(session, client: client)
            }
        case .answered, .expired: break
        }
        events.append(.declined(header))
    }

    /// Whether an open transaction locks a key of `operation`.
    func isLocked(_ operation: @autoclosure () -> Operation) -> Bool {
        hasOpenTransactions && meetsLock(LockRequest(operation()))
    }

    /// Whether the lock of an open transaction stands in the way of `request`.
    func meetsLock(_ request: LockRequest) -> Bool {
        guard !locks.holders(against: request).isEmpty else {
            return false
        }
        reached(.commandMetLock)
        return true
    }
}

/// The open transactions, for the tablet's leader and for reads.
extension StateMachine {
    package var hasOpenTransactions: Bool { !transactions.open.isEmpty }
    /// Whether the bounds for open transactions allow another yes vote.
    package var hasSpaceForTransaction: Bool { transactions.hasSpace }
    package var locks: LockTable { transactions.locks }
    /// The number of open transactions, and the number of remembered commits.
    package var transactionCounts: (open: Int, remembered: Int) {
        (transactions.open.count, transactions.commits.count)
    }

    /// The lowest vote of all open transactions. - Complexity: O(open transactions).
    package var oldestVote: Timestamp? { lowestVote { _ in true } }

    /// The last event of each open or remembered transaction. A new leader continues from there.
    package var standingEvents: [TransactionEvent] {
        let (open, commits) = (transactions.open, transactions.commits)
        let votes = open.slots.map { open[$0] }.sorted { $0.header.id < $1.header.id }
        let ends = commits.slots.map { commits[$0] }.sorted { $0.header.id < $1.header.id }
        return votes.map { .voted($0.header, $0.vote) }
            + ends.map { .committed($0.header, $0.decision) }
    }

    /// Returns the age of an open transaction; nil if the transaction is not open.
    package func age(of id: TransactionID) -> Timestamp? {
        transactions.open.slot(of: id).map { transactions.open[$0].header.age }
    }

    /// Whether the applied entries prove that this tablet casts no further vote for a transaction.
    /// A result of false proves nothing.
    package func isPastVoting(for header: TransactionHeader) -> Bool {
        hasVoted(on: header.id)
            || header.participants.contains { $0.tablet == tablet && $0.generation < generation }
    }

    /// Whether the session table has the outcome of a transaction. A result of false proves nothing.
    package func hasVoted(on id: TransactionID) -> Bool { sessions.hasOutcome(of: id) }

    /// Returns the lowest vote of the open transactions that write one of `keys`; nil if there is
    /// none.
    package func lowestVote(writing keys: [Bytes]) -> Timestamp? {
        let votes = keys.compactMap { key in
            locks.writer(of: key).flatMap { transactions.vote(of: $0) }
                ?? transactions.sums.firstHolder(of: key)?.vote
        }
        let others = locks.rangeDeleters(of: keys) + keys.compactMap(locks.appends.appender)
        return (votes + others.compactMap { transactions.vote(of: $0) }).min()
    }

    /// Returns the lowest vote of the open transactions that write what `read` reads or scans; nil
    /// if there is none.
    package func lowestVote(against read: LockRequest) -> Timestamp? {
        guard hasOpenTransactions else { return nil }
        // Tidy: a minimum does not depend on the order.
        return locks.holders(against: read).compactMap { transactions.vote(of: $0) }.min()
    }

    /// Returns the pool of the shared lock on `key`; nil if the key has no such lock.
    package func sharedPool(of key: Bytes) -> SharedPool? { transactions.sums.pool(of: key) }

    /// Whether no lock stands in the way of `request`, and all its shares can join their pools.
    package func admits(_ request: LockRequest) -> Bool {
        locks.holders(against: request).isEmpty
            && !request.shares.contains { transactions.sums.excludes($0) }
    }

    /// Returns the locks for which `request` has to wait now. A share that cannot join the pool of
    /// its key waits like a writer, and so does a share whose key `isClosed`.
    package func awaitedLocks(of request: LockRequest, isClosed: (Bytes) -> Bool) -> LockRequest {
        var awaited = request
        awaited.stopSharing { transactions.sums.excludes($0) || isClosed($0.key) }
        return awaited
    }

    /// Returns the lowest vote of the open transactions that write in `interval`; nil if there is
    /// none.
    ///
    /// - Complexity: O(locks).
    package func lowestVote(writingIn interval: KeyInterval) -> Timestamp? {
        lowestVote { $0.writes(in: interval) }
    }

    private func lowestVote(where counts: (OpenTransaction) -> Bool) -> Timestamp? {
        let open = transactions.open
        var lowest: Timestamp?
        for slot in open.slots where open[slot].vote.version < lowest ?? .newest {
            if counts(open[slot]) { lowest = open[slot].vote.version }
        }
        return lowest
    }

    /// Returns the highest version up to which no key in `interval` can change any more.
    package func closedVersion(in interval: KeyInterval) -> Timestamp {
        lowestVote(writingIn: interval)?.previous ?? lastVersion
    }
}
