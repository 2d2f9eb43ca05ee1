import TenonCore
import TenonKV

/// The pauses by which reads of several keys get a moment without a change (Rule S16).
///
/// A write waits in the ``LockQueue`` while a pause covers one of its keys. Pauses only let reads
/// end: no answer relies on them, so they stay in the leader's memory.
///
/// Readers and writers take turns. When a write has waited for ``turnTime``, no further pause
/// begins until all pauses have ended.
struct WritePauses {
    /// The read that a pause serves.
    enum Owner: Hashable {
        /// A read of this tablet alone.
        case request(ConnectionID, RequestID)
        /// The probe and the check of a search over tablets.
        case search(UInt64)
    }

    private struct Pause {
        let owner: Owner
        let claims: KeyClaims
        let until: Instant
        /// The open transactions for which the read waits, and so do the paused writes.
        var awaited: [TransactionID] = []
    }

    /// The largest number of pauses. Each write is compared with all of them.
    private static let countMax = 64
    private static let turnTime = TimeSpan.milliseconds(5)

    private var pauses: [Pause] = []
    /// The time at which the present pauses first delayed a write; nil if they have delayed none.
    private var delayedSince: Instant?

    /// Whether there is no pause, and no write waits for its turn.
    var isIdle: Bool { pauses.isEmpty && delayedSince == nil }
    /// The time at which the first pause ends by itself.
    var nextEnd: Instant? { pauses.lazy.map(\.until).min() }

    func contains(_ owner: Owner) -> Bool { pauses.contains { $0.owner == owner } }

    /// Begins a pause for the keys that `read` reads. Returns false if it is the writers' turn.
    mutating func begin(_ owner: Owner, for read: LockRequest, until: Instant, now: Instant) -> Bool
    {
        if contains(owner) { return true }
        let isWritersTurn = delayedSince.map { now >= $0 + Self.turnTime } ?? false
        guard pauses.count < Self.countMax, !isWritersTurn else { return false }
        var claims = KeyClaims()
        claims.addKeys(of: read)
        claims.addRanges(of: read)
        pauses.append(Pause(owner: owner, claims: claims, until: until))
        return true
    }

    /// Notes the open transactions for which the read of a pause waits.
    mutating func note(awaited: [TransactionID], by owner: Owner) {
        guard let index = pauses.firstIndex(where: { $0.owner == owner }) else { return }
        pauses[index].awaited = awaited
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

    /// Lets pauses begin again, if all have ended. Returns whether writes have waited for them.
    mutating func endWritersTurn() -> Bool { pauses.isEmpty && delayedSince.take() != nil }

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
}
