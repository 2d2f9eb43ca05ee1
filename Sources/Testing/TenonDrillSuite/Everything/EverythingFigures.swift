/// The figures of the drill `everything`, for the JSON of `--report`.
struct EverythingFigures: Encodable, Sendable {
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
        init(seed: UInt64, _ history: MixedHistory, brokenBy error: String?) {
            let counts = history.counts
            self.seed = seed
            acknowledged = history.writes.count { $0.version != nil }
            for (activity, count) in counts { self.counts[activity.rawValue] = count }
            // The model needs the whole output of both watches.
            if counts[.watch] != nil, counts[.resumedWatch] != nil {
                let model = MixedModel(judging: history)
                wrongAnswers = model.violations.count
                lost = model.lost
                stale = model.stale
                failures = Array(model.violations.prefix(Round.quotedMax))
            }
            let missing = MixedActivity.allCases.filter { counts[$0] == nil }
            failures += error.map { [$0] } ?? missing.map { "the round had no \($0)" }
        }
    }

    var rounds: [Round]
    /// The number of answers that the model rejects.
    var wrongAnswers: Int

    init(rounds: [Round]) {
        self.rounds = rounds
        wrongAnswers = rounds.map(\.wrongAnswers).reduce(0, +)
    }

    /// The judged figures. They are never inconclusive, because this drill has no bound for a time.
    var report: DrillReport {
        var report = DrillReport(self)
        // The model reports lost writes and stale reads as wrong answers.
        report.acknowledged = rounds.map(\.acknowledged).reduce(0, +)
        report.lost = rounds.map(\.lost).reduce(0, +)
        report.stale = rounds.map(\.stale).reduce(0, +)
        for round in rounds {
            let counts = MixedActivity.allCases.map { "\($0) \(round.counts[$0.rawValue] ?? 0)" }
            let failures = round.failures.map { "seed \(round.seed): \($0)" }
            report.lines.append("seed \(round.seed): " + counts.joined(separator: ", "))
            report.check("Seed \(round.seed)", failures, remark: "\(round.acknowledged) writes")
        }
        report.state("Wrong answers", "\(wrongAnswers)")
        return report
    }
}
