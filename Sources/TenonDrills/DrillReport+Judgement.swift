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
        gapSeconds = Spread(rounds.filter { $0.target == scenario.target }.map(\.gapSeconds))
        groups = DrillReport.groups(of: rounds)
        lost = rounds.reduce(0) { $0 + $1.lost }
        if scenario.mayLose {
            lostOutsideWindow = rounds.reduce(0) { $0 + ($1.lostOutsideWindow ?? $1.lost) }
        }
        stale = rounds.reduce(0) { $0 + $1.stale }
        counters = findings.counters
        linearizability = findings.linearizability
        scenarios = findings.scenarios
        picture = findings.picture
        historySha256 = findings.historySha256
        notes = DrillReport.notes(
            injections: injections, cluster: cluster,
            comparesPuts: rounds.contains {
                RoundJudgement.comparesPuts(
                    PlannedRound(injection: $0.injection, target: $0.target))
            }, mayLose: scenario.mayLose)
        failures = findings.failures
        passed = false
        failures += judgement(of: scenario)
        passed = failures.isEmpty
    }

    /// Returns the failures that the rounds and their sums show.
    private func judgement(of scenario: DrillPlan) -> [String] {
        var failures: [String] = []
        if let lostOutsideWindow {
            if lostOutsideWindow > 0 {
                failures.append(
                    "\(lostOutsideWindow) acknowledged writes lost outside the stated window")
            }
        } else if lost > 0 {
            failures.append("\(lost) acknowledged writes lost")
        }
        if stale > 0 { failures.append("\(stale) stale reads") }
        if linearizability.hasPrefix("violated") { failures.append(linearizability) }
        if rounds.contains(where: { $0.writeRtoSeconds == nil }) {
            failures.append("a round in which writes did not flow again")
        }
        for verdict in scenarios ?? [] where !verdict.passed {
            failures += verdict.problems.map { "\(verdict.scenario): \($0)" }
        }
        for (place, round) in rounds.enumerated() {
            failures += round.problems.map { "round \(place + 1): \($0)" }
        }
        return failures + RoundJudgement.complaints(aboutAll: rounds)
    }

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
                "note: rounds that compare latencies load a quarter of the maximum at the most")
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
