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

    private var buckets: [String: TokenBucket] = [:]

    /// Counts the estimated work of a request. Returns the wait if the budget is spent.
    mutating func take(_ work: TimeSpan, for principal: String, now: Instant) -> TimeSpan? {
        let name = buckets.count < Self.namedMax || buckets[principal] != nil ? principal : ""
        if let wait = buckets[name]?.wait(now: now), wait > .zero { return wait }
        buckets[name, default: TokenBucket(burst: Self.burst)].take(work * Self.parts, now: now)
        return nil
    }

    mutating func forgetIdle(now: Instant) {
        if !buckets.isEmpty { buckets = buckets.filter { !$0.value.isFull(now: now) } }
    }
}
