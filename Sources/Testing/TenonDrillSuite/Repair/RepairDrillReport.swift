import TenonCore
import TenonText

/// The result of the drill `repair`, as the JSON of `--report`.
package struct RepairDrillReport: OwnLoadReport, Sendable {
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

    var drill = DrillPlan.repair.name
    var injection = Injection.destroyInTurn
    package var negativeControl: String?
    var commit = BuildCommit.current
    var seed: UInt64
    var losses: [Loss]
    /// The 99th percentile of puts before the first loss, and while copies were made.
    var p99BeforeMs: Double?
    var p99DuringMs: Double?
    var putsDuring: Int
    var acknowledged: Int
    var errors: Int
    var lost: Int
    package var failures: [String]
    var passed: Bool
    package var verdict: DrillVerdict

    /// Judges a run. `reads` tells for each value that was read back whether it was right.
    init(
        seed: UInt64, _ losses: [Loss], _ puts: [RepairLoad.Put], errors: Int, reads: [Bool],
        before: Range<Instant>
    ) {
        (self.seed, self.losses, self.errors) = (seed, losses, errors)
        (acknowledged, lost) = (puts.count, reads.count { !$0 })
        let times = puts.map(\.time)
        let during = times.filter { losses.compactMap(\.copying).contains(where: $0.overlaps) }
        p99BeforeMs = Self.p99(of: times.filter { before.contains($0.upperBound) })
        (p99DuringMs, putsDuring) = (Self.p99(of: during), during.count)
        failures = losses.filter { $0.copying == nil }.map { "\($0.node) was not repaired in time" }
        if lost > 0 { failures.append("\(lost) acknowledged writes lost") }
        if errors > 0 { failures.append("\(errors) puts failed") }
        if reads.count < puts.count { failures.append("some data is not served") }
        passed = failures.isEmpty
        verdict = passed ? .passed : .failed
    }

    private static func p99(of times: [Range<Instant>]) -> Double? {
        let sorted = times.map(\.length).sorted()
        guard !sorted.isEmpty else { return nil }
        return Double(sorted[sorted.count * 99 / 100].nanoseconds / 10_000) / 100
    }

    private var facts: [(name: String, text: String)] {
        func text(_ milliseconds: Double?) -> String { milliseconds.map { "\($0) ms" } ?? "none" }
        let latency = "\(text(p99BeforeMs)) before, \(text(p99DuringMs)) during the repairs"
        return losses.map { loss in
            let end = loss.repairedAfterSeconds.map { "replaced after \($0) s" } ?? "not replaced"
            return ("Loss of \(loss.node)", "\(loss.copies) copies \(end)")
        } + [("Puts, p99", "\(latency) (\(putsDuring) puts)")]
    }

    /// The report for the terminal.
    package var text: String {
        let result = passed ? "lost 0 of \(acknowledged)" : failures.joined(separator: "; ")
        return (facts + [(verdict.rawValue.uppercased(), result)]).map { "\($0): \($1)" }
            .joined(separator: "\n")
    }

    package var summary: DrillSummary {
        var page = DrillSummary(.repair, verdict, failures, seed: seed, control: negativeControl)
        (page.acknowledged, page.lost) = (acknowledged, lost)
        page.facts += facts.map { .init($0, $1) }
        return page
    }
}
