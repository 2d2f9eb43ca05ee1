import TenonCore
import TenonDrills
import TenonReports

extension DrillReport {
    /// The result of the drill. Each figure of the page is that of the worst round.
    var result: DrillResult {
        var summary = DrillSummary(verdict: verdict, failures: failures)
        let targets = rounds.map(\.target)
        summary.level = targets.contains(.city) ? .city : targets.contains(.dc) ? .dc : .node
        let times = rounds.compactMap(\.writeRtoSeconds)
        summary.rtoSeconds = times.count == rounds.count ? times.max() : nil
        summary.rpoSeconds = attempts.map(\.rpoSeconds).max()
        summary.gapSeconds = rounds.map(\.longestGapSeconds).max()
        // A round in which no node may write has a longer gap on purpose.
        if !rounds.contains(where: { $0.injection.forbidsWrites(on: $0.target) }) {
            summary.gapBoundSeconds = configuration.gapBoundSeconds
        }
        summary.acknowledged = attempts.map(\.acknowledged).reduce(0, +)
        (summary.lost, summary.stale, summary.cluster) = (lost, stale, cluster)
        (summary.timeLine, summary.lostNodes) = (drawn?.line, drawn?.nodes ?? [])
        summary.checks = (scenarios ?? []).map {
            .init(name: "Scenario \($0.scenario)", passed: $0.passed, detail: $0.line)
        }
        summary.facts += [
            .init("Load", "\(configuration.operationsPerSecond) operations/s"),
            .init("Linearizability", linearizability), .init("History SHA-256", historySha256),
        ]
        summary.commands = commands.map(\.summary)
        summary.rounds = roundsTable
        summary.notes = notes
        if rounds.count > 1 {
            summary.notes.append(
                "the drawing and the affected nodes are those of the round with the longest pause")
        }
        return DrillResult(figures: [self], summary: summary, text: table)
    }

    private var roundsTable: ReportTable {
        ReportTable(
            ["Round", "Fault", "Target", "Nodes", "RTO", "Longest pause", "Lost writes"],
            attempts.map {
                [
                    "\($0.round)" + ($0.verdict == .inconclusive ? " (disturbed)" : ""),
                    $0.injection.rawValue, $0.target.rawValue, $0.node,
                    $0.writeRtoSeconds.map(DrillSummary.text(seconds:)) ?? "no recovery",
                    DrillSummary.text(seconds: $0.longestGapSeconds),
                    "\($0.lost) of \($0.acknowledged)",
                ]
            })
    }
}

extension DrillReport.Round {
    /// The longest gap, including the return of the lost nodes.
    var longestGapSeconds: Double { max(gapSeconds, homeGapSeconds ?? 0) }
}
