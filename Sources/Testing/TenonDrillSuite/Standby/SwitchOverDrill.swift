import TenonClient
import TenonCore
import TenonLocalCluster

/// The drills `switch-over` and `switch-over-kill`: a primary and its standby exchange their roles
/// again and again, under load (Rules B8 to B10).
struct SwitchOverDrill: OwnLoadDrill {
    /// The figures for the JSON of `--report`.
    struct Figures: Encodable, Sendable {
        var switchOvers = 0
        var takenBack = 0
        var kills = 0
        var ledger = PairLedger.Figures()
    }

    /// The process that ends during a switch-over.
    private enum Victim: CaseIterable {
        case command, agent, follower, primary
    }

    private static let switchOvers = 10
    /// The lines with which the command begins its steps.
    private static let steps = [
        "stopping the writes", "waiting for the last round", "opening the writes",
        "making the old primary the standby",
    ]

    private let runner: DrillRunner
    private var figures = Figures()

    init(runner: DrillRunner) { self.runner = runner }

    mutating func run() async throws -> DrillReport {
        try await PairStage.with(runner) { stage in
            try await stage.pair.withClient { client in
                let ledger = try await PairLedger(of: client)
                var primary = stage.pair.first
                try await ledger.run(on: stage.pair, seed: runner.seed) {
                    do {
                        try await exchangeRoles(from: &primary, stage, ledger)
                    } catch let error as ClusterError {
                        ledger.note(problem: "\(error)")
                    }
                }
                try await ledger.check()
                let count = try await stage.differences(in: stage.pair.partner(of: primary))
                if count > 0 { ledger.note(problem: "\(count) keys differ on the standby") }
                figures.ledger = ledger.figures
            }
        }
        return report
    }

    private mutating func exchangeRoles(
        from primary: inout LocalCluster, _ stage: PairStage, _ ledger: PairLedger
    ) async throws {
        let kills = Victim.allCases.flatMap { victim in Self.steps.map { (victim, $0) } }
        let rounds: [(Victim, String)?] =
            runner.plan.injections == [.killSwitchOver]
            ? kills : Array(repeating: nil, count: Self.switchOvers)
        for kill in rounds {
            // The standby shows a round of the new primary to its readers.
            try await Task.sleep(for: .milliseconds(1_200))
            let new = stage.pair.partner(of: primary)
            let repeatWrite = try await ledger.addRepeatably()
            if let (victim, step) = kill {
                runner.progress("killing the \(victim) at \"\(step)\"")
                try await interrupt(at: step, killing: victim, to: new, stage)
            } else {
                runner.progress("switch-over \(figures.switchOvers + 1)")
                try await stage.switchOver(to: new)
            }
            await repeatWrite()
            if try await stage.isSettled(on: new) {
                primary = new
                figures.switchOvers += 1
            } else {
                try await stage.requireSettled(on: primary)
                figures.takenBack += 1
            }
        }
    }

    /// Kills a process during a switch-over, and starts it again. Then repeats the command, or first
    /// tries to take the switch-over back.
    private mutating func interrupt(
        at step: String, killing victim: Victim, to new: LocalCluster, _ stage: PairStage
    ) async throws {
        let old = stage.pair.partner(of: new)
        let words = ["switch-over", "--wait", "2s"] + new.asTarget
        try await stage.awaitBackups()
        let command = try stage.launch(words, for: new)
        while (try? LocalFile.read(stage.log))?.firstRange(of: step) == nil {
            guard command.state != .ended else {
                return try await stage.requireSettled(on: new)
            }
            try await Task.sleep(for: .milliseconds(1))
        }
        figures.kills += 1
        switch victim {
        case .command: command.killAndReap()
        case .agent: old.kill([.agent])
        case .follower: new.kill([.follower])
        case .primary: for node in old.layout.nodes { try await old.kill(node) }
        }
        await stage.finish(command)
        if victim == .primary { try await old.restart(old.layout.nodes) }
        try await stage.pair.serve()
        if figures.kills % 2 == Int(runner.seed % 2) {
            try await stage.command(words + ["--take-back"], for: new)
            if try await stage.isSettled(on: old) { return }
        }
        try await stage.switchOver(to: new)
    }

    private var report: DrillReport {
        var report = DrillReport(figures)
        report.check(lost: figures.ledger.lost.count, of: figures.ledger.acknowledged)
        report.check(figures.ledger)
        report.rtoSeconds = figures.ledger.gapSeconds
        report.rpoSeconds = figures.ledger.lost.isEmpty ? 0 : nil
        report.state(
            "Switch-overs",
            "\(figures.switchOvers) finished, \(figures.takenBack) taken back, after \(figures.kills) kills"
        )
        report.state("Longest pause of the writes", "\(figures.ledger.gapSeconds) s")
        return report
    }
}
