import ArgumentParser
import TenonClient
import TenonDrillSuite
import TenonLocalCluster
import TenonOperations
import TenonSecurity
import TenonTerminal
import TenonText

/// The user's own programs, for all drills.
struct ApplicationOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp("Run this load until the drill sends SIGTERM.", valueName: "command"))
    var load: String?

    @Option(
        help: ArgumentHelp("Run this check at the end. It must exit with 0.", valueName: "command"))
    var check: String?

    @Option(help: .time("The longest time for a command (default: 5m)."))
    var commandTimeout: TimeOption?

    func validate() throws { try requireText(["--load": load, "--check": check]) }

    var isGiven: Bool { (load ?? check) != nil }

    var value: UserApplication {
        var application = UserApplication()
        (application.load, application.check) = (load, check)
        application.timeout = commandTimeout?.duration ?? application.timeout
        application.say = { Console.note($0) }
        return application
    }
}

/// Refuses an empty command, which comes from an unset variable of a script and would succeed.
private func requireText(_ commands: KeyValuePairs<String, String?>) throws {
    for (option, command) in commands where command?.allSatisfy(\.isWhitespace) == true {
        throw ValidationError("\(option) is empty: give a command.")
    }
}

/// The options of `tenon drill run custom`. Drills with `--deployed` share some of them.
struct CustomDrillOptions: ParsableArguments {
    /// The largest rate, and the largest number of operations. The drill keeps each operation.
    private static let (rateMax, operationsMax) = (5_000, 2_000_000)

    @Option(
        parsing: .singleValue,
        help: ArgumentHelp(
            "The place to lose: node=n1, host=h7, dc=sh1 or city=shanghai. The option may be "
                + "repeated.",
            valueName: "level=name"))
    var lose: [String] = []

    @Option(help: ArgumentHelp("Cause the loss (default: ask a person).", valueName: "command"))
    var fault: String?

    @Option(help: ArgumentHelp("Undo --fault, also after an error.", valueName: "command"))
    var heal: String?

    @Flag(help: "Drain the site with its voters before --fault, and undrain it after --heal.")
    var switchOver = false

    @Option(
        parsing: .singleValue,
        help: ArgumentHelp(
            "Lift --ack of this keyspace during the loss. The option may be repeated.",
            valueName: "keyspace"))
    var lift: [String] = []

    @Option(
        help: ArgumentHelp(
            "Copy the policy of this keyspace (default: default).", valueName: "keyspace"))
    var like: String?

    @Option(help: "Operations per second (default: 200).")
    var rate: Int?

    @Option(
        name: .customLong("scenario"), parsing: .singleValue,
        help: ArgumentHelp("Also run this workload of a bank, or all.", valueName: "name"))
    var workloads: [String] = []

    @Option(help: .time("The longest wait for the loss (default: 60s; for a person, 10m)."))
    var detectTimeout: TimeOption?

    @Option(
        help: .time(
            "The longest wait for a switch-over, and for a healthy cluster after the repair "
                + "(default: 5m)."))
    var recoveryTimeout: TimeOption?

    @Flag(help: "Check the cluster and print the plan, but change nothing.")
    var dryRun = false

    @OptionGroup var connection: ConnectionOptions

    /// The first of these options on the command line; nil if there is none.
    var firstGiven: String? {
        let given: KeyValuePairs<String, Any?> = [
            "--endpoints": connection.endpoints, "--certs": connection.certs,
            "--timeout": connection.timeout, "--insecure": connection.insecure ? true : nil,
            "--like": like, "--rate": rate, "--recovery-timeout": recoveryTimeout,
            "--dry-run": dryRun ? true : nil,
        ]
        return given.first { $0.value != nil }?.key ?? firstOfLoss
    }

    /// The first option on the command line that only `custom` takes; nil if there is none.
    var firstOfLoss: String? {
        let given: KeyValuePairs<String, Any?> = [
            "--lose": lose.first, "--fault": fault, "--heal": heal, "--scenario": workloads.first,
            "--detect-timeout": detectTimeout, "--switch-over": switchOver ? true : nil,
            "--lift": lift.first,
        ]
        return given.first { $0.value != nil }?.key
    }

    /// Checks the options of `run`, and returns their drill.
    func drill(of run: DrillRun) throws -> DeployedDrill {
        var drill = try settings(of: run)
        guard !lose.isEmpty else {
            throw ValidationError(
                "Name the loss: --lose node=NAME, host=NAME, dc=NAME or city=NAME.")
        }
        guard (fault == nil) == (heal == nil) else {
            throw ValidationError("Give both --fault and --heal, or neither to pull a cable.")
        }
        try requireText(["--fault": fault, "--heal": heal])
        (drill.lose, drill.fault, drill.heal) = (lose, fault, heal)
        (drill.switchesOver, drill.lift) = (switchOver, lift)
        drill.scenarios = try scenarios(workloads + run.scenarios.map(\.rawValue))
        drill.detectTimeout =
            detectTimeout?.duration ?? (fault == nil ? .seconds(600) : drill.detectTimeout)
        return drill
    }

    /// Checks the options that all drills of a deployed cluster take, and returns their values.
    func settings(of run: DrillRun) throws -> DeployedDrill {
        try refuseLocalOptions(of: run)
        var drill = DeployedDrill()
        (drill.like, drill.rate) = (like ?? drill.like, rate ?? drill.rate)
        drill.seconds = run.minutes.map { $0 * 60 } ?? run.seconds ?? drill.seconds
        guard (1...Self.rateMax).contains(drill.rate),
            drill.seconds <= Self.operationsMax / drill.rate
        else {
            throw ValidationError(
                "Give a --rate from 1 to \(Self.rateMax), and at most \(Self.operationsMax) "
                    + "operations in --seconds.")
        }
        drill.recoveryTimeout = recoveryTimeout?.duration ?? drill.recoveryTimeout
        (drill.seed, drill.historyPath) = (run.seed ?? drill.seed, run.history)
        drill.application = run.application.value
        drill.progress = { [output = run.output] in output.note($0) }
        return drill
    }

