import ArgumentParser
import TenonClient
import TenonPlacement
import TenonTerminal
import TenonText
import TenonWire
import TenonOperations

/// `tenon topology`: the losses that the keyspaces of a cluster survive.
struct TopologyCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "topology",
        abstract: "Show which losses each keyspace survives.",
        example: "tenon topology check",
        subcommands: [Check.self])
}

extension TopologyCommand {
    struct Check: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "check",
            abstract:
                "Show for each keyspace whether it survives the loss of a node, datacenter or city.",
            discussion: """
                The result follows from the current places of the voters (`serve --locality`). \
                Silent nodes, and full or lagging copies, count as lost. \
                Each cell shows the worst tablet and the \
                worst loss of that kind.

                  by itself            a majority is left: the keyspace keeps serving
                  by operator command  copies are left, but no majority: writes may be lost
                  not                  no copy is left
                  ?                    a node does not name its datacenter or city

                The exit code is 1 if a keyspace is AT RISK: a tablet has too few voters, or would \
                not survive a loss that its policy names.
                """,
            example: "tenon topology check --json")

        @OptionGroup var connection: ConnectionOptions
        @OptionGroup var output: Output

        func run() async throws {
            try await connection.withClient(defaultTimeout: .seconds(3)) { client in
                let directory = try await client.describe()
                let check = TopologyCheck(directory, as: try await StatusReport(asking: client))
                try output.show(check, text: check.text)
                if !check.risks.isEmpty { throw Exit.negative }
            }
        }
    }
}
