import ArgumentParser
import TenonClient
import TenonLocalCluster
import TenonTerminal
import TenonText
import TenonWire
import TenonOperations

/// `tenon explain`: the losses that a keyspace survives, with the reasons.
struct Explain: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "explain",
        abstract: "Show which losses a keyspace survives, and what its writes wait for.",
        discussion: """
            For each tablet, the command shows its voters, the voters that are left after each \
            loss, and the measured round trip of a commit. The result follows from the current \
            places of the voters and from the nodes that answer.

            The exit code is 1 if the keyspace is AT RISK: it would not survive a loss that its \
            policy names.

            With --topology, the command needs no cluster. It compares the policies that the nodes \
            in the file could keep, by survival, latency, copies and bandwidth.

            EXAMPLES
              tenon explain accounts --json
              tenon explain --topology deploy/topologies/two-cities.json --write-rate 5MiB
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var output: Output
    @Argument(help: "The name of the keyspace.")
    var keyspace: String?
    @OptionGroup(title: "Without a cluster") var plan: PlanOptions

    func validate() throws {
        try require(
            (keyspace == nil) != (plan.topology == nil),
            "Give either the name of a keyspace, or --topology FILE.")
    }

    func run() async throws {
        guard let keyspace else {
            return try await reportingClusterErrors {
                let comparison = try plan.compare()
                try output.show(comparison, text: comparison.text)
            }
        }
        try await connection.withClient(defaultTimeout: .seconds(3)) { client in
            let directory = try await client.describe()
            let keyspace = try directory.requireKeyspace(named: keyspace)
            let report = try await StatusReport(asking: client)
            let led = directory.led(as: report.nodes.map(\.status))
            let missing = MissingReplicas(directory, report.nodes.compactMap(\.status))
            let explanation = Explanation(
                keyspace, in: led, down: report.lost, missing: missing,
                roundTrips: report.roundTrips)
            try output.show(explanation, text: explanation.text)
            if !explanation.risks.isEmpty { throw Exit.negative }
        }
    }
}
