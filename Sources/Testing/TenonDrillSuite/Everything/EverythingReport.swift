import TenonCore

/// The result of the drill `everything`, as the JSON of `--report`.
package struct EverythingReport: Encodable, Sendable {
    /// The result of one seed.
    struct Round: Encodable, Sendable {
        /// The number of wrong answers that a report quotes.
        private static let quotedMax = 10

        var seed: UInt64
        /// The number of completions of each kind of load and fault.
        var counts: [String: Int] = [:]
        var acknowledged: Int
        var wrongAnswers = 0
        var lost = 0
        var stale = 0
        var failures: [String] = []

        /// Judges a round.
        ///
        /// - Parameter error: the reason for an early end; nil if the round is complete.
        init(
            seed: UInt64, _ history: MixedHistory, counts: [MixedActivity: Int],
            brokenBy error: String?
        ) {
            self.seed = seed
            acknowledged = history.writes.count { $0.version != nil }
            for (activity, count) in counts { self.counts[activity.rawValue] = count }
            // The model needs the whole output of both watches.
            if counts[.watch] != nil, counts[.resumedWatch] != nil {
                let model = MixedModel(judging: history)
                (wrongAnswers, lost, stale) = (model.violations.count, model.lost, model.stale)
                failures = Array(model.violations.prefix(Round.quotedMax))
            }
            let missing = MixedActivity.allCases.filter { counts[$0] == nil }
            failures += error.map { [$0] } ?? missing.map { "the round had no \($0)" }
        }
    }

    var drill = DrillPlan.everything.name
    var injection = Injection.everything
    package var negativeControl: String?
    var commit = BuildCommit.current
    var seed: UInt64
    var rounds: [Round]
    var acknowledged: Int
    /// The number of answers that the model rejects.
    package var wrongAnswers: Int
    var lost: Int
    var stale: Int
    package var failures: [String]
    var passed: Bool
    /// Never inconclusive, because this drill has no bound for a time.
    package var verdict: DrillVerdict

    init(seed: UInt64, rounds: [Round]) {
        (self.seed, self.rounds) = (seed, rounds)
        acknowledged = rounds.map(\.acknowledged).reduce(0, +)
        wrongAnswers = rounds.map(\.wrongAnswers).reduce(0, +)
        lost = rounds.map(\.lost).reduce(0, +)
        stale = rounds.map(\.stale).reduce(0, +)
        failures = rounds.flatMap { round in round.failures.map { "seed \(round.seed): \($0)" } }
        passed = failures.isEmpty
        verdict = passed ? .passed : .failed
    }

    /// The report for the terminal.
    package var text: String {
        let lines = rounds.map { round in
            let counts = MixedActivity.allCases.map { "\($0) \(round.counts[$0.rawValue] ?? 0)" }
            return "seed \(round.seed): " + counts.joined(separator: ", ")
        }
        let result = "wrong answers \(wrongAnswers), lost \(lost) of \(acknowledged)"
        return (lines + failures + ["\(verdict.rawValue.uppercased()): \(result)"])
            .joined(separator: "\n")
    }
}
