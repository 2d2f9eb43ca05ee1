/// The figures of the drill `everything`, for the JSON of `--report`.
struct EverythingReport: Encodable, Sendable {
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

    var rounds: [Round]
    var acknowledged: Int
    /// The number of answers that the model rejects.
    var wrongAnswers: Int
    var lost: Int
    var stale: Int

    init(rounds: [Round]) {
        self.rounds = rounds
        acknowledged = rounds.map(\.acknowledged).reduce(0, +)
        wrongAnswers = rounds.map(\.wrongAnswers).reduce(0, +)
        lost = rounds.map(\.lost).reduce(0, +)
        stale = rounds.map(\.stale).reduce(0, +)
    }

    /// The judged figures. They are never inconclusive, because this drill has no bound for a time.
    var result: DrillResult {
        let failures = rounds.flatMap { round in round.failures.map { "seed \(round.seed): \($0)" }
        }
        let lines = rounds.map { round in
            let counts = MixedActivity.allCases.map { "\($0) \(round.counts[$0.rawValue] ?? 0)" }
            return "seed \(round.seed): " + counts.joined(separator: ", ")
        }
        var result = DrillResult(
            self, acknowledged: acknowledged, lost: lost,
            checks: failures.map { (true, false, $0) },
            lines: (lines + failures).joined(separator: "\n"),
            conclusion: "wrong answers \(wrongAnswers), lost \(lost) of \(acknowledged)")
        result.summary.stale = stale
        result.summary.checks = rounds.map {
            .init(
                name: "Seed \($0.seed)", passed: $0.failures.isEmpty,
                detail: "\($0.acknowledged) writes, \($0.wrongAnswers) wrong answers")
        }
        return result
    }
}
