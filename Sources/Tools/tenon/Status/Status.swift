import ArgumentParser
import TenonClient
import TenonTerminal
import TenonText
import TenonWire
import TenonOperations

struct Status: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "status",
        abstract: "Show the state of all nodes and tablets.",
        discussion: """
            The exit code is 2 if no node answers.

            With --cost, the command watches the cluster for 2 s. It then shows the processor time, \
            disk bytes, network bytes and energy for each operation.

            EXAMPLES
              tenon status --json
              tenon status --cost
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var output: Output
    @Flag(help: "Show the resources that each operation takes.")
    var cost = false

    func run() async throws {
        try await connection.withClient(defaultTimeout: .seconds(3)) { client in
            let report = try await report(client)
            if cost {
                try await Task.sleep(for: .seconds(2))
                let cost = CostReport(from: report, to: try await self.report(client))
                try output.show(cost, text: cost.text)
            } else {
                output.show(json: report.json, text: report.table)
            }
            guard report.nodes.contains(where: { $0.status != nil }) else {
                throw Exit.notApplied.reporting(
                    "no node answers: start the nodes, or correct --endpoints")
            }
        }
    }

    private func report(_ client: TenonClient) async throws -> StatusReport {
        do throws(TenonError) {
            return try await StatusReport(asking: client)
        } catch {
            // The usual advice for this error is to run `tenon status`, which is this command.
            guard error.kind == .unavailable else { throw error }
            throw Exit.notApplied.reporting("\(error); start the nodes, or correct --endpoints")
        }
    }
}
