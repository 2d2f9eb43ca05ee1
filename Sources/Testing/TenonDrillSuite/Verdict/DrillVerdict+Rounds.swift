import TenonCore

extension DrillVerdict {
    /// The largest number of attempts at a round: the first attempt and two repetitions.
    package static let attemptsMax = 3

    /// The shortest pause that spoils a negative control. A control often fails by a timeout of the
    /// drill, and such a pause can cause a timeout too.
    static let spoilingPause = TimeSpan.seconds(1)

    /// Judges an attempt at a round.
    ///
    /// - Parameters:
    ///   - measured: the round with the times as measured.
    ///   - unpaused: the same round without the pauses of the machine.
    ///   - mayLose: whether the drill allows losses within a stated window.
    ///   - isSpoiled: whether the round is a negative control with a ``spoilingPause``.
    init(
        measured: RoundsFigures.Round, unpaused: RoundsFigures.Round, mayLose: Bool, isSpoiled: Bool
    ) {
        let isLateByPause =
            RoundJudgement.isHandoverLate(measured) && !RoundJudgement.isHandoverLate(unpaused)
        if measured.hasWrongData(mayLose: mayLose) {
            self = .failed
        } else if !measured.keepsBounds {
            self = unpaused.keepsBounds || isSpoiled ? .inconclusive : .failed
        } else {
            self = isLateByPause ? .inconclusive : .passed
        }
    }

    /// The result of a negative control whose drill has this verdict. The drill must fail.
    package var ofNegativeControl: DrillVerdict {
        switch self {
        case .passed: .failed
        case .failed: .passed
        case .inconclusive: .inconclusive
        }
    }
}

extension RoundsFigures.Round {
    /// Whether the round has a lost write, a stale read or a broken history.
    func hasWrongData(mayLose: Bool) -> Bool {
        (mayLose ? lostOutsideWindow ?? lost : lost) > 0 || stale > 0
            || linearizability.hasPrefix("violated")
    }

    fileprivate var keepsBounds: Bool { problems.isEmpty && writeRtoSeconds != nil }

    /// The missed bounds and the pauses of an inconclusive round, as text.
    var disturbance: String {
        var missed = problems
        if writeRtoSeconds == nil { missed.append("writes did not flow again") }
        if RoundJudgement.isHandoverLate(self) { missed.append("another node led too late") }
        if missed.isEmpty { missed.append("a pause before the fault has raised the bound") }
        let longest = MachinePause.Part.allCases.compactMap { part in
            pauses.filter { $0.part == part }.map(\.seconds).max().map { "\(part) up to \($0) s" }
        }
        return (["the machine paused (\(longest.joined(separator: ", ")))"] + missed)
            .joined(separator: "; ")
    }
}

extension [RoundsFigures.Round] {
    /// Whether the last of these attempts needs a repetition. After a failure, no repetition can
    /// change the verdict of the drill.
    var needsRepetition: Bool {
        guard let last, !contains(where: { $0.verdict == .failed }) else { return false }
        return last.verdict == .inconclusive && last.attempt < DrillVerdict.attemptsMax
    }
}
