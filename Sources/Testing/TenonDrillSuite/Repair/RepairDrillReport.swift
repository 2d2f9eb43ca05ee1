import TenonCore

/// The figures of the drill `repair`, for the JSON of `--report`.
struct RepairDrillReport: Encodable, Sendable {
    /// A destroyed node.
    struct Loss: Encodable, Sendable {
        var node: String
        var copies: Int
        /// The time from the loss to the last new copy; nil if copies are still missing.
        var repairedAfterSeconds: Double?
        /// The time in which the cluster made the new copies.
        var copying: Range<Instant>?

        private enum CodingKeys: CodingKey { case node, copies, repairedAfterSeconds }
    }

    var losses: [Loss]
    /// The 99th percentile of puts before the first loss, and while copies were made.
    var p99BeforeMs: Double?
    var p99DuringMs: Double?
    var putsDuring: Int
    var acknowledged: Int
    var errors: Int
    var lost: Int

    /// Judges a run. `reads` tells for each put that was read back whether it is lost.
    static func result(
        _ losses: [Loss], _ puts: [RepairLoad.Put], errors: Int, reads: [Bool],
        before: Range<Instant>
    ) -> DrillResult {
        let times = puts.map(\.time)
        let during = times.filter { losses.compactMap(\.copying).contains(where: $0.overlaps) }
        let report = RepairDrillReport(
            losses: losses,
            p99BeforeMs: times.filter { before.contains($0.upperBound) }.map(\.length)
                .p99Milliseconds,
            p99DuringMs: during.map(\.length).p99Milliseconds, putsDuring: during.count,
            acknowledged: puts.count, errors: errors, lost: reads.count { $0 })
        let repairs: [DrillResult.Check] = losses.map {
            ($0.copying == nil, false, "\($0.node) was not repaired in time")
        }
        let checks: [DrillResult.Check] = [
            DrillResult.loss(of: report.lost), (errors > 0, false, "\(errors) puts failed"),
            (reads.count < puts.count, false, "some data is not served"),
        ]
        var result = DrillResult(
            report, acknowledged: puts.count, lost: report.lost, checks: repairs + checks,
            lines: report.facts.map { "\($0): \($1)" }.joined(separator: "\n"))
        result.summary.facts = report.facts.map { .init($0, $1) }
        return result
    }

    private var facts: [(name: String, text: String)] {
        func text(_ milliseconds: Double?) -> String { milliseconds.map { "\($0) ms" } ?? "none" }
        let latency = "\(text(p99BeforeMs)) before, \(text(p99DuringMs)) during the repairs"
        return losses.map { loss in
            let end = loss.repairedAfterSeconds.map { "replaced after \($0) s" } ?? "not replaced"
            return ("Loss of \(loss.node)", "\(loss.copies) copies \(end)")
        } + [("Puts, p99", "\(latency) (\(putsDuring) puts)")]
    }
}
