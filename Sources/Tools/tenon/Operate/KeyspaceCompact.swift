import ArgumentParser
import TenonClient
import TenonOperations
import TenonTerminal
import TenonText
import TenonWire

extension KeyspaceCommand {
    /// `tenon keyspace compact`: lets all replicas remove their garbage, and waits for them.
    struct Compact: ClientCommand {
        static let configuration = CommandConfiguration(
            commandName: "compact",
            abstract: "Remove the deleted, expired and overwritten data of a keyspace now.",
            discussion: """
                Nodes remove most garbage by themselves. This command reads all tables of the \
                keyspace, and removes even the smallest rest. The cluster keeps serving meanwhile. \
                Old versions stay while the retention, a scan, a backup or a legal hold needs them.

                The exit code is 1 if a node does not answer, a replica is damaged, or the wait \
                ends early. The other replicas continue.

                EXAMPLES
                  tenon keyspace compact accounts
                  tenon keyspace compact accounts --wait 8h --json
                """)

        /// The time between two requests for the status. Nodes do not announce their progress.
        private static let pace = Duration.milliseconds(500)

        @OptionGroup var connection: ConnectionOptions
        @Option(help: .time("How long to wait for the end (default: 1h)."))
        var wait: TimeOption?
        @OptionGroup var change: ChangeOptions
        @Argument(help: "The name of the keyspace.")
        var name: String

        func run(with client: TenonClient) async throws {
            let keyspace = try await client.describe().requireKeyspace(named: name)
            if change.dryRun {
                try await client.rehearse(request: .compact(keyspace.id))
                try change.stop(before: "read all tables of \(name), and remove their garbage")
            }
            let result = try await compact(keyspace, client)
            try change.output.show(result, text: result.text)
            if !result.isOver {
                Console.error("the wait is over, with \(result.progress). The nodes continue.")
            }
            guard result.isComplete else { throw Exit.negative }
        }

        private func compact(_ keyspace: Directory.Keyspace, _ client: TenonClient) async throws
            -> KeyspaceCompaction
        {
            defer { Console.progressEnded() }
            var compaction = KeyspaceCompaction(of: keyspace)
            let (watch, limit) = (Stopwatch(), wait?.duration ?? .seconds(3_600))
            while true {
                try await compaction.note(StatusReport(asking: client), in: client.describe())
                for node in compaction.unordered {
                    do throws(TenonError) {
                        try await client.compact(keyspace.id, on: node)
                        compaction.ordered(node)
                    } catch {
                        guard [.unavailable, .overloaded].contains(error.kind) else { throw error }
                    }
                }
                if compaction.isOver || watch.seconds >= limit.inSeconds { return compaction }
                Console.progress(compaction.progress)
                try await Task.sleep(for: Compact.pace)
            }
        }
    }
}