    private func scenarios(_ names: [String]) throws -> [BusinessScenario] {
        let known = BusinessScenario.allCases.map(\.rawValue) + ["all"]
        if let wrong = names.first(where: { !known.contains($0) }) {
            throw ValidationError("--scenario \(wrong): give \(known.joined(separator: ", ")).")
        }
        return BusinessScenario.allCases.filter {
            names.contains($0.rawValue) || names.contains("all")
        }
    }

    private func refuseLocalOptions(of run: DrillRun) throws {
        let given: KeyValuePairs<String, Any?> = [
            "--dir": run.dir, "--rounds": run.givenRounds == 1 ? nil : run.givenRounds,
            "--injection": run.injection, "--target": run.target, "--nodes": run.nodes,
            "--tablets": run.tablets, "--previous": run.previous, "--size": run.size,
            "--serve-option": run.options.settings.first,
            "--enable-fault-injection": run.options.enableFaultInjection ? true : nil,
            "--negative-control": run.negativeControl ? true : nil,
        ]
        guard let option = given.first(where: { $0.value != nil })?.key else { return }
        throw ValidationError(
            "\(run.name) takes no \(option): it strikes the cluster of --endpoints once.")
    }
}

extension ConnectionOptions {
    /// The settings of a drill's clients.
    var drillConfiguration: TenonClient.Configuration {
        var configuration = identity
        configuration.timeout = timeout?.duration ?? .seconds(15)
        return configuration
    }

    /// Runs `body` with a client, and with `drill` after adding the variables of this connection.
    func connecting<Result>(
        _ drill: DeployedDrill, _ body: (DeployedDrill, TenonClient) async throws -> Result
    ) async throws -> Result {
        var drill = drill
        let endpoints = try parsedEndpoints().map(\.description)
        let certificates = foundCertificates.map { LocalFile.absolute($0.path) }
        // The certificates of a local cluster are in its folder.
        if let certificates { try LocalDrillLock.take(in: certificates + "/../..", isShared: true) }
        drill.variables = UserApplication.variables(
            endpoints: endpoints, certificates: certificates, keyspace: DeployedDrill.keyspace)
        return try await withTenonClient(endpoints: endpoints, configuration: drillConfiguration) {
            try await body(drill, $0)
        }
    }
}

extension DrillRun {
    /// Prints the plan of the drill `custom`.
    func planCustom() async throws {
        try checkReportPath()
        let plan = try await custom.connection.connecting(custom.drill(of: self)) {
            try await $0.plan(on: $1)
        }
        try output.show(plan, text: plan.text)
    }

    /// Runs the drill `custom`, and files its report.
    func runCustom() async throws -> Outcome {
        try await custom.connection.connecting(custom.drill(of: self)) { drill, client in
            let result = try await withCancellationBySignal(say: drill.application.say) {
                try await drill.run(on: client) {
                    try await TabletVerification.attempt(
                        $0, in: $1, client, VerificationPace(asking: client),
                        patience: .seconds(60))?.holds == true
                }
            }
            return try await file(result, in: [client])
        }
    }

    /// Prints the result of a deployed drill, writes its files, and records it in each cluster.
    func file(_ result: DrillReport, in clusters: [TenonClient]) async throws -> Outcome {
        let filing = try DrillFiling(result)
        try output.show(filing.report, text: result.text)
        for (place, client) in clusters.enumerated() {
            do {
                try await filing.file(at: report, recordingWith: client) {
                    if place == 0 { Console.note($0) }
                }
            } catch  where result.verdict == .failed {
                // A damaged cluster records nothing, and must not hide the verdict.
                Console.error("\(error)")
            }
        }
        return (result.verdict, result.reason, result.text)
    }
}

/// `tenon drill finish`: cleans up after a drill that could not do so.
struct DrillFinish: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "finish",
        abstract: "Clean up after an unfinished drill of a deployed cluster.",
        discussion: """
            The command makes sure that the drill has ended, reverses its switch-over and its \
            lifts, waits for a healthy cluster, and drops the temporary keyspace. It works from \
            any machine. If nodes are still lost, it shows the drill's repair, but runs only the \
            command that you give.
            """,
        example: "tenon drill finish --heal ./mend.sh")

    @OptionGroup var connection: ConnectionOptions

    @Option(
        help: ArgumentHelp("Run this repair, with the drill's variables.", valueName: "command"))
    var heal: String?

    @Option(help: .time("The longest wait for a healthy cluster (default: 10s; after --heal, 5m)."))
    var recoveryTimeout: TimeOption?

    @OptionGroup var output: Output

    func validate() throws { try requireText(["--heal": heal]) }

    func run() async throws {
        var drill = DeployedDrill()
        drill.heal = heal
        drill.recoveryTimeout =
            recoveryTimeout?.duration ?? (heal == nil ? .seconds(10) : drill.recoveryTimeout)
        drill.application.say = { Console.note($0) }
        drill.progress = { [output] in output.note($0) }
        try await reportingClusterErrors {
            let isFound = try await connection.connecting(drill) { try await $0.finish(on: $1) }
            let text = isFound ? "the drill is finished" : "no drill is unfinished"
            try output.show(["found": isFound], text: text)
        }
    }
}
