import TenonCore
import TenonKV
import TenonRaft

/// The leader's use of its ``WritePauses`` (Rule S16).
extension Tablet {
    /// Holds the writes of `keys` back. Returns false if no pause can begin now.
    func beginPause(of owner: WritePauses.Owner, for keys: LockRequest, lasting span: TimeSpan)
        -> Bool
    {
        // While a participant is down, its locks would outlast each pause.
        guard servesAsLeader, transactions.lead?.term == raft.term,
            transactions.lead?.votes.silent.isEmpty == true
        else { return false }
        let now = times.lastTurn
        return transactions.pauses.begin(owner, for: keys, until: now + span, now: now)
    }

    func endPause(of owner: WritePauses.Owner) {
        if transactions.pauses.end(owner) { transactions.queue.locksChanged() }
    }

    /// Ends the pauses whose time is over. The waiting writes are released in the same turn.
    func continuePauses(now: Instant) {
        guard !transactions.pauses.isIdle else { return }
        if transactions.pauses.endExpired(now: now) {
            transactions.queue.locksChanged()
            reads.retryLocked()
        }
        guard transactions.pauses.endWritersTurn() else { return }
        // Due values may have waited, too.
        expiry.notBefore = min(expiry.notBefore, now)
        agenda.hasChores = true
    }

    /// Whether a pause delays the deletion of due values.
    func isPaused(_ expiries: [Expiry]) -> Bool {
        guard !transactions.pauses.isIdle else { return false }
        let deletions = LockRequest(reads: [], writes: expiries.map(\.key))
        return transactions.pauses.delay(deletions, now: times.lastTurn) != nil
    }
}
