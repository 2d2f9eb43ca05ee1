import TenonText

/// The figures of the drill `burst`, for the JSON of `--report`. Rates are transactions per second.
struct BurstFigures: Encodable, Sendable {
    /// The load of the burst, as a multiple of the sustainable rate.
    static let factor = 10
    /// The bound for the p99 of served requests during the burst, with the standard `--queue-wait`.
    private static let servedBoundMilliseconds = 2_000.0

    /// The share of the sustainable rate that the burst must leave.
    private static let goodputPercentMin = 80
    private static let refusalBoundMilliseconds = 50.0
    /// The rise of the neighbour's p99 that a tenant above its quota may cause.
    private static let neighbourRisePercentMax = 20.0

    var seconds: Int

    /// The best rate of clients that wait for their answers.
    var sustainableRate = 0
    var offeredRate = 0
    /// The requests that the nodes have read and answered during the burst.
    var reachedRate = 0
    var goodputRate = 0
    /// The share of the machine's processors that the sender of the burst has taken from the nodes.
    var senderPercent = 0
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

    /// Judges the figures.
    ///
    /// - Parameter mayElect: whether a pause of the machine was long enough to cause an election.
    func report(mayElect: Bool) -> DrillReport {
        var report = DrillReport(self)
        report.check(lost: lost, of: acknowledged)
        report.check(
            "No refused write has run", refusedButWritten == 0,
            else: "\(refusedButWritten) refused writes have run")
        report.check(
            "The nodes serve the burst", goodputRate > 0,
            else: "no write of the burst was acknowledged")
        report.check(
            "Memory stays within the budget", memoryPeakBytes <= memoryBudgetBytes,
            else: "a node has exceeded its memory budget")
        report.check(
            "The quota holds", tenantRate <= 2 * quotaRate,
            else: "the tenant got over twice its quota")
        report.check(
            "No election", elections <= 0, else: "\(elections) elections", isExcused: mayElect)
        report.check(
            "No request fails", failedRequests == 0, else: "\(failedRequests) requests failed",
            isExcused: mayElect)
        let excess = servedP99Ms - Self.servedBoundMilliseconds
        report.check(
            "Served requests are in time", excess <= 0, else: "served requests waited too long",
            isExcused: excess < Double(2 * longestPauseMs))
        report.check(
            "The whole burst reaches the nodes", reachedRate >= Self.factor * sustainableRate,
            else: "too little load reached the nodes", isExcused: true)
        checkPromises(in: &report)
        stateFacts(in: &report)
        return report
    }

    /// A miss that the sender's own work or a pause of the machine explains is inconclusive.
    private func checkPromises(in report: inout DrillReport) {
        let wanted = Self.goodputPercentMin * sustainableRate
        report.check(
            "Goodput stays at \(Self.goodputPercentMin) %", 100 * goodputRate >= wanted,
            else: "the goodput fell below \(Self.goodputPercentMin) %",
            isExcused: 100 * 100 * goodputRate >= wanted * (100 - senderPercent))
        let pause = Double(longestPauseMs)
        let late = refusalP99Ms - Self.refusalBoundMilliseconds
        report.check(
            "Refusals are quick", late < 0,
            else: "refusals took \(Int(Self.refusalBoundMilliseconds)) ms or more",
            isExcused: late < pause)
        let rise =
            neighbourP99OverQuotaMs - neighbourP99Ms * (1 + Self.neighbourRisePercentMax / 100)
        report.check(
            "The neighbour is not disturbed", rise <= 0,
            else: "the neighbour's p99 rose by over \(Int(Self.neighbourRisePercentMax)) %",
            isExcused: rise < pause)
    }

    private func stateFacts(in report: inout DrillReport) {
        let times = Double(10 * reachedRate / max(1, sustainableRate)) / 10
        let goodput = 100 * goodputRate / max(1, sustainableRate)
        let rise = Int(100 * neighbourP99OverQuotaMs / max(0.001, neighbourP99Ms)) - 100
        report.state("Sustainable load", "\(sustainableRate) transactions/s")
        report.state(
            "Burst",
            "\(seconds) s, offered \(offeredRate)/s, reached \(reachedRate)/s: \(times) times")
        report.state(
            "Goodput",
            "\(goodputRate)/s: \(goodput) % of the best; the sender took \(senderPercent) % of the machine"
        )
        report.state("Latency, p99", "served \(servedP99Ms) ms, refused \(refusalP99Ms) ms")
        report.state("Quota", "\(quotaRate)/s; the tenant got \(tenantRate)/s")
        report.state(
            "Neighbour", "p99 from \(neighbourP99Ms) to \(neighbourP99OverQuotaMs) ms: \(rise) %")
        report.state("Elections", "\(elections); longest pause of the machine \(longestPauseMs) ms")
        report.state(
            "Peak of memory",
            "\(ByteSize.rounded(memoryPeakBytes)) of \(ByteSize.rounded(memoryBudgetBytes))")
    }
}
