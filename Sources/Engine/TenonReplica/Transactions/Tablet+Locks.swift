import TenonCore
import TenonKV
import TenonNodeLoop
import TenonRaft
import TenonWaiting
import TenonWire

/// Writes that meet the lock of an open transaction (Rule S10).
///
/// A write waits for the lock. If the write waits for a younger transaction, the leader demands the
/// missing votes of that transaction. So a deadlock ends after one message, and the older wins.
extension Tablet {
    /// The longest wait for a lock. A transaction holds its locks for up to three round trips.
    private var lockWaitMax: TimeSpan { LockQueue.waitMax + raft.roundTrips.longestLag * 3 }

    /// The time for which a principal waits for the transactions of others (Rule Q6).
    private var turnTime: TimeSpan { LockQueue.turnTime + raft.roundTrips.longestLag * 2 }

    /// Notes that the node has refused a write, so that the other parts of its transaction need not
    /// keep their locks.
    func noteRefusal(of command: Bytes) {
        var reader = ByteReader(command)
        guard Command.isPrepare(command), !isPlanted(.refusedPartAwaited),
            let session = (try? CommandHeader(from: &reader))?.session
        else { return }
        transactions.lead?.votes.note(partOf: TransactionID(session), isRefused: true)
    }

    /// Whether a transaction or a waiting write can hold a key.
    var mayMeetLocks: Bool {
        machine.hasOpenTransactions || !transactions.queue.isEmpty
            || transactions.splitPause.until != nil || !transactions.proposed.isEmpty
            || !transactions.pauses.isEmpty
    }

    /// Notes the arrival of a write that may meet locks, and returns it with the locks that it needs.
    func noteArrival(of write: ArrivingWrite) -> LockedWrite {
        var locked = LockedWrite(write)
        if locked.request.hasAppends, !isPlanted(.appendPassesEarlierOne) {
            locked.earlierAppends = machine.locks.appenders(beside: locked.request)
        }
        if locked.header != nil {
            transactions.queue.noteLocker(write.waiter.principal, now: write.waiter.arrivedAt)
            transactions.lead?.votes.note(partOf: locked.seniority.id, isRefused: false)
        }
        return locked
    }

    /// Whether a new write must wait for a lock, or behind another write.
    func mustWait(_ locked: LockedWrite) -> Bool {
        transactions.queue.isClaimed(locked.request) || obstacle(to: locked) != nil
    }

    /// Returns the number of writes of a batch before the first one that cannot go on at once. The
    /// prepares among them claim their keys.
    func passLocks(_ batch: RequestBatch, for waiter: RequestWaiter) -> Int {
        guard mayMeetLocks || batch.hasPrepares else { return batch.members.count }
        for (place, member) in batch.members.enumerated() {
            let write = ArrivingWrite(
                command: batch.body[member.payload], keys: [], waiter: waiter,
                deadline: waiter.arrivedAt + member.timeout)
            let locked = noteArrival(of: write)
            guard silentParticipant(of: locked) == nil, !mustWait(locked) else { return place }
            if locked.header != nil { transactions.proposed.add(locked.request) }
        }
        return batch.members.count
    }

    /// Accepts a write whose keys are free. A prepare claims them until its entry is applied.
    func proceed(_ locked: LockedWrite, into output: inout TabletOutput) {
        awaitSpace(locked.write, into: &output)
        if locked.header != nil { transactions.proposed.add(locked.request) }
    }

    /// Keeps a write that has met a lock or a due value when its entry was applied.
    func retry(_ command: Bytes, for waiter: RequestWaiter, into output: inout TabletOutput) {
        let command = command.compacted()
        let write = ArrivingWrite(
            command: command, keys: KeyRead.all(of: command), waiter: waiter,
            deadline: waiter.arrivedAt + lockWaitMax)
        wait(LockedWrite(write), into: &output)
    }

    /// Queues a write behind the locks, or refuses it.
    func wait(_ locked: LockedWrite, into output: inout TabletOutput) {
        noteConflict(of: locked.request, into: &output)
        // An early refusal tells the client that the write has not run.
        guard locked.write.waiter.arrivedAt + TurnSchedule.upkeepInterval < locked.write.deadline
        else { return answer(locked.write.waiter, .refusal(Tablet.locked), into: &output) }
        guard !transactions.queue.add(locked) else { return }
        answer(locked.write.waiter, .refusal(Tablet.overloaded), into: &output)
    }

    /// Returns a participant of a prepare that does not answer; nil if there is none.
    func silentParticipant(of locked: LockedWrite) -> TabletID? {
        guard let header = locked.header, let silent = transactions.lead?.votes.silent,
            !silent.isEmpty, !machine.isPastVoting(for: header)
        else { return nil }
        return header.participants.first { silent.contains($0.tablet) }?.tablet
    }

    /// Whether a prepare must wait, although its keys may be free.
    private func isPaused(_ locked: LockedWrite) -> Bool {
        locked.header != nil
            && (transactions.splitPause.until != nil || !machine.hasSpaceForTransaction)
    }

