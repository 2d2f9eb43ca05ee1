import ArgumentParser
import FoundationEssentials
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

            With --deployed, `switch-over`, `promotion` and `undo` also use the cluster of \
            --endpoints and a temporary keyspace. The first two pause all writes twice, lose none, \
            and end in the first roles. --seconds is the standby's time as the primary.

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
              tenon drill run promotion --deployed --from s3://bank/b --dry-run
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

    @Option(help: "Run only the rounds against this target: leader, follower, all, host, dc, city.")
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
    @OptionGroup(title: "A deployed cluster") var custom: CustomDrillOptions
    @OptionGroup(title: "Its switch-over, promotion and undo") var recovery: RecoveryDrillOptions

    @OptionGroup var output: Output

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
            guard !custom.dryRun else {
                return recovery.deployed ? try await planRecovery() : try await planCustom()
            }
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
        if recovery.deployed { return try await runRecovery() }
        guard let plan = DrillPlan.named(drill) else { return try await runCustom() }
        if negativeControl { NegativeControl.plant(plan.control) }
        try await claimCluster()
        return try await outcome(of: plan)
    }

    /// Runs the drill. A negative control passes if its drill fails.
    private func outcome(of plan: DrillPlan, attempt: Int = 1) async throws -> Outcome {
        let runner = runner(of: plan)
        let outcome: Outcome
        do {
            // The planted fault of `everything` is in the client library, which runs in this process.
            if plan.name == DrillPlan.everything.name { try Serve.plantRequestedFault() }
            let result = try await runner.run()
            try await present(result)
            outcome = (result.verdict, result.reason, result.text)
        } catch let error as BrokenRound where negativeControl {
            let text = "round \(error.round) did not come to an end: \(error.cause)"
            Console.note(text)
            if error.isSpoiled, attempt < DrillVerdict.attemptsMax {
                Console.note("the machine paused, so the control is repeated")
                runner.removeFolder(after: .inconclusive)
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

    private func runner(of plan: DrillPlan) -> DrillRunner {
        var runner = DrillRunner(plan, rounds: planned(plan), in: temporary)
        runner.plan.nodes = nodes ?? plan.nodes
        runner.plan.tablets = tablets ?? plan.tablets ?? (scenarios.contains(.clearing) ? 3 : nil)
        runner.plan.settings += options.settings
        runner.runningCluster = usesRunningCluster ? directory : nil
        runner.previousProgram = previous
        runner.takesFaults = options.enableFaultInjection
        if let size { runner.bytes = Int(clamping: size.bytes) }
        runner.workloads = scenarios
        runner.application = application.value
        if let seed { runner.seed = seed }
        runner.historyPath = history
        runner.isNegativeControl = negativeControl
        runner.progress = { [output] in output.note($0) }
        runner.warn = { Console.note($0) }
        return runner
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
    private func present(_ result: DrillReport) async throws {
        let filing = try DrillFiling(result)
        try output.show(filing.report, text: result.text)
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
