import TenonCore

/// The use of the nodes' processors, from their last reports. A node without a report is idle.
struct ProcessorBook: Sendable {
    private struct Use: Sendable {
        var percent: Int
        var reportedAt: Instant
        var fullSince: Instant?
    }

    private var uses: [NodeID: Use] = [:]

    /// Takes the ``LoadReport/busyPercent`` of a node.
    mutating func take(_ percent: Int, from node: NodeID, now: Instant) {
        let since = uses[node]?.fullSince
        let isFull = LoadReport.isFull(at: percent, wasFull: since != nil)
        uses[node] = Use(percent: percent, reportedAt: now, fullSince: isFull ? since ?? now : nil)
    }

    /// Forgets the reports that have reached this age.
    mutating func expire(at age: TimeSpan, now: Instant) {
        uses = uses.filter { now < $0.value.reportedAt + age }
    }

    /// Returns the share of its processor time that a node uses.
    func busyPercent(of node: NodeID) -> Int { uses[node]?.percent ?? 0 }

    /// Whether all reports of a node have been full for `span`, up to its last report.
    func isFull(_ node: NodeID, for span: TimeSpan) -> Bool {
        guard let use = uses[node], let since = use.fullSince else { return false }
        return use.reportedAt >= since + span
    }
}
