import TenonCore

/// Limits the time of the event loop that a principal uses for statuses and directories (Rule Q1).
///
/// The node answers these requests at once, so no window can count them.
struct SurveyBudgets {
    /// A principal gets one such part of the time.
    private static let parts = 4
    /// The time of which a principal may use its part at once.
    private static let burst = TimeSpan.seconds(2)
    /// The number of principals from which further ones share a budget.
    private static let namedMax = 4_096

    /// The time until which each principal has used its part.
    private var usedUntil: [String: Instant] = [:]

    /// Counts the estimated work of a request. Returns the wait if the budget is spent.
    mutating func take(_ work: TimeSpan, for principal: String, now: Instant) -> TimeSpan? {
        let name = usedUntil.count < Self.namedMax || usedUntil[principal] != nil ? principal : ""
        let start = max(usedUntil[name] ?? now, now)
        guard start <= now + Self.burst else { return start.since(now + Self.burst) }
        usedUntil[name] = start + work * Self.parts
        return nil
    }

    mutating func forgetIdle(now: Instant) {
        if !usedUntil.isEmpty { usedUntil = usedUntil.filter { $0.value > now } }
    }
}
