import ArgumentParser
import TenonClient
import TenonCore
import TenonRequests
import TenonTerminal

struct Add: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "add",
        abstract: "Add to the number of a key, and print the sum.",
        discussion: """
            The addition is atomic, and a key without a value counts as 0. The exit code is 1 if \
            the value is no whole number, or if the sum would leave its bounds. The sum keeps the \
            TTL of the value. Without --keep-ttl, a default TTL of the keyspace begins again.

            EXAMPLES
              tenon add visits 1
              tenon add alice -30 --min 0
              tenon add logins/alice 1 --ttl 1m
            """)

    @OptionGroup var options: KeyspaceOptions
    @OptionGroup var form: ByteForm
    @Option(parsing: .unconditional, help: ArgumentHelp("The lowest sum.", valueName: "n"))
    var min: Int64?
    @Option(parsing: .unconditional, help: ArgumentHelp("The highest sum.", valueName: "n"))
    var max: Int64?
    @Option(
        name: [.customLong("ttl"), .long],
        help: .time("The TTL of the sum, if the value has none: 500ms, 30s, 2h."),
        transform: TimeOption.lifetime)
    var expiresIn: TimeSpan?
    @Flag(
        name: [.customLong("keep-ttl"), .long],
        help: "Keep the TTL of the value, also instead of a default TTL.")
    var keepLifetime = false
    @Flag(name: .customLong("restart-ttl"), help: "Replace the TTL of the value by that of --ttl.")
    var restartLifetime = false
    @OptionGroup var output: Output
    @Argument(help: "The key.")
    var key: String
    /// A plain argument would take a negative number for an unknown option.
    @Argument(parsing: .allUnrecognized, help: "One whole number; a negative number subtracts.")
    var amount: [String] = []

    func addition() throws -> Addition {
        let words = amount.filter { $0 != "--" }
        guard !words.contains("--help"), !words.contains("-h") else {
            throw CleanExit.helpRequest(self)
        }
        guard words.count == 1, let number = Int64(words[0]) else {
            throw ValidationError(
                "Give one whole number of 64 bits after the key, not '\(words.joined(separator: " "))'."
            )
        }
        var addition = Addition(
            key: try form.key(key, "key"), amount: number, lowest: min ?? .min,
            highest: max ?? .max)
        guard addition.lowest <= addition.highest else {
            throw ValidationError("--min must not exceed --max.")
        }
        guard !restartLifetime || expiresIn != nil && !keepLifetime else {
            throw ValidationError("--restart-ttl needs --ttl, and excludes --keep-ttl.")
        }
        addition.lifetime = expiresIn
        addition.keepsLifetime = keepLifetime || expiresIn != nil && !restartLifetime
        return addition
    }

    func run() async throws {
        let addition = try addition()
        try await options.withKeyspace { keyspace in
            let sum = try await output.showingError { try await keyspace.add(addition) }
            output.show(json: AnswerJSON.added(sum), text: sum.value.text)
        }
    }
}
