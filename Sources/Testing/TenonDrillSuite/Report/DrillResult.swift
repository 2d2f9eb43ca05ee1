import TenonDrills

/// The report of any drill: its JSON, the content of its page, and its text.
package struct DrillResult: Sendable {
    /// The values whose fields form the JSON, beside the verdict and the summary.
    var figures: [any Encodable & Sendable]
    var summary: DrillSummary
    /// The report for the terminal.
    package var text: String

    package var verdict: DrillVerdict { summary.verdict }
    /// The reasons for which the drill did not pass.
    package var reason: String { summary.failures.joined(separator: "; ") }
}

extension DrillResult: Encodable {
    private enum CodingKeys: CodingKey { case failures, passed, verdict, summary }

    package func encode(to encoder: any Encoder) throws {
        for part in figures { try part.encode(to: encoder) }
        var fields = encoder.container(keyedBy: CodingKeys.self)
        try fields.encode(summary.failures, forKey: .failures)
        try fields.encode(verdict == .passed, forKey: .passed)
        try fields.encode(verdict, forKey: .verdict)
        try fields.encode(summary, forKey: .summary)
    }
}

extension DrillResult {
    /// A rule or a bound. If a pause of the machine explains its violation, the drill is only
    /// inconclusive.
    typealias Check = (isBroken: Bool, isExcused: Bool, text: String)

    /// The fields that name the run of a built-in drill.
    private struct Origin: Encodable {
        let drill: String
        /// The injections of the rounds, joined by `+`.
        let injection: String
        /// The rule that the nodes broke on purpose; nil unless the run is a negative control.
        let negativeControl: String?
        let commit = BuildCommit.current
        let seed: UInt64
    }

    /// Judges an ``OwnLoadDrill``. The verdict follows `lines` in the text.
    ///
    /// - Parameter conclusion: the text after the verdict; nil for the failures or the writes.
    init(
        _ figures: some Encodable & Sendable, acknowledged: Int, lost: Int, checks: [Check],
        lines: String, conclusion: String? = nil
    ) {
        let broken = checks.filter(\.isBroken)
        let verdict: DrillVerdict =
            broken.isEmpty ? .passed : broken.allSatisfy(\.isExcused) ? .inconclusive : .failed
        var page = DrillSummary(verdict: verdict, failures: broken.map(\.text))
        (page.acknowledged, page.lost) = (acknowledged, lost)
        page.notes = ["the cluster was temporary, and all its nodes were processes of one machine"]
        self.init(figures: [figures], summary: page, text: lines)
        let end = conclusion ?? (broken.isEmpty ? "lost 0 of \(acknowledged)" : reason)
        text += "\n\(verdict.rawValue.uppercased()): \(end)"
    }

    /// Returns the check that no write is lost, for which there is no excuse.
    static func loss(of count: Int) -> Check {
        (count > 0, false, "\(count) acknowledged writes lost")
    }

    /// Adds the name, the seed and the planted fault of a built-in drill.
    mutating func name(by runner: DrillRunner) {
        let (plan, seed) = (runner.plan, runner.seed)
        let control = runner.isNegativeControl ? plan.control : nil
        let injection = runner.injections.map(\.rawValue).joined(separator: "+")
        figures.append(
            Origin(drill: plan.name, injection: injection, negativeControl: control, seed: seed))
        // Options can select a part of the plan, so its description would be a false title.
        summary.subject = "\(control == nil ? "Local drill" : "Negative control of") \(plan.name)"
        summary.drill = plan.name
        let facts = [("Full plan", plan.summary), ("Seed", "\(seed)"), ("Planted fault", control)]
        summary.facts =
            facts.compactMap { name, text in text.map { .init(name, $0) } } + summary.facts
    }
}
