import ArgumentParser
import Foundation
import TenonClient
import TenonDrillSuite
import TenonLocalCluster
import TenonTerminal
import TenonText
import TenonWire

struct DrillRun: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "run",
        abstract: "Run a drill and report lost writes and interruptions.",
        discussion: """
            A built-in drill uses the local cluster of --dir or ./.tenon, or else a temporary \
            cluster. All nodes share one machine, so a drill shows nothing about the loss of its \
            power or kernel. The exit code is 1 if an acknowledged write is lost, or if an \
            interruption exceeds its bound.

            If a pause of the machine explains a missed time bound, the round is repeated, at most \
            twice. If the round stays disturbed, the drill is inconclusive, and the exit code is 4.

            With `scenario NAME`, workloads of a bank run beside the load of the drill that --under \
            names: transfer, clearing, journal, queries, burst, end-of-day, or all of them.

            The drill `custom` strikes the deployed cluster of --endpoints with your own commands. \
            It refuses a loss that would stop a keyspace, and writes only to a temporary keyspace. \
            The commands find the nodes in TENON_DRILL_NODES and TENON_DRILL_HOSTS. In two cities, \
            --switch-over and --lift give the orders that such a loss needs, and reverse them.

            --load and --check get TENON_ENDPOINTS, TENON_CERTS and TENON_KEYSPACE.

            With --negative-control, the nodes break one rule on purpose. The drill must then fail, \
            and the exit code is 0 if it does. This needs a special build, which \
            `deploy/drills/NAME --negative-control` makes.

            EXAMPLES
              tenon drill run leader-kill --rounds 10 --report leader-kill.json
              tenon drill run city-loss --report city-loss.json
              tenon drill run scenario transfer --under city-loss
              tenon drill run leader-kill --load ./my-app --check ./my-balances
              tenon drill run custom --lose city=shanghai --fault ./cut.sh --heal ./mend.sh
              tenon drill run custom --lose city=beijing --like ledger --lift ledger
            """)

    @Argument(help: "The name of the drill: custom, or see `tenon drill list`.")
    var name: String

    @Argument(
        help: "After `scenario`: transfer, clearing, journal, queries, burst, end-of-day or all.")
    var scenario: String?

    @Option(help: "The drill that runs beside a scenario.")
    var under = "leader-kill"

    @Option(name: .customLong("rounds"), help: "The number of rounds for each fault (default: 3).")
    var givenRounds: Int?

    @Option(help: "Run only this fault, for example kill. A wrong name lists the faults.")
    var injection: String?

    @Option(help: "Run only the rounds against this target: leader, follower, all, dc, city.")
    var target: String?

    @Option(help: "The duration of each fault (default: depends on the fault).")
    var seconds: Int?

    @Option(help: "The duration of each fault in minutes.")
    var minutes: Int?

    @Flag(help: "Break the rule that the drill checks, and expect a failure.")
    var negativeControl = false

    @Option(help: "Write the JSON report to this file, and a page and a picture beside it.")
    var report: String?

    @Option(help: "Write the verdict to this file, as JUnit XML.")
    var junit: String?

    @Option(help: "Write all operations to this file, for `tenon-sim check`.")
    var history: String?

    @Option(help: "The seed of all random choices.")
    var seed: UInt64?

    @Option(help: "The number of nodes of a temporary cluster (default: depends on the drill).")
    var nodes: Int?

    @Option(help: "The number of tablets of a temporary cluster.")
    var tablets: Int?

    @Option(
        help: ArgumentHelp("For `upgrade`: the program of the previous release.", valueName: "path")
    )
    var previous: String?

    @Option(help: "For `restore`: the size of the data (default: 256MiB).")
    var size: SizeOption?

    @Option(help: "The folder of a running local cluster (default: ./.tenon, if it runs).")
    var dir: String?

    @OptionGroup var options: ClusterServeOptions
    @OptionGroup(title: "Your application") var application: ApplicationOptions
    @OptionGroup(title: "The drill custom") var custom: CustomDrillOptions

    @Flag(help: "Print JSON.")
    var json = false

    /// The argument that replaces the name of a drill, as in `tenon drill run scenario transfer`.
    static let suite = "scenario"

    var rounds: Int { givenRounds ?? 3 }
    var directory: String { dir ?? "./.tenon" }
    var drill: String { name == DrillRun.suite ? under : name }

    /// The scenarios that run beside the load of the drill.
    var scenarios: [BusinessScenario] {
        guard name == DrillRun.suite, let scenario else { return [] }
        if scenario == "all" { return BusinessScenario.allCases }
        return BusinessScenario(rawValue: scenario).map { [$0] } ?? []
    }

    /// The rounds that the options select.
    func planned(_ plan: DrillPlan) -> [PlannedRound] {
        let injections = plan.injections.filter {
            injection == nil || $0.rawValue == injection
        }
        let lasting = minutes.map { $0 * 60 } ?? seconds
        // An upgrade cannot be repeated on the same cluster.
        return plan.rounds(previous == nil ? rounds : 1, injections: injections).compactMap {
            round in
            var round = round
            round.seconds = lasting ?? round.seconds
            return target == nil || round.target.rawValue == target ? round : nil
        }
    }

    func run() async throws {
        try refuseExtraArgument()
        try await reportingClusterErrors {
            guard !custom.dryRun else { return try await planCustom() }
            // If a signal ends the drill, the file must not show the result of an earlier run.
            var result = JUnitReport(name: title)
            try write(result)
            let start = ContinuousClock.now
            do {
                try checkReportPath()
                let outcome = try await outcome()
                result.verdict = outcome.verdict
                (result.message, result.output) = (outcome.reason, outcome.text)
            } catch {
                result.message = "\(error)"
                Console.note("tenon: \(error)")
            }
            result.seconds = start.duration(to: .now) / .seconds(1)
            try write(result)
            switch result.verdict {
            case .passed: return
            case .failed: throw Exit.negative
            case .inconclusive: throw Exit.inconclusive
            case nil: throw Exit.notApplied
            }
        }
    }

    /// The verdict of a run, its reason, and the report for a person.
    typealias Outcome = (verdict: DrillVerdict, reason: String, text: String)

    /// The name of the run in a JUnit file.
    private var title: String {
        (scenario.map { "\($0) under " } ?? "") + drill + (negativeControl ? ".control" : "")
    }

    private func write(_ result: JUnitReport) throws(ClusterError) {
        if let junit { try LocalFile.write(result.xml, to: junit) }
    }

    private func outcome() async throws -> Outcome {
        guard let plan = DrillPlan.named(drill) else { return try await runCustom() }
        if negativeControl { NegativeControl.plant(plan.control) }
        try await claimCluster()
        return try await outcome(of: plan)
    }

    /// Runs the drill. A negative control passes if its drill fails.
    private func outcome(of plan: DrillPlan, attempt: Int = 1) async throws -> Outcome {
        let outcome: Outcome
        do {
            switch plan.name {
            case DrillPlan.restore.name: outcome = try await runRestore(plan)
            case DrillPlan.hotRange.name: outcome = try await runHotRange(plan)
            case DrillPlan.repair.name: outcome = try await runRepair(plan)
            case DrillPlan.burst.name: outcome = try await runBurst(plan)
            case DrillPlan.everything.name: outcome = try await runEverything(plan)
            default: outcome = try await runRounds(plan)
            }
        } catch let error as BrokenRound where negativeControl {
            let text = "round \(error.round) did not come to an end: \(error.cause)"
            Console.note(text)
            if error.isSpoiled, attempt < DrillVerdict.attemptsMax {
                Console.note("the machine paused, so the control is repeated")
                removeTemporary(after: .inconclusive)
                return try await self.outcome(of: plan, attempt: attempt + 1)
            }
            outcome = (error.isSpoiled ? .inconclusive : .failed, text, text)
        }
        guard negativeControl else { return outcome }
        let reason =
            switch outcome.verdict {
            case .failed: "NEGATIVE CONTROL FAILED AS IT MUST: \(plan.control)"
            case .passed: "VOID: \(drill) passes although \(plan.control) is planted"
            case .inconclusive: "NEGATIVE CONTROL INCONCLUSIVE: the machine paused"
            }
        Console.note(reason)
        return (outcome.verdict.ofNegativeControl, reason, outcome.text)
    }

    /// Runs the rounds of a drill. A disturbed upgrade is repeated on a new cluster.
    private func runRounds(_ plan: DrillPlan) async throws -> Outcome {
        let start = Date()
        var result = try await onCluster(of: plan) { try await run(plan, on: $0, after: nil) }
        while result.needsRepetition {
            result = try await onCluster(of: plan) { try await run(plan, on: $0, after: result) }
        }
        try await present(result, of: plan, since: start)
        return (result.verdict, result.failures.joined(separator: "; "), result.table)
    }

    private func setup(for plan: DrillPlan) throws -> DrillSetup {
        DrillSetup(in: temporary, try request(for: plan), seed: seed ?? .random(in: 1...1 << 32)) {
            if !json { Console.note($0) }
        }
    }

    /// Runs the drill `hot-range`. It needs a setting of the nodes, so it has a cluster of its own.
    private func runHotRange(_ plan: DrillPlan) async throws -> Outcome {
        let drill = HotRangeDrill(try setup(for: plan))
        var result = try await drill.run(seconds: minutes.map { $0 * 60 } ?? seconds)
        result.negativeControl = negativeControl ? plan.control : nil
        return try await conclude(result, result.verdict, result.failures, text: result.text)
    }

    /// Runs the drill `repair`. It destroys nodes, so it never uses the cluster of `--dir`.
    private func runRepair(_ plan: DrillPlan) async throws -> Outcome {
        let drill = RepairDrill(try setup(for: plan), seconds: minutes.map { $0 * 60 } ?? seconds)
        var result = try await drill.run()
        result.negativeControl = negativeControl ? plan.control : nil
        return try await conclude(result, result.verdict, result.failures, text: result.text)
    }

    /// Runs the drill `burst`. It needs its own settings, so it never uses the cluster of `--dir`.
    private func runBurst(_ plan: DrillPlan) async throws -> Outcome {
        var drill = BurstDrill(try setup(for: plan), seconds: minutes.map { $0 * 60 } ?? seconds)
        var result = try await drill.run()
        result.negativeControl = negativeControl ? plan.control : nil
        return try await conclude(result, result.verdict, result.failures, text: result.text)
    }

    /// Runs the drill `everything`. Its negative control must fail by a wrong answer.
    private func runEverything(_ plan: DrillPlan) async throws -> Outcome {
        // The planted fault is in the client library, which runs in this process.
        try Serve.plantRequestedFault()
        let drill = EverythingDrill(try setup(for: plan))
        var result = try await drill.run(rounds: rounds)
        result.negativeControl = negativeControl ? plan.control : nil
        if negativeControl, result.wrongAnswers == 0, let failure = result.failures.first {
            throw ValidationError("the control has ended without a wrong answer: \(failure)")
        }
        return try await conclude(result, result.verdict, result.failures, text: result.text)
    }

    /// Prints and writes the result of a drill without rounds.
    private func conclude(
        _ result: some OwnLoadReport, _ verdict: DrillVerdict, _ failures: [String], text: String
    ) async throws -> Outcome {
        removeTemporary(after: verdict)
        let filing = try DrillFiling(result, result.summary)
        print(json ? filing.line : text)
        try await filing.file(at: report, recordingWith: nil, note: Console.note)
        return (verdict, failures.joined(separator: "; "), text)
    }

    /// Runs the drill `restore`. It destroys its cluster, so it never uses the cluster of `--dir`.
    private func runRestore(_ plan: DrillPlan) async throws -> Outcome {
        var drill = RestoreDrill(try setup(for: plan))
        var result = try await drill.run(bytes: Int(clamping: size?.bytes ?? 256 << 20))
        result.negativeControl = negativeControl ? plan.control : nil
        return try await conclude(result, result.verdict, result.failures, text: result.text)
    }

    /// Runs `body` on the cluster of `--dir`, or on a temporary cluster if that cluster does not
    /// run.
    private func onCluster(
        of plan: DrillPlan, _ body: (LocalCluster) async throws -> DrillReport
    ) async throws -> DrillReport {
        if usesRunningCluster {
            let cluster = try await LocalCluster.open(directory: directory)
                .findingMissingNumbers()
            guard plan.topology == nil || cluster.layout.cities.count >= 1 else {
                throw ClusterError.badSetting(
                    "\(plan.name) needs nodes that know where they stand: stop the cluster in "
                        + "\(directory) and start one with --topology FILE")
            }
            guard cluster.layout.takesFaults || !plan.needsOrders else {
                throw ClusterError.badSetting(
                    "\(plan.name) needs nodes that accept faults: stop the cluster in "
                        + "\(directory), and start it with --enable-fault-injection")
            }
            return try await withInterruptCleanUp {
                cluster.resumeAll()
            } body: {
                defer { cluster.resumeAll() }
                return try await body(cluster)
            }
        }
        let report = try await LocalCluster.withOwned(
            directory: temporary, request: request(for: plan), body)
        removeTemporary(after: report.verdict)
        return report
    }

    private var usesRunningCluster: Bool { !needsOwnCluster && LocalCluster.runs(in: directory) }

    /// The folder of a temporary cluster.
    private var temporary: String {
        let parent = allowsVolatile ? nil : DrillFolder.onDisk()
        return (parent ?? FileManager.default.temporaryDirectory.path)
            + "/tenon-drill-\(ProcessInfo.processInfo.processIdentifier)"
    }

    /// Whether the nodes of a temporary cluster may keep their files in memory.
    var allowsVolatile: Bool {
        (try? ClusterLayout.serveOptions(settings: options.settings))?
            .contains(ClusterLayout.volatileFolder) == true
    }

    private func request(for plan: DrillPlan) throws -> LocalCluster.Request {
        let isEncrypted = [DrillPlan.keyRotation, .everything].map(\.name).contains(drill)
        let masterKey = isEncrypted ? TrialMasterKey(in: temporary) : nil
        try masterKey?.add()
        let own: [String] = masterKey.map { [$0.setting] } ?? []
        var request = LocalCluster.Request(
            nodes: nodes ?? plan.nodes, basePort: nil,
            tablets: tablets ?? plan.tablets ?? (scenarios.contains(.clearing) ? 3 : nil),
            serveOptions: try ClusterLayout.serveOptions(
                settings: [plan.settings, options.settings, own].flatMap { $0 })
                + (plan.needsOrders || options.enableFaultInjection
                    ? [ClusterLayout.faultInjection] : []),
            topology: plan.topology)
        request.program = previous.map(LocalFile.absolute)
        if negativeControl, let program = request.program {
            request.program = try NegativeControl.sparing(program, in: temporary)
        }
        return request
    }

    /// After an unexpected failure, the data and logs of the nodes stay, as after an error.
    private func removeTemporary(after verdict: DrillVerdict) {
        if verdict != .failed || negativeControl {
            try? LocalFile.remove(temporary)
        } else {
            Console.note("the data and logs of the nodes are in \(temporary)")
        }
    }

    private func run(_ plan: DrillPlan, on cluster: LocalCluster, after earlier: DrillReport?)
        async throws -> DrillReport
    {
        var run = ScenarioRun(plan, rounds: planned(plan))
        run.workloads = scenarios
        run.application = application.value
        run.earlier = earlier
        if let seed { run.seed = seed }
        run.historyPath = history
        run.cleansUp = usesRunningCluster
        run.isNegativeControl = negativeControl
        if !json { run.progress = { Console.note($0) } }
        run.warn = { Console.note($0) }
        return try await run.report(on: cluster)
    }

    /// Writes and removes a file beside the report. A drill can run for hours, so a wrong path must
    /// be an error before the drill starts.
    func checkReportPath() throws(ClusterError) {
        guard let report else { return }
        guard !URL(filePath: report, directoryHint: .checkFileSystem).hasDirectoryPath else {
            throw .badSetting("--report \(report) is a folder: name a file")
        }
        let trial = "\(report).\(ProcessInfo.processInfo.processIdentifier)"
        try LocalFile.write("", to: trial)
        try LocalFile.remove(trial)
    }

    /// Prints the result, and then files the report. So an error cannot hide the result.
    private func present(_ result: DrillReport, of plan: DrillPlan, since start: Date) async throws
    {
        var summary = result.summary(of: plan)
        summary.startedAt = start
        let filing = try DrillFiling(result, summary)
        print(json ? filing.line : result.table)
        guard usesRunningCluster, !negativeControl else {
            return try await filing.file(at: report, recordingWith: nil, note: Console.note)
        }
        do {
            // The drill may have replaced nodes and certificates.
            try await LocalCluster.open(directory: directory).withClient {
                try await filing.file(at: report, recordingWith: $0, note: Console.note)
            }
        } catch let error as TenonError {
            Console.note("note: the cluster has not recorded the result: \(error)")
        }
    }
}
