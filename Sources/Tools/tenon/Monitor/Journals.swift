import ArgumentParser
import TenonClient
import TenonCore
import TenonOperations
import TenonTerminal
import TenonText
import TenonWire

/// The options of the commands that list the recent past of all nodes.
struct JournalOptions: ParsableArguments {
    @OptionGroup var connection: ConnectionOptions
    @Option(help: "The number of lines, counted from the newest.") var last = 50
    @OptionGroup var output: Output

    func validate() throws {
        try require(last > 0, "--last must be at least 1.")
    }

    /// Asks all nodes for their records. Returns the newest, oldest first.
    func newest<Record: Sendable>(
        of client: TenonClient, by time: (Record) -> WallTime,
        _ ask: @escaping @Sendable (Directory.Node) async throws(TenonError) -> [Record]
    ) async throws -> [(node: String, record: Record)] {
        let nodes = try await client.describe().nodes
        let answers = await client.askEach(nodes, ask)
        try answers.requireAnyRight()
        var all: [(node: String, record: Record)] = []
        for (node, answer) in zip(nodes, answers) {
            switch answer {
            case .success(let records): all += records.map { (node.name, $0) }
            case .failure(let error):
                Console.note("note: \(node.name) is missing: \(error.message)")
            }
        }
        return all.sorted { time($0.record) < time($1.record) }.suffix(last)
    }
}

/// `tenon events`: notices, commands and changes of the mode.
struct Events: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "events",
        abstract: "List the last events of all nodes.",
        discussion: "Each node remembers 1,024 events since its start.",
        example: "tenon events --problems --last 20")

    @OptionGroup var options: JournalOptions
    @Flag(help: "List only warnings and errors.") var problems = false

    func run() async throws {
        try await options.connection.withClient { [problems] client in
            let events = try await options.newest(of: client, by: \NodeEvent.time) {
                node throws(TenonError) in
                try await client.events(of: node.id).filter {
                    !problems || $0.notice.level != .info
                }
            }
            for (node, event) in events {
                let more = event.repeats > 0 ? " (and \(event.repeats) similar events)" : ""
                let line =
                    "\(event.time.text)  \(node)  \(event.notice.level)  \(event.notice.text)"
                options.output.show(
                    json: event.json(on: node), text: TerminalText.field(line + more))
            }
        }
    }
}

/// `tenon slow`: the requests that took longer than `tenon serve --slow`.
struct Slow: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "slow",
        abstract: "List the last slow operations of all nodes, with the time of each phase.",
        discussion: """
            All times are in milliseconds. The column `key` is a salted digest: equal keys have \
            equal digests.

              waiting      for the store, for a new leader, or for the client to read answers
              fetching     blocks from the disk
              replicating  until a majority had a write, or had confirmed a read
              syncing      the part of replicating until the leader's own disk had the write
              applying     the wait for earlier entries
            """,
        example: "tenon slow --last 10")

    @OptionGroup var options: JournalOptions

    func run() async throws {
        try await options.connection.withClient { client in
            let directory = try await client.describe()
            let operations = try await options.newest(of: client, by: \SlowOperation.time) {
                node throws(TenonError) in
                try await client.slowOperations(of: node.id, in: directory)
            }
            for (node, operation) in operations {
                options.output.show(json: operation.json(on: node), text: nil)
            }
            let header =
                ["time", "node", "op", "keyspace", "tablet", "key", "total"]
                + SlowOperation.Phases.all.map(\.name) + ["result", "principal", "from"]
            let table = TextTable(header: header, rows: operations.map(Slow.row))
            options.output.say(operations.isEmpty ? "no operation was slow" : table.description)
        }
    }

    private static func row(node: String, _ operation: SlowOperation) -> [String] {
        let spans =
            [operation.duration]
            + SlowOperation.Phases.all.map { operation.phases[keyPath: $0.span] }
        let start = [
            operation.time.text, node, "\(operation.kind)", operation.keyspace,
            "\(operation.tablet)", operation.keyText ?? "-",
        ]
        return start + spans.map { "\($0.wholeMilliseconds)" }
            + [operation.refusal.map { "\($0)" } ?? "served"]
            + [operation.client.principal, operation.client.address].map { $0.isEmpty ? "-" : $0 }
    }
}
