import TenonCore
import TenonLocalCluster

extension DrillReport {
    /// Creates the report of a run, and judges the run.
    init(
        _ scenario: DrillPlan, injections: [Injection], session: DrillSession, rate: DrillRate,
        seed: UInt64, findings: DrillFindings
    ) {
        let cluster = session.cluster
        let load = session.load.configuration
        drill = scenario.name
        layout =
            "\(cluster.layout.nodes.count) nodes, \(session.tablets.count) tablets, "
            + "all on one machine and one kernel"
        injection = injections.map(\.rawValue).joined(separator: "+")
        commit = BuildCommit.current
        self.seed = seed
        configuration = Configuration(
            nodes: cluster.layout.nodes.count, tablets: session.tablets.count,
            workers: load.workers, keysPerRound: load.keysPerRound, valueBytes: load.valueBytes,
            maximumOperationsPerSecond: rate.maximumPerSecond,
            operationsPerSecond: rate.perSecond,
            operationsPerSecondAtFault: rate.perSecondAtFault,
            writesInFlight: DrillReport.rounded(rate.writesInFlight),
            dropsOneAnswerIn: DrillSession.dropsOneAnswerIn,
            gapBoundSeconds: scenario.gapBoundSeconds, serveOptions: cluster.layout.serveOptions)
        rounds = findings.rounds
        discardedRounds = findings.discardedRounds
        gapSeconds = Spread(rounds.filter { $0.target == scenario.target }.map(\.gapSeconds))
        groups = DrillReport.groups(of: rounds)
        lost = findings.lost
        if scenario.mayLose { lostOutsideWindow = findings.lostOutsideWindow }
        stale = findings.stale
        counters = findings.counters
        linearizability = findings.linearizability
        scenarios = findings.scenarios
        drawn = findings.drawn
        historySha256 = findings.historySha256
        notes = DrillReport.notes(
            injections: injections, cluster: cluster,
            comparesPuts: rounds.contains {
                RoundJudgement.comparesPuts(
                    PlannedRound(injection: $0.injection, target: $0.target))
            }, mayLose: scenario.mayLose)
        (verdict, failures) = findings.judgement(mayLose: scenario.mayLose)
        passed = verdict == .passed
    }

    /// All attempts at all rounds, in order.
    var attempts: [Round] {
        (discardedRounds + rounds).sorted { ($0.round, $0.attempt) < ($1.round, $1.attempt) }
    }

    /// Whether a disturbed round has attempts left, because its repetition needs a new cluster.
    package var needsRepetition: Bool { verdict == .inconclusive && attempts.needsRepetition }

    private static func notes(
        injections: [Injection], cluster: LocalCluster, comparesPuts: Bool, mayLose: Bool
    ) -> [String] {
        var notes = ["note: all nodes are processes of one machine"]
        if injections.contains(.silence) {
            notes.append(
                "note: silence is SIGSTOP, then SIGKILL when the round ends; "
                    + "the kernel still acknowledges what arrives")
        }
        if comparesPuts {
            notes.append(
                "note: rounds that compare latencies load an eighth of the maximum")
        }
        if injections.contains(.loseMajority) {
            notes.append(
                "note: a destroyed node is a killed process whose files are moved away"
                    + (mayLose
                        ? "; keys whose writes may be lost, and the counters, are in no order "
                            + "and not compared" : ""))
        }
        if injections.contains(where: \.isByOrder) {
            notes.append(
                "note: the nodes bring links, disks and clocks into disorder by themselves, by "
                    + "order; the kernel's stay in order")
        }
        if LocalFile.isVolatile(cluster.directory) {
            notes.append("note: the data is on a file system in memory")
        }
        return notes
    }
}

extension DrillFindings {
    /// The last attempt at each round.
    var rounds: [DrillReport.Round] { attempts.filter { !isRepeated($0) } }
    /// The attempts that were repeated.
    var discardedRounds: [DrillReport.Round] { attempts.filter(isRepeated) }
    /// The lost writes of all attempts.
    var lost: Int { attempts.reduce(0) { $0 + $1.lost } }
    /// The lost writes of all attempts that no recovery plan has announced.
    var lostOutsideWindow: Int { attempts.reduce(0) { $0 + ($1.lostOutsideWindow ?? $1.lost) } }
    /// The stale reads of all attempts.
    var stale: Int { attempts.reduce(0) { $0 + $1.stale } }

    /// Returns the verdict of the run, and the reasons if the run has not passed.
    func judgement(mayLose: Bool) -> (verdict: DrillVerdict, reasons: [String]) {
        let failures = failures + wrongData(mayLose: mayLose) + missedBounds
        let doubts = rounds.filter { $0.verdict == .inconclusive }.map {
            "round \($0.round), attempt \($0.attempt): \($0.disturbance)"
        }
        guard failures.isEmpty else { return (.failed, failures + doubts) }
        return (doubts.isEmpty ? .passed : .inconclusive, doubts)
    }

    private func isRepeated(_ attempt: DrillReport.Round) -> Bool {
        attempts.contains { $0.round == attempt.round && $0.attempt > attempt.attempt }
    }

    private func wrongData(mayLose: Bool) -> [String] {
        var failures: [String] = []
        if mayLose, lostOutsideWindow > 0 {
            failures.append(
                "\(lostOutsideWindow) acknowledged writes lost outside the stated window")
        }
        if !mayLose, lost > 0 { failures.append("\(lost) acknowledged writes lost") }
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
