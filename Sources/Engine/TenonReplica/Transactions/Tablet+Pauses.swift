import TenonCore
import TenonKV
import TenonRaft

/// The leader's use of its ``WritePauses`` (Rule S16).
extension Tablet {
    /// The longest pause. It must outlast the probes and the checks of all tablets.
    private var pauseMax: TimeSpan { .seconds(1) + raft.roundTrips.longestLag * 4 }

    /// Whether the pauses belong to the present leadership, and so have seen all its entries.
    var hasValidPauses: Bool { servesAsLeader && transactions.lead?.term == raft.term }

    /// Holds the writes of `keys` back. Returns whether a new pause has begun.
    @discardableResult
    func beginPause(of owner: WritePauses.Owner, for keys: LockRequest, lasting span: TimeSpan)
        -> Bool
    {
        guard hasValidPauses else { return false }
        let version = machine.lastVersion
        let span = min(span, pauseMax)
        return transactions.pauses.begin(
            owner, for: keys, after: version, lasting: span, now: times.lastTurn)
    }

    func endPause(of owner: WritePauses.Owner) {
        if transactions.pauses.end(owner) { transactions.queue.locksChanged() }
    }

    /// Ends the pauses whose time is over, and changes the turn between readers and writers. The
    /// waiting writes are released in the same turn of the loop.
    func continuePauses(now: Instant) {
        guard !transactions.pauses.isIdle else { return }
        if transactions.pauses.endExpired(now: now) {
            transactions.queue.locksChanged()
            reads.retryLocked()
        }
        if transactions.pauses.beginWritersTurn(now: now) {
            // Due values may have waited, too.
            expiry.notBefore = min(expiry.notBefore, now)
            agenda.hasChores = true
        }
        if transactions.pauses.endWritersTurn(now: now) { reads.retryLocked() }
    }

    /// Tells the pauses the changes of the commands that were just applied.
    func noteChangesInPauses() {
        guard !transactions.pauses.isEmpty,
            let newest = machine.changes.lazy.map(\.version).max()
        else { return }
        var keys = [Bytes]()
        var ranges = [KeyInterval]()
        for applied in machine.changes {
            if case .deleteRange(let from, let to) = applied.change {
                ranges.append(KeyInterval(lower: from, upper: to))
            } else {
                keys.append(applied.change.key)
            }
        }
        let writes = LockRequest(reads: [], writes: keys, ranges: ranges.merged())
        transactions.pauses.note(applied: writes, through: newest)
    }

    /// Queues a write that has waited for space, if a pause has begun meanwhile. Otherwise, no read
    /// would end while the store holds writes back. Returns whether a pause has taken the write.
    func waitsForPause(_ write: ArrivingWrite, into output: inout TabletOutput) -> Bool {
        guard !transactions.pauses.isEmpty else { return false }
        let locked = LockedWrite(write)
        guard transactions.pauses.delay(locked.request, now: times.lastTurn) != nil else {
            return false
        }
        wait(locked, into: &output)
        return true
    }

    /// Whether a pause delays the deletion of due values.
    func isPaused(_ expiries: [Expiry]) -> Bool {
        guard !transactions.pauses.isEmpty else { return false }
        let deletions = LockRequest(reads: [], writes: expiries.map(\.key))
        return transactions.pauses.delay(deletions, now: times.lastTurn) != nil
    }
}
