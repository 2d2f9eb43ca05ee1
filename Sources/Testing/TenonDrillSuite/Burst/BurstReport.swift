import TenonText

/// The figures of the drill `burst`, for the JSON of `--report`. Rates are transactions per second.
struct BurstReport: Encodable, Sendable {
    /// The load of the burst, as a multiple of the sustainable rate.
    static let factor = 10
    /// The bound for the p99 of served requests during the burst, with the standard `--queue-wait`.
    private static let servedBoundMilliseconds = 2_000.0

    var seconds: Int

    /// The best rate of clients that wait for their answers.
    var sustainableRate = 0
    var offeredRate = 0
    /// The requests that the nodes have read and answered during the burst.
    var reachedRate = 0
    var goodputRate = 0
    var servedP99Ms = 0.0
    var refusalP99Ms = 0.0
    /// Requests without an answer, or with another refusal than `overloaded` for the tenant.
    var failedRequests = 0

    var quotaRate = 0
    /// The rate that the tenant got while it sent ten times its quota.
    var tenantRate = 0
    /// The p99 of another keyspace, while the tenant keeps its quota and while it exceeds it.
    var neighbourP99Ms = 0.0
    var neighbourP99OverQuotaMs = 0.0

    var elections = 0
    var acknowledged = 0
    var lost = 0
    /// Writes that ran although they were refused.
    var refusedButWritten = 0
    /// The highest resident memory of any node since its start.
    var memoryPeakBytes: UInt64 = 0
    var memoryBudgetBytes: UInt64 = 0
    var longestPauseMs = 0

    /// Judges the figures. Goodput and the latency of the neighbour do not count.
    ///
    /// - Parameter mayElect: whether a pause of the machine was long enough to cause an election.
    func result(mayElect: Bool) -> DrillResult {
        let excess = servedP99Ms - Self.servedBoundMilliseconds
        let checks: [DrillResult.Check] = [
            DrillResult.loss(of: lost),
            (refusedButWritten > 0, false, "\(refusedButWritten) refused writes have run"),
            (goodputRate == 0, false, "no write of the burst was acknowledged"),
            (memoryPeakBytes > memoryBudgetBytes, false, "a node has exceeded its memory budget"),
            (tenantRate > 2 * quotaRate, false, "the tenant got over twice its quota"),
            (elections > 0, mayElect, "\(elections) elections"),
            (failedRequests > 0, mayElect, "\(failedRequests) requests failed"),
            (excess > 0, excess < Double(2 * longestPauseMs), "served requests waited too long"),
            (
                reachedRate < Self.factor * sustainableRate, true,
                "too little load reached the nodes"
            ),
        ]
        var result = DrillResult(
            self, acknowledged: acknowledged, lost: lost, checks: checks, lines: lines)
        result.summary.facts = [
            .init("Sustainable load", "\(sustainableRate) transactions/s"),
            .init("Burst", "\(reachedRate)/s for \(seconds) s, \(goodputRate)/s served"),
            .init("Latency, p99", "served \(servedP99Ms) ms, refused \(refusalP99Ms) ms"),
            .init("Quota", "\(quotaRate)/s; the tenant got \(tenantRate)/s"),
            .init("Elections", "\(elections)"),
            .init("Peak of memory", ByteSize.rounded(memoryPeakBytes)),
        ]
        return result
    }

    private var lines: String {
        let times = Double(10 * reachedRate / max(1, sustainableRate)) / 10
        let goodput = 100 * goodputRate / max(1, sustainableRate)
        let rise = Int(100 * neighbourP99OverQuotaMs / max(0.001, neighbourP99Ms)) - 100
        return """
            sustainable  \(sustainableRate) transactions/s
            burst        \(seconds) s, offered \(offeredRate)/s, reached the nodes \
            \(reachedRate)/s: \(times) times
            goodput      \(goodputRate)/s: \(goodput) % of the best
            p99          served \(servedP99Ms) ms, refused \(refusalP99Ms) ms
            quota        \(quotaRate)/s; with \(Self.factor) times as many requests, the tenant \
            got \(tenantRate)/s
            neighbour    p99 from \(neighbourP99Ms) to \(neighbourP99OverQuotaMs) ms: \(rise) %
            elections    \(elections); longest pause of the machine \(longestPauseMs) ms
            memory       \(ByteSize.rounded(memoryPeakBytes)) of \
            \(ByteSize.rounded(memoryBudgetBytes))
            """
    }
}
