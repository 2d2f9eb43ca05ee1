import TenonCore
import TenonKV

/// The pauses by which reads of several keys get a moment without a change (Rule S16).
///
/// A write waits in the ``LockQueue`` while a pause covers one of its keys. Pauses only let reads
/// end: no answer relies on a write's wait, so they stay in the leader's memory.
///
/// Readers and writers take turns. When a write has waited for ``gatherTime``, further reads wait
/// until all pauses have ended. The writers then have half of the time for which they have waited.
struct WritePauses {
    /// The read that a pause serves.
    enum Owner: Hashable {
        /// A read of this tablet alone.
        case request(ConnectionID, RequestID)
        /// The probe and the check of a search over tablets.
        case search(UInt64, number: UInt32)
    }

    private struct Pause {
        let owner: Owner
        let keys: LockRequest
        let claims: KeyClaims
        let until: Instant
        /// No key has changed above this version.
        var changedThrough: Timestamp
        /// The open transactions for which the read waits, and so do the paused writes.
        var awaited: [TransactionID] = []
    }

    /// The largest number of pauses. Each write is compared with all of them.
    static let countMax = 64
    private static let gatherTime = TimeSpan.milliseconds(5)

    private var pauses: [Pause] = []
    /// The time at which the present pauses first delayed a write; nil if they have delayed none.
    private var delayedSince: Instant?
    /// The end of the writers' turn; nil outside of it.
    private var writersUntil: Instant?

    var isEmpty: Bool { pauses.isEmpty }
    /// Whether there is no pause, and no turn of the writers.
    var isIdle: Bool { pauses.isEmpty && delayedSince == nil && writersUntil == nil }
    /// The time at which the first pause or the writers' turn ends by itself.
    var nextEnd: Instant? { pauses.lazy.map(\.until).min() ?? writersUntil }

    func contains(_ owner: Owner) -> Bool { pauses.contains { $0.owner == owner } }

    // MARK: Readers

    /// Whether `owner` must wait until the writers have had their turn.
    ///
    /// A search keeps its pauses in other tablets while it waits. So it waits only for searches
    /// with lower numbers, and no searches wait for each other.
    func mustWait(_ owner: Owner, now: Instant) -> Bool {
        guard areWritersDue(now: now), !contains(owner) else { return false }
        guard case .search(let own, _) = owner else { return true }
        return pauses.allSatisfy {
            if case .search(let other, _) = $0.owner { other < own } else { false }
        }
    }

    private func areWritersDue(now: Instant) -> Bool {
        writersUntil != nil || delayedSince.map { now >= $0 + Self.gatherTime } == true
    }

    /// Begins a pause for the keys that `read` reads. Returns whether the pause is new.
    ///
    /// - Parameter version: the tablet's last version.
    mutating func begin(
        _ owner: Owner, for read: LockRequest, after version: Timestamp, lasting span: TimeSpan,
        now: Instant
    ) -> Bool {
        guard pauses.count < Self.countMax, !contains(owner), !mustWait(owner, now: now) else {
            return false
        }
        var claims = KeyClaims()
        claims.addKeys(of: read)
        claims.addRanges(of: read)
        var until = now + span
        // A search that passes waiting writes does not prolong their longest wait.
        if areWritersDue(now: now), let last = pauses.map(\.until).max() {
            until = min(until, last)
        }
        pauses.append(
            Pause(owner: owner, keys: read, claims: claims, until: until, changedThrough: version))
        return true
    }

    /// Notes the open transactions for which the read of a pause waits.
    mutating func note(awaited: [TransactionID], by owner: Owner) {
        guard let index = pauses.firstIndex(where: { $0.owner == owner }) else { return }
        pauses[index].awaited = awaited
    }

    /// Notes applied writes, of which none has a version above `version`.
    mutating func note(applied writes: LockRequest, through version: Timestamp) {
        for index in pauses.indices where pauses[index].claims.conflicts(with: writes) {
            pauses[index].changedThrough = max(pauses[index].changedThrough, version)
        }
    }

    /// Whether the pause of `owner` proves that no key of `read` has changed above `version`.
    func isUnchanged(_ read: LockRequest, of owner: Owner, since version: Timestamp) -> Bool {
        pauses.contains { $0.owner == owner && $0.changedThrough <= version && $0.keys == read }
    }

    /// Ends a pause. Returns whether it has existed.
    mutating func end(_ owner: Owner) -> Bool { end { $0.owner == owner } }

    /// Ends the pauses whose time is over. Returns whether there were any.
    mutating func endExpired(now: Instant) -> Bool { end { $0.until <= now } }

    private mutating func end(where isOver: (Pause) -> Bool) -> Bool {
        let count = pauses.count
        pauses.removeAll(where: isOver)
        return pauses.count < count
    }

    // MARK: Writers

    /// Delays a write if a pause covers one of its keys.
    ///
    /// - Returns: the transactions for which those pauses wait; nil if the write may run.
    mutating func delay(_ write: LockRequest, now: Instant) -> [TransactionID]? {
        let covering = pauses.filter { $0.claims.conflicts(with: write) }
        guard !covering.isEmpty else { return nil }
        reached(.writePausedForRead)
        delayedSince = delayedSince ?? now
        return covering.flatMap(\.awaited)
    }

    /// Begins the writers' turn if all pauses have ended, and have delayed a write. Returns whether
    /// the turn has begun.
    mutating func beginWritersTurn(now: Instant) -> Bool {
        guard pauses.isEmpty, let since = delayedSince.take() else { return false }
        writersUntil = now + now.since(since) / 2
        return true
    }

    /// Ends the writers' turn if its time is over. Returns whether the turn has ended.
    mutating func endWritersTurn(now: Instant) -> Bool {
        guard let until = writersUntil, until <= now else { return false }
        writersUntil = nil
        return true
    }
}
