import TenonCore

/// A replica's record of entries whose timestamps are too far in the future (Rule S2).
struct TimestampGuard {
    /// Time between two warnings.
    private static let warningInterval = TimeSpan.seconds(10)
    /// The time after which a leader steps down because no voter accepts its entries.
    private static let leaderPatience = TimeSpan.seconds(2)

    /// The number of append messages of which this replica has refused entries.
    private(set) var refusedCount: UInt64 = 0
    private var warnedAt: Instant?
    /// The time since which this leader's entries have been too far ahead for every voter; nil if
    /// they are not.
    private var aheadSince: Instant?

    /// Whether this leader's entries are too far ahead.
    var isAhead: Bool { aheadSince != nil }

    /// Counts a refusal.
    /// - Returns: whether to warn the operator now.
    mutating func refused(now: Instant) -> Bool {
        refusedCount += 1
        guard warnedAt.map({ now.since($0) >= TimestampGuard.warningInterval }) ?? true else {
            return false
        }
        warnedAt = now
        return true
    }

    /// Notes whether this leader's entries are too far ahead now.
    /// - Returns: whether the leader should step down.
    mutating func note(isAhead: Bool, now: Instant) -> Bool {
        guard isAhead else {
            aheadSince = nil
            return false
        }
        guard let since = aheadSince else {
            aheadSince = now
            return false
        }
        guard now.since(since) >= TimestampGuard.leaderPatience else { return false }
        aheadSince = nil
        return true
    }
}
