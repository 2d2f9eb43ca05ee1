import TenonCore

extension RoundsFigures {
    /// Whether a disturbed round has attempts left, because its repetition needs a new cluster.
    var needsRepetition: Bool { report.verdict == .inconclusive && attempts.needsRepetition }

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

    /// The report of the drill. Each figure of the page is that of the worst round.
    var report: DrillReport {
        var report = DrillReport(self)
        addChecks(to: &report)
        let targets = rounds.map(\.target)
        report.level = targets.contains(.city) ? .city : targets.contains(.dc) ? .dc : .node
        let times = rounds.compactMap(\.writeRtoSeconds)
        report.rtoSeconds = times.count == rounds.count ? times.max() : nil
        report.rpoSeconds = attempts.map(\.rpoSeconds).max()
        report.gapSeconds = rounds.map(\.longestGapSeconds).max()
        // A round in which no node may write has a longer gap on purpose.
        if !rounds.contains(where: { $0.injection.forbidsWrites(on: $0.target) }) {
            report.gapBoundSeconds = configuration.gapBoundSeconds
        }
        report.cluster = cluster
        report.timeLine = drawn?.line
        report.lostNodes = drawn?.nodes ?? []
        report.historySha256 = historySha256
        report.facts = [
            .init("Load", "\(configuration.operationsPerSecond) operations/s"),
            .init("Linearizability", linearizability), .init("History SHA-256", historySha256),
        ]
        report.rounds = attempts.map(\.row)
        report.lines = lines
        report.notes = notes
        return report
    }

    private func addChecks(to report: inout DrillReport) {
        report.check("The final checks pass", problems)
        report.check(commands: commands)
        let acknowledged = attempts.map(\.acknowledged).reduce(0, +)
        if plan.mayLose {
            report.acknowledged = acknowledged
            report.lost = lost
            report.check(
                "No write is lost outside the stated window", lostOutsideWindow == 0,
                else: "\(lostOutsideWindow) acknowledged writes lost outside the stated window")
        } else {
            report.check(lost: lost, of: acknowledged)
        }
        report.check(stale: stale, linearizability: linearizability)
        report.check(scenarios: scenarios)
        report.check("All rounds keep their bounds", missedBounds)
        report.check("The machine disturbs no round", doubts, isExcused: true)
    }

    private var doubts: [String] {
        rounds.filter { $0.verdict == .inconclusive }.map {
            "round \($0.round), attempt \($0.attempt): \($0.disturbance)"
        }
    }

    private func isRepeated(_ attempt: Round) -> Bool {
        attempts.contains { $0.round == attempt.round && $0.attempt > attempt.attempt }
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

extension RoundsFigures.Round {
    /// The longest gap, including the return of the lost nodes.
    var longestGapSeconds: Double { max(gapSeconds, homeGapSeconds ?? 0) }

    /// The attempt in the table of the page.
    fileprivate var row: [String] {
        [
            "\(round)" + (verdict == .inconclusive ? " (disturbed)" : ""), injection.rawValue,
            target.rawValue, node,
            writeRtoSeconds.map(DrillReport.text(seconds:)) ?? "no recovery",
            DrillReport.text(seconds: longestGapSeconds), "\(lost) of \(acknowledged)",
        ]
    }
}
