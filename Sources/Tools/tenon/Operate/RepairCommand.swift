import ArgumentParser
import TenonClient
import TenonCore
import TenonOperations
import TenonTerminal
import TenonText
import TenonWire

/// `tenon repair`: shows and sets how the cluster replaces lost copies.
struct RepairCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "repair",
        abstract: "Show, set or pause the replacement of copies on dead or full nodes.",
        discussion: """
            After five minutes of silence, other nodes get a node's copies, within each policy. \
            Drained nodes, and the nodes of a silent city, keep their copies.

            EXAMPLES
              tenon repair status
              tenon repair on --after 15m
              tenon repair pause --for 4h  # before maintenance
            """,
        subcommands: [Show.self, On.self, Off.self, Pause.self, Resume.self])

    /// The options and the work of the subcommands that change the settings.
    struct Options: ParsableArguments {
        @OptionGroup var connection: ConnectionOptions
        @OptionGroup var change: ChangeOptions

        /// Sends the order for the present settings, and prints the settings afterwards.
        func run(to effect: String, _ makeOrder: (RepairRecord) -> RepairOrder) async throws {
            try await connection.withClient { client in
                var directory = try await client.describeAtLeader()
                let order = DirectoryOrder.repair(makeOrder(directory.repair))
                let version = try await change.commit(order, client, to: effect)
                try await WaitOptions.short.wait("the change is not visible", client) { _ in
                    directory = try await client.describeAtLeader()
                    return directory.version >= version ? nil : "the leader still reads it"
                }
                let report = RepairReport(directory)
                change.output.show(json: report.json, text: report.settings)
            }
        }
    }

    struct Show: ClientCommand {
        static let configuration = CommandConfiguration(
            commandName: "status", abstract: "Show the settings, and the progress for each node.",
            example: "tenon repair status --json")

        @OptionGroup var connection: ConnectionOptions
        @OptionGroup var output: Output

        func run(with client: TenonClient) async throws {
            let report = RepairReport(try await client.describe())
            // This fails without a duty. Such a client would see only the defaults.
            _ = try await StatusReport(asking: client)
            let lines = [report.settings] + report.progress
            output.show(json: report.json, text: lines.joined(separator: "\n"))
        }
    }

    struct On: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "on",
            abstract: "Turn repair on, and set its delay.",
            example: "tenon repair on --after 15m")

        @OptionGroup var options: Options
        @Option(
            help: .time(
                "The silence after which a node counts as dead (default: the present time, or 5m).")
        )
        var after: TimeOption?

        func validate() throws {
            guard let after else { return }
            try require(
                RepairRecord.delays.contains(after.span), "--after: give a time from 1s to 30d.")
        }

        func run() async throws {
            try await options.run(to: "turn repair on") {
                .delay(after?.span ?? ($0.delay > .zero ? $0.delay : RepairRecord().delay))
            }
        }
    }

    struct Off: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "off",
            abstract: "Begin no repair until `tenon repair on`.",
            example: "tenon repair off")

        @OptionGroup var options: Options

        func run() async throws {
            try await options.run(to: "turn repair off") { _ in .delay(.zero) }
        }
    }

    struct Pause: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "pause",
            abstract: "Announce maintenance: begin no repair for some time.",
            discussion: "Running copies continue. Restarts in this time do not count as crashes.",
            example: "tenon repair pause --for 4h")

        @OptionGroup var options: Options
        @Option(name: .customLong("for"), help: .time("The length of the pause, at most 7d."))
        var length: TimeOption

        func validate() throws {
            try require(length.span > .zero, "--for: give a time above 0.")
        }

        func run() async throws {
            try await options.run(to: "pause repair for \(length.span.text)") { _ in
                .pause(length.span)
            }
        }
    }

    struct Resume: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "resume",
            abstract: "End a pause early.", example: "tenon repair resume")

        @OptionGroup var options: Options

        func run() async throws {
            try await options.run(to: "end the pause of repair") { _ in .pause(.zero) }
        }
    }
}
