import FoundationEssentials
import TenonClient
import TenonLocalCluster

/// The drill `everything`: all kinds of calls meet all kinds of changes, on encrypted nodes with
/// all threads. The drill judges only answers, and has no bound for a time.
///
///     MixedLoad ──▶ MixedCalls ──▶ cluster ◀── MixedFaults
///                       └──▶ MixedJournal ──▶ MixedModel ──▶ EverythingFigures
struct EverythingDrill: OwnLoadDrill {
    let runner: DrillRunner

    /// Runs rounds with consecutive seeds, until a round fails.
    func run() async throws -> DrillReport {
        var rounds: [EverythingFigures.Round] = []
        for number in runner.rounds.indices where rounds.allSatisfy(\.failures.isEmpty) {
            rounds.append(try await runRound(seed: runner.seed &+ UInt64(number)))
        }
        let figures = EverythingFigures(rounds: rounds)
        let report = figures.report
        // The negative control must fail by a wrong answer.
        if runner.isNegativeControl, figures.wrongAnswers == 0, let failure = report.failures.first
        {
            throw DrillError("the control has ended without a wrong answer: \(failure)")
        }
        return report
    }

    private func runRound(seed: UInt64) async throws -> EverythingFigures.Round {
        runner.progress("seed \(seed): starting an encrypted cluster")
        let directory = "\(runner.folder)/seed-\(seed)"
        let journal = MixedJournal(MixedHistory())
        let ending: String? = try await runner.withNewCluster(at: "/seed-\(seed)", nodesMin: 3) {
            cluster in
            do {
                try await play(on: cluster, journal, seed: seed)
                return journal.wrongError
            } catch {
                return "\(error)"
            }
        }
        var round = EverythingFigures.Round(
            seed: seed, journal.history, brokenBy: ending)
        // A node can also race while it stops, so the logs are read last.
        round.failures += try EverythingDrill.sanitizerReports(in: directory)
        if round.failures.isEmpty { try LocalFile.remove(directory) }
        return round
    }

    private func play(on cluster: LocalCluster, _ journal: MixedJournal, seed: UInt64) async throws
    {
        var configuration = cluster.clientConfiguration
        configuration.timeout *= cluster.layout.timerFactor
        let endpoints = cluster.endpoints
        try await withTenonClient(endpoints: endpoints, configuration: configuration) { program in
            try await withTenonClient(endpoints: endpoints, configuration: configuration) {
                let calls = MixedCalls(keyspace: program.keyspace("default"), journal: journal)
                let stage = MixedStage(cluster, client: $0, calls: calls)
                try await MixedRound(stage: stage, seed: seed, progress: runner.progress).run()
            }
        }
    }

    /// Returns the first line of a sanitizer in each log, also of replaced nodes and of the agent.
    static func sanitizerReports(in directory: String) throws -> [String] {
        let names = try FileManager.default.contentsOfDirectory(atPath: directory).sorted()
        return (names.map { $0 + "/log" } + [MixedRound.agentLog]).compactMap { log in
            let bytes = FileManager.default.contents(atPath: "\(directory)/\(log)") ?? Data()
            let lines = String(decoding: bytes, as: UTF8.self).split(separator: "\n")
            return lines.first { $0.contains("Sanitizer") }.map { "\(log): \($0)" }
        }
    }
}
