import ArgumentParser
import TenonClient
import TenonCore
import TenonOperations
import TenonTerminal
import TenonText
import TenonWire

/// `tenon upgrade`: the steps before and after the restarts of a rolling upgrade (Rule U1).
struct UpgradeCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "upgrade", abstract: "Move a cluster to a new release while it serves.",
        discussion: """
            Install the new program on one node after the other. Until `finish`, the old program \
            can replace the new one in the same way.

            EXAMPLE
              tenon upgrade check
              tenon node drain n1        # then install the program on n1, and restart n1
              tenon node undrain n1 && tenon node wait n1
              tenon upgrade finish       # after all nodes
            """,
        subcommands: [Check.self, Status.self, Finish.self])

    struct Check: ClientCommand {
        static let configuration = CommandConfiguration(
            commandName: "check",
            abstract: "Check that a node may be restarted, and print the order of the nodes.",
            discussion: "The exit code is 1 if a node is down, not ready or damaged.",
            example: "tenon upgrade check")

        @OptionGroup var connection: ConnectionOptions
        @OptionGroup var output: Output

        func run(with client: TenonClient) async throws {
            let state = try await UpgradeState(of: client)
            let order = state.members.map(\.node.name).joined(separator: " ")
            let text = "all nodes are ready; \(state.backupText)\norder: \(order)"
            try output.show(state, text: state.problems.isEmpty ? text : nil)
            guard !state.problems.isEmpty else { return }
            for problem in state.problems { Console.error(problem) }
            Console.note("restart no node now: see `tenon status`")
            throw Exit.negative
        }
    }

    struct Status: ClientCommand {
        static let configuration = CommandConfiguration(
            commandName: "status",
            abstract: "Show the release and the cluster version of each node.",
            example: "tenon upgrade status --json")

        @OptionGroup var connection: ConnectionOptions
        @OptionGroup var output: Output

        func run(with client: TenonClient) async throws {
            let state = try await UpgradeState(of: client)
            try output.show(state, text: "\(state.table)\n\n\(state.summary)")
        }
    }

    struct Finish: ClientCommand {
        static let configuration = CommandConfiguration(
            commandName: "finish",
            abstract: "Raise the cluster version. Afterwards, the old program no longer starts.",
            discussion: """
                Every member must answer, and must run the new program. New features work only \
                after this command.
                """,
            example: "tenon upgrade finish --dry-run")

        @OptionGroup var connection: ConnectionOptions
        @OptionGroup var wait: WaitOptions
        @OptionGroup var change: ChangeOptions

        func run(with client: TenonClient) async throws {
            let state = try await UpgradeState(of: client)
            var version = state.directory.logic.inForce
            guard state.behind.isEmpty else {
                throw Exit.notApplied.reporting(state.summary)
            }
            guard version < state.newest else {
                return try change.output.show(
                    ["dryRun": change.dryRun, "complete": true, "result": state.summary]
                        as JSONFields,
                    text: state.summary)
            }
            if change.dryRun {
                try await client.rehearseIfKnown(.raiseLogic(to: version.next))
                try change.stop(
                    before: "raise the logic version from \(version) to \(state.newest)")
            }
            while version < state.newest {
                version = version.next
                try await client.direct(.raiseLogic(to: version))
                guard !wait.noWait else {
                    change.output.say("logic version \(version) is required")
                    return try change.conclude("", isComplete: false)
                }
                try await awaitInForce(version, client)
            }
            try change.conclude("logic version \(version) is in force")
        }

        private func awaitInForce(_ version: ClusterVersion, _ client: TenonClient) async throws {
            try await wait.wait("the upgrade is not finished", client) { directory in
                directory.logic.inForce >= version
                    ? nil : "members still have to save the version: see `tenon upgrade status`"
            }
        }
    }
}
