import ArgumentParser
import Glibc
import TenonText

/// The program `tenon-gateway`.
@main
struct GatewayCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "tenon-gateway",
        abstract: "Serve the protocol of etcd from a keyspace of Tenon.",
        discussion: "Docs/Guides/Etcd.md lists the calls, and the differences from etcd.",
        version: Optimisation.versionText, subcommands: [Serve.self, Migrate.self, Snapshot.self])

    /// Runs the command. ArgumentParser would print errors without escapes.
    static func main() async {
        do {
            var command = try await parsedCommand()
            guard var waiting = command as? any AsyncParsableCommand else {
                return try command.run()
            }
            try await waiting.run()
        } catch {
            let (code, text) = (exitCode(for: error), fullMessage(for: error))
            if code.isSuccess || text.isEmpty { exit(withError: error) }
            let lines = TerminalText.message(text, isOnTerminal: isatty(STDERR_FILENO) == 1) + "\n"
            _ = unsafe write(STDERR_FILENO, lines, lines.utf8.count)
            Glibc.exit(code.rawValue)
        }
    }

    /// Parses the command line, and refuses it if the command would drop a value.
    private static func parsedCommand() async throws -> any ParsableCommand {
        let arguments = Array(CommandLine.arguments.dropFirst())
        let command = try await asyncParseAsRoot(arguments)
        do {
            try RepeatedOption.refuse(in: arguments, help: type(of: command)._dumpHelp())
        } catch {
            throw ValidationError("\(error).")
        }
        return command
    }
}