    /// Returns the locks for which a write must wait, and the open transactions that will still
    /// hold them at the end of the log. Returns nil if the write may be proposed.
    func obstacle(to locked: LockedWrite) -> (LockRequest, holders: [TransactionID])? {
        if let ahead = transactionsAhead(of: locked),
            locked.header.map(machine.isPastVoting) != true
        {
            return (locked.request, ahead + holders(against: locked.request))
        }
        if transactions.closing.isEmpty, transactions.due.isEmpty, machine.admits(locked.request),
            !transactions.proposed.conflicts(with: locked.request), !isPaused(locked)
        {
            return nil
        }
        let request = machine.awaitedLocks(of: locked.request) {
            transactions.closing.excludes($0, arrivedAt: locked.write.waiter.arrivedAt)
        }
        let deletions = transactions.due.deletions(before: request)
        let found = holders(against: request) + (deletions.map(holders) ?? [])
        // A repeated prepare needs no lock, because it only fetches its vote.
        guard !found.isEmpty || transactions.proposed.conflicts(with: request),
            locked.header.map(machine.isPastVoting) != true
        else { return isPaused(locked) ? (request, []) : nil }
        return (request, found)
    }

    /// Returns the transactions for which a write waits although they lock none of its keys: an
    /// earlier append (Rule S15), or those of a paused read (Rule S16). Returns nil if no such rule
    /// delays the write.
    private func transactionsAhead(of locked: LockedWrite) -> [TransactionID]? {
        let earlier = locked.earlierAppends.last {
            machine.age(of: $0) != nil && !transactions.ending.contains($0)
        }
        if let earlier {
            reached(.appendAwaitsEarlierOne)
            return [earlier]
        }
        guard !transactions.pauses.isEmpty else { return nil }
        return transactions.pauses.delay(locked.request, now: times.lastTurn)
    }

    private func holders(against request: LockRequest) -> [TransactionID] {
        machine.locks.holders(against: request).filter { !transactions.ending.contains($0) }
    }

    /// Queues the deletion of the due values that commands have just met (Rule S12).
    func noteDueValues() {
        guard !machine.metExpiries.isEmpty, transactions.lead != nil else { return }
        transactions.due.add(machine.metExpiries)
    }

    /// Proposes the deletions whose keys are free now. If the proposal fails, the writes meet the
    /// values again.
    private func releaseDueValues() {
        var due = exchange(&transactions.due, with: DueValues())
        let free = due.take { holders(against: $0).isEmpty }
        transactions.due = due
        if !free.isEmpty, proposeExpiry(of: free) != nil { history.noteWrite(clock.last) }
    }

    /// Lets the waiting writes continue whose keys are free now.
    func releaseLockedWrites(into output: inout TabletOutput) {
        let hasDraft = !pending.draft.isEmpty
        if transactions.proposed.release(through: machine.appliedIndex, hasDraft: hasDraft) {
            transactions.queue.locksChanged()
        }
        guard transactions.queue.needsCheck else { return }
        releaseDueValues()
        var younger: Set<TransactionID> = []
        var queue = exchange(&transactions.queue, with: LockQueue())
        // A lock may last as long as a participant is down. It must not spread to a whole range.
        let claimsRanges = transactions.lead?.votes.silent.isEmpty ?? true
        let released = queue.release(claimingRanges: claimsRanges) { locked in
            guard let (request, holders) = obstacle(to: locked) else { return nil }
            for id in holders {
                let seniority = machine.age(of: id).map { Seniority(time: $0, id: id) }
                if let seniority, locked.seniority < seniority { younger.insert(id) }
                guard locked.hasTurn, let start = transactions.lead?.votes.start(of: id) else {
                    continue
                }
                if times.lastTurn >= start + turnTime { younger.insert(id) }
            }
            return request
        }
        transactions.queue = queue
        for id in younger.sorted() { transactions.lead?.votes.demandVotes(for: id) }
        for locked in released { proceed(locked, into: &output) }
    }

    /// Lets the waiting prepares of transactions continue for which the tablet has voted no. Their
    /// clients then learn the vote.
    func releasePrepares(of declined: Set<TransactionID>, into output: inout TabletOutput) {
        let writes = transactions.queue.remove { declined.contains($0.seniority.id) }
        for write in writes { awaitSpace(write, into: &output) }
    }

    /// Refuses the writes that have waited too long, or whose deadline is near. None of them has
    /// run.
    func refuseLockedWrites(now: Instant, into output: inout TabletOutput) {
        let late = transactions.queue.remove {
            now >= $0.write.waiter.arrivedAt + lockWaitMax
                || now + TurnSchedule.upkeepInterval >= $0.write.deadline
        }
        for write in late { answer(write.waiter, .refusal(Tablet.locked), into: &output) }
        transactions.queue.giveTurns(after: turnTime, now: now)
    }

    static let locked = Refusal(.locked, "an open transaction locks a key of the write")
}
