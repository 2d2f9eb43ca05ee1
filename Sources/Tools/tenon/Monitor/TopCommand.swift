import ArgumentParser
import TenonClient
import TenonOperations
import TenonTerminal
import TenonText
import TenonWire

/// `tenon top`: the causes of the load.
struct TopCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "top",
        abstract: "Show the busiest principals, keyspaces, ranges and keys, and the conflicts.",
        discussion: """
            Each node samples about 50 requests a second. The figures are estimates for the last \
            30 s, and include refused requests. A conflict is a failed condition, or a wait for a lock.

            You see a key only if you may read and scan it, and at most its first 96 bytes. \
            Otherwise, the key appears as # and the digest that `tenon slow` shows too.

            EXAMPLES
              tenon top
              tenon top --rows 3 --json
            """)

    @OptionGroup var connection: ConnectionOptions
    @Option(help: "The number of rows in each table, at most 32.")
    var rows: Int = LoadOverview.rowsDefault
    @OptionGroup var output: Output

    func validate() throws {
        try require((1...32).contains(rows), "--rows must be from 1 to 32.")
    }

    func run() async throws {
        try await connection.withClient(defaultTimeout: .seconds(3)) { client in
            let survey = try await ClusterSurveyor(client, from: .client(preferring: nil)).survey()
            let overview = try await LoadOverview(asking: client, after: survey, rows: rows)
            output.show(json: overview.json, text: overview.text)
            guard !overview.missing.isEmpty else { return }
            output.note("note: the load of \(overview.missing.joined(separator: ", ")) is missing")
        }
    }
}
