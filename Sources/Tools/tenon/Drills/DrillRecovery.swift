import ArgumentParser
import TenonBackup
import TenonClient
import TenonDrillSuite
import TenonKeys
import TenonTerminal
import TenonText

/// The options of `tenon drill run switch-over`, `promotion` and `undo` for a deployed cluster.
struct RecoveryDrillOptions: ParsableArguments {
    @Flag(help: "Run switch-over, promotion or undo on the cluster of --endpoints.")
    var deployed = false

    @Option(
        help: ArgumentHelp(
            "For promotion, the standby's backup. For undo, the cluster's backup (default: the "
                + "history in the cluster).",
            valueName: "location"))
    var from: String?

    @Option(help: .file("The key that opens --from, if the backup is encrypted."))
    var keys: String?

    @Flag(help: "Confirm that the writes of all programs pause twice.") var yes = false

    /// The first of these options on the command line; nil if there is none.
    var firstGiven: String? {
        let given: KeyValuePairs<String, Bool> = [
            "--deployed": deployed, "--from": from != nil, "--keys": keys != nil, "--yes": yes,
        ]
        return given.first(where: \.value)?.key
    }

    /// Checks the options of `run`, and returns their drill without its backup.
    func drill(of run: DrillRun) throws -> RecoveryDrill {
        guard let kind = RecoveryDrill.Kind(rawValue: run.name) else {
            throw ValidationError(
                "--deployed runs only switch-over, promotion and undo. For a fault, see custom.")
        }
        let foreign: KeyValuePairs<String, Any?> = [
            "--load": run.application.load, "--check": run.application.check,
            "--command-timeout": run.application.commandTimeout, "--history": run.history,
            "--from": kind == .switchOver ? from : nil,
            "--seconds": kind == .undo ? run.seconds ?? run.minutes : nil,
        ]
        if let option = run.custom.firstOfLoss ?? foreign.first(where: { $0.value != nil })?.key {
            throw ValidationError("\(run.name) --deployed takes no \(option).")
        }
        try require(keys == nil || from != nil, "--keys needs --from.")
        try require(
            kind != .promotion || from != nil,
            "The fail-back reads the standby's backup: name it with --from.")
        try require(
            !kind.changesRoles || yes || run.custom.dryRun,
            "The writes of all programs pause twice, and those that know only one cluster stop "
                + "until the end. Look at it with --dry-run, or add --yes.")
        return RecoveryDrill(kind, settings: try run.custom.settings(of: run))
    }
}

extension DrillRun {
    /// Prints the plan of a drill with `--deployed`.
    func planRecovery() async throws {
        try checkReportPath()
        let plan = try await connectingRecovery { try await $0.plan(on: $1, $2) }
        try output.show(plan, text: plan.text)
    }

    /// Runs a drill with `--deployed`, and files its report in each cluster.
    func runRecovery() async throws -> Outcome {
        try await connectingRecovery { drill, client, pair in
            let result = try await withCancellationBySignal(say: { Console.note($0) }) {
                try await drill.run(on: client, pair)
            }
            return try await file(result, in: pair.map { [$0.primary, $0.standby] } ?? [client])
        }
    }

    /// Runs `body` with a client that follows the primary, and with the pair if the drill needs it.
    private func connectingRecovery<Result>(
        _ body: (RecoveryDrill, TenonClient, DrilledPair?) async throws -> Result
    ) async throws -> Result {
        var drill = try recovery.drill(of: self)
        if let from = recovery.from {
            let keys = try StoredKeys(paths: recovery.keys.map { [$0] } ?? [])
            drill.backup = (try BackupLocation.target(at: from), keys)
        }
        return try await custom.connection.connecting(drill.settings) { _, client in
            guard drill.kind.changesRoles else { return try await body(drill, client, nil) }
            return try await DrilledPair.with(client, custom.connection.drillConfiguration) {
                try await body(drill, $0.both, $0)
            }
        }
    }
}
