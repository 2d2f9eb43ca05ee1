extension DrillReport {
    /// Whether a disturbed round has attempts left, because its repetition needs a new cluster.
    var needsRepetition: Bool { verdict == .inconclusive && attempts.needsRepetition }

    /// The limits of the drill's evidence.
    var notes: [String] {
        let planned = rounds.map { PlannedRound(injection: $0.injection, target: $0.target) }
        var notes = ["note: all nodes are processes of one machine"]
        if injections.contains(.silence) {
            notes.append(
                "note: silence is SIGSTOP, then SIGKILL when the round ends; "
                    + "the kernel still acknowledges what arrives")
        }
        if planned.contains(where: RoundJudgement.comparesPuts) {
            notes.append(
                "note: rounds that compare latencies load an eighth of the maximum")
        }
        if injections.contains(.loseMajority) {
            notes.append(
                "note: a destroyed node is a killed process whose files are moved away"
                    + (plan.mayLose
                        ? "; keys whose writes may be lost, and the counters, are in no order "
                            + "and not compared" : ""))
        }
        if injections.contains(where: \.isByOrder) {
            notes.append(
                "note: the nodes bring links, disks and clocks into disorder by themselves, by "
                    + "order; the kernel's stay in order")
        }
        if isVolatile { notes.append("note: the data is on a file system in memory") }
        return notes
    }

    /// The last attempt at each round.
    var rounds: [Round] { attempts.filter { !isRepeated($0) } }
    /// The attempts that were repeated, because the machine paused.
    var discardedRounds: [Round] { attempts.filter(isRepeated) }
    /// The lost writes of all attempts.
    var lost: Int { attempts.reduce(0) { $0 + $1.lost } }
    /// The lost writes of all attempts that no recovery plan has announced.
    var lostOutsideWindow: Int { attempts.reduce(0) { $0 + ($1.lostOutsideWindow ?? $1.lost) } }
    /// The stale reads of all attempts.
    var stale: Int { attempts.reduce(0) { $0 + $1.stale } }

    var verdict: DrillVerdict {
        !violations.isEmpty ? .failed : doubts.isEmpty ? .passed : .inconclusive
    }

    /// The reasons for which the drill did not pass.
    var failures: [String] { violations + doubts }

    private var violations: [String] {
        problems + commands.compactMap(\.failure) + wrongData + missedBounds
    }

    private var doubts: [String] {
        rounds.filter { $0.verdict == .inconclusive }.map {
            "round \($0.round), attempt \($0.attempt): \($0.disturbance)"
        }
    }

    private func isRepeated(_ attempt: Round) -> Bool {
        attempts.contains { $0.round == attempt.round && $0.attempt > attempt.attempt }
    }

    private var wrongData: [String] {
        var failures: [String] = []
        if plan.mayLose, lostOutsideWindow > 0 {
            failures.append(
                "\(lostOutsideWindow) acknowledged writes lost outside the stated window")
        }
        if !plan.mayLose, lost > 0 { failures.append("\(lost) acknowledged writes lost") }
        if stale > 0 { failures.append("\(stale) stale reads") }
        if linearizability.hasPrefix("violated") { failures.append(linearizability) }
        for verdict in scenarios ?? [] where !verdict.passed {
            failures += verdict.problems.map { "\(verdict.scenario): \($0)" }
        }
        return failures
    }

    private var missedBounds: [String] {
        let judged = rounds.filter { $0.verdict != .inconclusive }
        var failures = judged.flatMap { round in
            round.problems.map { "round \(round.round): \($0)" }
        }
        if judged.contains(where: { $0.writeRtoSeconds == nil }) {
            failures.append("a round in which writes did not flow again")
        }
        return failures + RoundJudgement.complaints(aboutAll: rounds)
    }
}
