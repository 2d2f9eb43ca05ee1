import ArgumentParser
import TenonClient
import TenonCore
import TenonTerminal
import TenonText
import TenonWire
import TenonOperations

struct ClockCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "clock",
        abstract: "Show the cluster's clock, or accept a new time.",
        subcommands: [ClockShow.self, ClockAccept.self], defaultSubcommand: ClockShow.self)
}

struct ClockShow: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "show",
        abstract: "Show the cluster time as each node sees it.",
        discussion: """
            The cluster time is the median of all nodes' clocks. A node whose own clock differs \
            by more than 500 ms leads no tablet. The exit code is 1 if a clock is wrong or the \
            cluster time stands still or is ahead, and 2 if no node answers.
            """,
        example: "tenon clock show --json")

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var output: Output

    func run() async throws {
        try await connection.withClient(defaultTimeout: .seconds(3)) { client in
            let report = try await StatusReport(asking: client)
            try output.show(report.clockFields, text: report.clockTable)
            let clocks = report.nodes.compactMap(\.status?.clock)
            guard !clocks.isEmpty else { throw Exit.notApplied }
            guard clocks.allSatisfy({ $0.state == "agreed" }) else { throw Exit.negative }
        }
    }
}

struct ClockAccept: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "accept",
        abstract: "Accept the time of the nodes' clocks after a step of more than 10 s.",
        discussion: """
            After such a step the cluster time stands still: writes continue, but no history \
            expires. If the clocks are wrong, correct them instead, and the time continues by \
            itself. If you accept the new time, sessions and history that are too old by the new \
            time expire at once. If the clocks were set back, the cluster time runs on ahead of \
            them. Nodes that are unreachable now follow later. The exit code is 0 only if the \
            time then runs on all nodes that answer.
            """,
        example: "tenon clock show; tenon clock accept")

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var change: ChangeOptions

    func run() async throws {
        try await connection.withClient(defaultTimeout: .seconds(3)) { client in
            if change.dryRun {
                try await client.rehearse(request: .acceptClock)
                let clocks = try await StatusReport(asking: client).clockTable
                try change.stop(before: "accept the time of the nodes' clocks", notes: [clocks])
            }
            let directory = try await client.describe()
            var told = 0
            for node in directory.nodes {
                do throws(TenonError) {
                    try await client.acceptClock(of: node.id)
                    told += 1
                } catch {
                    Console.error("\(node.name): \(error.message)")
                }
            }
            guard told > 0 else {
                throw Exit.notApplied.reporting(
                    "no node has accepted: start the nodes, or correct --endpoints")
            }
            let clocks = try await runningClocks(client)
            try change.conclude("accepted on \(told) of \(directory.nodes.count) nodes")
            if let ahead = clocks.first(where: { $0.aheadMilliseconds > 0 }) {
                change.output.say(
                    "the cluster time runs \(ahead.aheadMilliseconds) ms ahead of the clocks")
            }
        }
    }

    /// The longest wait for the effect. Nodes exchange their times once a second.
    private static let patience = Duration.seconds(5)

    /// Waits until the time runs on all nodes that answer, and returns their clocks.
    private func runningClocks(_ client: TenonClient) async throws -> [NodeStatus.Clock] {
        let deadline = ContinuousClock.now + ClockAccept.patience
        while true {
            let report = try await StatusReport(asking: client)
            let clocks = report.nodes.compactMap(\.status?.clock)
            if !clocks.isEmpty, clocks.allSatisfy(\.isRunning) { return clocks }
            guard ContinuousClock.now < deadline else {
                change.output.say(report.clockTable)
                throw Exit.negative.reporting(
                    "the time does not run on all nodes: start the missing nodes, and finish an "
                        + "upgrade that is under way")
            }
            try await Task.sleep(for: .milliseconds(200))
        }
    }
}

extension StatusReport {
    /// The clocks of all nodes, for scripts.
    var clockFields: [JSONFields] {
        nodes.map {
            ["name": $0.node.name, "reachable": $0.status != nil, "clock": $0.status?.clock.json]
        }
    }

    /// The clocks of all nodes for a person, with a row for each node.
    var clockTable: String {
        let rows = nodes.map { node -> [String] in
            guard let clock = node.status?.clock else {
                return [node.node.name, "-", "-", "-", "unreachable"]
            }
            return [
                node.node.name, "\(clock.time.milliseconds)", "\(clock.errorMilliseconds) ms",
                "\(clock.known) of \(clock.members)", clock.state,
            ]
        }
        return TextTable(
            header: ["node", "agreed time (ms)", "own clock ahead", "known", "state"], rows: rows
        ).description
    }
}
