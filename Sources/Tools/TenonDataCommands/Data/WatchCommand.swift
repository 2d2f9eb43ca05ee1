import ArgumentParser
import TenonClient
import TenonCore
import TenonRequests
import TenonTerminal
import TenonText
import TenonTransfer

struct WatchCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "watch",
        abstract: "Print the changes of keys as they happen.",
        discussion: """
            Each line has a version, the operation, the key and the value. The command prints \
            every change once, also through failovers and splits. With --json, each line has all \
            changes of a transaction, and a position for --after. To continue after the version of \
            a line instead, use --in-order in both runs.

            EXAMPLES
              tenon watch --prefix order/
              tenon watch --key alice --limit 1
              tenon watch --in-order --json --after "$position"
            """)

    @OptionGroup var options: KeyspaceOptions
    @OptionGroup var form: ByteForm
    @Option(help: "Watch only keys with this prefix.")
    var prefix: String?
    @Option(help: "Watch only this key.")
    var key: String?
    @Option(
        help: ArgumentHelp(
            "Continue after a version, or after the `position` of a line of JSON.",
            valueName: "position"))
    var after: String?
    @Flag(
        help: "Print the changes of all tablets in the order of versions, not only of each tablet.")
    var inOrder = false
    @Option(help: ArgumentHelp("End after this number of versions.", valueName: "n"))
    var limit: Int?
    @OptionGroup var output: Output

    func validate() throws {
        try require(prefix == nil || key == nil, "Use either --prefix or --key.")
        try require(limit ?? 1 > 0, "--limit must be at least 1.")
    }

    func run() async throws {
        let single = try key.map { try form.key($0, "key") }
        let range =
            try single.map { ScanRange(from: $0, to: $0.successor) }
            ?? prefix.map { try form.prefix($0).prefixRange } ?? ScanRange()
        try await options.withKeyspace { keyspace in
            let watch = try await keyspace.watch(range, after: try position(), inOrder: inOrder)
            Console.note("watching")
            let stream = OutputStream()
            do {
                for try await event in watch.prefix(limit ?? .max) {
                    try await stream.write(try lines(of: event))
                }
            } catch {
                try await stream.flush()
                throw error
            }
            try await stream.flush()
        }
    }

    private func position() throws -> WatchPosition? {
        try after.map(WatchPosition.init(versionOrBase64:))
    }

    private func lines(of event: WatchEvent) throws -> [UInt8] {
        if output.isJSON { return AnswerJSON.event(event).bytes + "\n".utf8 }
        var lines: [UInt8] = []
        for change in event.changes {
            let (name, second): (String, Bytes?) =
                switch change {
                case .put(_, let value): ("put", value)
                case .delete: ("delete", nil)
                case .deleteRange(_, let to): ("deleteRange", to)
                }
            lines += Array("\(event.version)\t\(name)\t".utf8)
            TabSeparated.write(
                key: Bytes(try form.text(of: change.key, "key \(change.key)")),
                value: Bytes(try form.text(of: second ?? "", "value of \(change.key)")), to: &lines)
        }
        return lines
    }
}

struct HistoryCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "history",
        abstract: "Print the earlier values of a key.",
        discussion: """
            The oldest value comes first. The history reaches back as far as the --retention of \
            the keyspace. The exit code is 1 if the key has no history.
            """,
        example: "tenon history alice")

    @OptionGroup var options: KeyspaceOptions
    @OptionGroup var form: ByteForm
    @Option(help: "Print only this number of the newest values.")
    var limit: Int?
    @OptionGroup var output: Output
    @Argument(help: "The key.")
    var key: String

    func validate() throws {
        try require(limit ?? 1 > 0, "--limit must be at least 1.")
    }

    func run() async throws {
        let key = try form.key(key, "key")
        try await options.withKeyspace { keyspace in
            let values = try await output.showingError {
                try await keyspace.history(of: key, limit: limit ?? .max)
            }
            try output.show(
                json: AnswerJSON.history(values),
                text: values.isEmpty ? nil : values.map(line).joined(separator: "\n"))
            guard values.isEmpty else { return }
            output.note("the key has no history")
            throw Exit.negative
        }
    }

    private func line(_ past: PastValue) throws -> String {
        let value = try past.bytes.map { "put\t" + (try form.field(of: $0, "value")) }
        return "\(past.version)\t\(past.version.wallTime.text)\t\(value ?? "delete")"
    }
}
