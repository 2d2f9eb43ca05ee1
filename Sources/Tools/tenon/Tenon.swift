// # tenon: the command line
//
// ## Purpose
//
// This module is the program `tenon`. Each command reads its arguments, calls a library of this
// package, and prints text or JSON.
//
//     arguments, ──▶ Tenon ──▶ command ──┬──▶ TenonClient ─────────▶ nodes of a cluster
//     standard input                     ├──▶ TenonServer            `serve`: a node
//                                        ├──▶ TenonRecovery ───────▶ data folders of stopped nodes
//                                        └──▶ TenonLocalCluster, ──▶ nodes on this machine
//                                             TenonDrills
//
// ## Inputs
//
// - Arguments, and environment variables such as `TENON_ENDPOINTS`.
// - Lines of a file or of standard input, for `import` and `pipe`.
// - Answers of the nodes: data, the directory, and the status of each node.
//
// ## Outputs
//
// - Results as text or JSON on standard output. Errors and progress go to standard error.
// - An exit code, which tells scripts whether a write was applied.
// - Orders to the directory, for example to drain a node or to create a keyspace.
//
// ## Invariants
//
// - An invalid option or setting is an error, and never becomes a default.
// - A time needs its unit, and no command drops the value of a repeated option.
// - `recover` applies a plan only after the operator has confirmed the plan. No process may answer
//   at the address of a lost node (Rule C10).
//
// ## Where to read first
//
// - `Tenon.swift` (this file): the list of all commands.
// - `Operate/NodeCommand.swift`: orders to the directory, and the wait for their results.
// - `Recover/RecoverCommand.swift`: the steps of a recovery after the loss of a majority.

import ArgumentParser
import Glibc
import TenonCore
import TenonDataCommands
import TenonSecurity
import TenonTerminal
import TenonText

@main
struct Tenon: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "tenon",
        abstract: "A distributed key-value store for data that must never be lost.",
        discussion: """
            EXAMPLE
              tenon cluster start
              tenon put alice 100 && tenon get alice

            Commands that talk to a cluster take its addresses from --endpoints, from \
            TENON_ENDPOINTS, or from ./.tenon. They take their certificates from --certs or from \
            TENON_CERTS. They find the certificates of your own local cluster by themselves.

            EXIT CODES
              0   success
              1   negative answer: the key is missing, or a condition does not hold
              2   not applied: the command changed nothing
              3   unknown: the command may have changed data
              4   inconclusive: pauses of the machine have disturbed a drill
              64  wrong usage
            """,
        version: "tenon \(Optimisation.versionText)",
        groupedSubcommands: [
            CommandGroup(
                name: "Data",
                subcommands: DataCommands.keys + [LockCommand.self] + DataCommands.streams),
            CommandGroup(
                name: "Cluster",
                subcommands: [
                    Serve.self, Status.self, NodeCommand.self, SiteCommand.self,
                    KeyspaceCommand.self,
                    TabletCommand.self, Explain.self, TopologyCommand.self, ClockCommand.self,
                    RepairCommand.self, Verify.self, ReportCommand.self, RecoverCommand.self,
                    UpgradeCommand.self, DeployCommand.self,
                ]),
            CommandGroup(
                name: "Backup",
                subcommands: [
                    BackupCommand.self, RestoreCommand.self, UndoCommand.self, StandbyCommand.self,
                ]),
            CommandGroup(
                name: "Monitoring",
                subcommands: [
                    ConsoleCommand.self, TopCommand.self, Events.self, Slow.self, DebugCommand.self,
                ]),
            CommandGroup(
                name: "Security",
                subcommands: [
                    CertCommand.self, AccessCommand.self, AuditCommand.self, ApprovalCommand.self,
                    ProofCommand.self, KeyCommand.self, PurgeCommand.self,
                ]),
            CommandGroup(
                name: "Trial and test",
                subcommands: [Cluster.self, DrillCommand.self, DataCommands.bench]),
        ])

    static func main() async {
        // Without this call, a closed output pipe would kill the process. Now the write fails with
        // EPIPE, and the command can clean up.
        signal(SIGPIPE, SIG_IGN)
        if var job = JobGuard(arguments: CommandLine.arguments) { Glibc.exit(job.run()) }
        TLSSession.keepLibraryUntilExit()
        if let place = firstArgumentThatIsNotText() {
            Console.error("argument \(place) is not UTF-8: encode it in base64 and use --base64")
            Glibc.exit(Exit.usage.rawValue)
        }
        await runCommand()
        if case .failed(let reason)? = PrintedText.flush() {
            Console.error("cannot write to standard output: \(reason); the output is incomplete")
            // Exit code 2 would mean that the command has changed nothing.
            Glibc.exit(Exit.unknown.rawValue)
        }
    }

    /// Returns only if the command succeeds. ArgumentParser would print errors without escapes.
    private static func runCommand() async {
        do {
            var command = try await command(for: Array(CommandLine.arguments.dropFirst()))
            guard var waiting = command as? any AsyncParsableCommand else {
                return try command.run()
            }
            try await waiting.run()
        } catch {
            let (code, text) = (exitCode(for: error), fullMessage(for: error))
            if code.isSuccess || text.isEmpty { exit(withError: error) }
            Console.note(text)
            Glibc.exit(code.rawValue)
        }
    }

    /// Parses a command line, and refuses it if the command would drop a value.
    static func command(for arguments: [String]) async throws -> any ParsableCommand {
        let command = try await asyncParseAsRoot(arguments)
        do {
            try RepeatedOption.refuse(in: arguments, help: type(of: command)._dumpHelp())
        } catch {
            throw Exit.usage.reporting("\(error)")
        }
        return command
    }

    /// Returns the index of the first argument that is not UTF-8. Swift silently replaces invalid
    /// UTF-8 in arguments, which would change keys.
    private static func firstArgumentThatIsNotText() -> Int? {
        for place in 0..<Int(CommandLine.argc) {
            guard let argument = unsafe CommandLine.unsafeArgv[place] else { continue }
            if unsafe String(validatingCString: argument) == nil { return place }
        }
        return nil
    }
}
