import TenonCore
import TenonText
import TenonClient
import TenonFolders
import TenonLocalCluster

/// Runs any built-in drill: provides its cluster, runs its rounds or its own load, and names the
/// run in its report.
package struct DrillRunner: Sendable {
    /// The drill, with the nodes, tablets and settings of a temporary cluster.
    package var plan: DrillPlan
    /// The rounds, in order. Each round has one fault.
    package var rounds: [PlannedRound]
    /// A new folder for temporary clusters and all other files of the drill.
    package var folder: String
    /// The folder of a running cluster, which outlives the drill; nil for a temporary cluster.
    package var runningCluster: String?
    /// The program of the previous release, with which a temporary cluster starts.
    package var previousProgram: String?
    /// Whether a temporary cluster accepts faults even if the drill orders none.
    package var takesFaults = false
    /// The size of the data of the drill `restore`.
    package var bytes = 256 << 20
    /// Workloads of a bank that run beside the drill's own load.
    package var workloads: [BusinessScenario] = []
    /// The programs of the user.
    package var application = UserApplication()
    /// The seed of all random choices.
    package var seed = UInt64.random(in: 1...UInt64(UInt32.max))
    /// The path of the history file; nil for no file.
    package var historyPath: String?
    /// Whether the nodes break the rule that the drill checks. The run must then fail.
    package var isNegativeControl = false
    /// Receives progress messages for the user.
    package var progress: @Sendable (String) -> Void = { _ in }
    /// Receives problems that do not fail the drill.
    package var warn: @Sendable (String) -> Void = { _ in }

    package init(_ plan: DrillPlan, rounds: [PlannedRound], in folder: String) {
        self.plan = plan
        self.rounds = rounds
        self.folder = folder
    }

    /// The duration of the first fault.
    var seconds: Int { Int(rounds[0].duration.components.seconds) }

    /// The injections of the rounds, each once.
    var injections: [Injection] { plan.injections.filter(rounds.map(\.injection).contains) }

    /// Runs the drill.
    ///
    /// - Throws: ``BrokenRound`` if a round ends early, for example because the cluster does not
    ///   recover.
    package func run() async throws -> DrillReport {
        let start = WallTime.now
        var report: DrillReport
        if var drill = plan.ownLoad?.init(runner: self) {
            // A wrong path must be an error before the drill starts.
            let history = try historyPath.map { try HistoryLog(path: $0) }
            report = try await drill.run()
            try history?.append(report.operations)
            report.historySha256 = history?.digest()
            report.notes.append(
                "note: the cluster was temporary, and all its nodes were processes of one machine")
            removeFolder(after: report.verdict)
        } else {
            var figures = try await runRounds(after: [])
            // A disturbed upgrade is repeated on a new cluster.
            while figures.needsRepetition { figures = try await runRounds(after: figures.attempts) }
            report = figures.report
        }
        report.startedAt = start
        name(&report, commit: await BuildCommit.current())
        return report
    }

    /// The fields that name a run in its JSON.
    private struct Origin: Encodable {
        let drill: String
        /// The injections of the rounds, joined by `+`.
        let injection: String
        /// The rule that the nodes broke on purpose; nil unless the run is a negative control.
        let negativeControl: String?
        let commit: String
        let seed: UInt64
    }

    /// Adds the name, commit, seed and the planted fault of the run to its report.
    func name(_ report: inout DrillReport, commit: String) {
        let control = isNegativeControl ? plan.control : nil
        let injection = injections.map(\.rawValue).joined(separator: "+")
        report.figures.append(
            Origin(
                drill: plan.name, injection: injection, negativeControl: control, commit: commit,
                seed: seed))
        // Options can select a part of the plan, so its description would be a false title.
        report.subject = "\(control == nil ? "Local drill" : "Negative control of") \(plan.name)"
        report.drill = plan.name
        let facts = [("Full plan", plan.summary), ("Seed", "\(seed)"), ("Planted fault", control)]
        report.facts =
            facts.compactMap { name, text in text.map { .init(name, $0) } } + report.facts
    }

    /// After an unexpected failure, the data and logs of the nodes stay, as after an error.
    package func removeFolder(after verdict: DrillVerdict) {
        guard verdict == .failed, !isNegativeControl else {
            try? LocalFile.remove(folder)
            return
        }
        warn("the data and logs of the nodes are in \(folder)")
    }

    /// Runs `body` on a new cluster in ``folder``, or at `subpath` below it.
    func withNewCluster<Result>(
        at subpath: String = "", nodesMin: Int = 1, _ body: (LocalCluster) async throws -> Result
    ) async throws -> Result {
        let masterKey = TrialMasterKey(in: folder)
        if plan.isEncrypted, !masterKey.exists { try masterKey.add() }
        var request = LocalCluster.Request(
            nodes: plan.nodes, tablets: plan.tablets, topology: plan.topology)
        request.hosts = plan.hosts
        request.serveOptions = try ClusterLayout.serveOptions(
            settings: plan.settings + (plan.isEncrypted ? [masterKey.setting] : []))
        if plan.needsOrders || takesFaults {
            request.serveOptions += [ClusterLayout.faultInjection]
        }
        request.program = try previousProgram.map(LocalFile.absolute).map {
            isNegativeControl ? try NegativeControl.sparing($0, in: folder) : $0
        }
        return try await LocalCluster.withOwned(directory: folder + subpath, request: request) {
            guard $0.layout.nodes.count >= nodesMin else {
                throw ClusterError.badSetting("\(plan.name) needs --nodes \(nodesMin) or more")
            }
            return try await body($0)
        }
    }

    private func runRounds(after earlier: [RoundsFigures.Round]) async throws -> RoundsFigures {
        guard let runningCluster else {
            let figures = try await withNewCluster {
                try await RoundRunner.figures(of: self, on: $0, after: earlier)
            }
            removeFolder(after: figures.report.verdict)
            return figures
        }
        let cluster = try await LocalCluster.open(directory: runningCluster).findingMissingNumbers()
        guard plan.topology == nil || cluster.layout.cities.count >= 1 else {
            throw ClusterError.badSetting(
                "\(plan.name) needs nodes that know where they stand: stop the cluster in "
                    + "\(runningCluster) and start one with --topology FILE")
        }
        guard plan.hosts == nil || cluster.layout.hostCount != nil else {
            throw ClusterError.badSetting(
                "\(plan.name) needs nodes that name their hosts: stop the cluster in "
                    + "\(runningCluster), or start one with --nodes 9 --hosts 3")
        }
        guard cluster.layout.takesFaults || !plan.needsOrders else {
            throw ClusterError.badSetting(
                "\(plan.name) needs nodes that accept faults: stop the cluster in "
                    + "\(runningCluster), and start it with --enable-fault-injection")
        }
        defer { cluster.resumeAll() }
        return try await withInterruptCleanUp {
            cluster.resumeAll()
        } body: {
            try await RoundRunner.figures(of: self, on: cluster, after: earlier)
        }
    }
}

/// A built-in drill without rounds, which has calls and temporary clusters of its own.
protocol OwnLoadDrill: SendableMetatype {
    init(runner: DrillRunner)
    /// Runs the load and the fault, and judges them.
    mutating func run() async throws -> DrillReport
}
