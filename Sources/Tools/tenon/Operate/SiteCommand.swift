import ArgumentParser
import TenonClient
import TenonOperations
import TenonTerminal
import TenonText
import TenonWire

/// `tenon site`: drains and removes all nodes of a city, a datacenter or a host together.
struct SiteCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "site", abstract: "Drain, undrain and remove a city, a datacenter or a host.",
        discussion: """
            EXAMPLES
              tenon site drain shanghai --voters  # before the city is switched off
              tenon site undrain shanghai
              tenon site drain h7                 # before the host is restarted
              tenon site remove shanghai/sh2 --dry-run
            """,
        subcommands: [Drain.self, Undrain.self, Remove.self])

    struct Drain: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "drain",
            abstract: "Move leadership off a site, and with --voters also the majorities.",
            discussion: """
                The exit code is 1 if the site still leads a tablet. With --voters, it is 1 if a \
                keyspace takes no writes without the site, for example because of --ack city. \
                The site then stays drained, and the output names the next step. \
                For a host, exit code 0 means that it may stop, also without --voters.
                """,
            example: "tenon site drain shanghai --voters --dry-run")

        @OptionGroup var options: SiteOptions
        @Flag(help: "Also move voters, until the site can be switched off. This copies data.")
        var voters = false

        func run() async throws { try await options.run(voters ? .drainVoters : .drain) }
    }

    struct Undrain: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "undrain",
            abstract: "Let a drained site serve again, or stop its unfinished removal.",
            discussion: """
                The command returns when the site's nodes answer, and the voters and leaders are \
                where the policies want them.
                """,
            example: "tenon site undrain shanghai")

        @OptionGroup var options: SiteOptions

        func run() async throws { try await options.run(.undrain) }
    }

    struct Remove: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "remove",
            abstract: "Move a site's replicas to other nodes, then remove its nodes.",
            discussion: """
                The site may run, or be lost for good. If the other nodes cannot keep the copies \
                and the policy of each keyspace, nothing changes.
                """,
            example: "tenon site remove shanghai/sh2 --dry-run")

        @OptionGroup var options: SiteOptions
        @Flag(help: NodeCommand.forceHelp) var force = false

        func run() async throws { try await options.run(.remove, force: force) }
    }
}

/// The options and the course that all commands for a site share.
struct SiteOptions: ParsableArguments {
    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var wait: WaitOptions
    @Flag(help: "Print the effect, and change nothing.")
    var dryRun = false
    @OptionGroup var output: Output
    @Argument(help: "A city, a datacenter such as shanghai/sh1, or a host such as h7.")
    var place: String

    /// Gives or rehearses the order, and reports its effect.
    func run(_ action: SiteOrder.Action, force: Bool = false) async throws {
        let order = SiteOrder(action, place)
        try await connection.withClient { client in
            var report = try await rehearse(order, force: force, client)
            output.say(report.planText)
            guard !dryRun else { return try finish(report, with: "nothing has changed") }
            let version = try await client.commit(.site(order), force: force)
            do {
                try await wait.wait("\(action.verb) \(place) is not finished", client) { _ in
                    guard let status = try? await StatusReport(asking: client),
                        let directory = try? await client.describeAtLeader(),
                        directory.version >= version
                    else { return "the directory's leader does not answer" }
                    let answers = status.nodes.compactMap(\.status)
                    report = SiteReport(
                        order, in: directory.led(as: answers), down: status.lost,
                        missing: MissingReplicas(directory, answers))
                    return report.pending
                }
            } catch {
                try output.show(report.fields(isDryRun: false), text: nil)
                throw error
            }
            try finish(report, with: wait.noWait ? "repeat the command to wait" : report.effectText)
        }
    }

    private func rehearse(_ order: SiteOrder, force: Bool, _ client: TenonClient) async throws
        -> SiteReport
    {
        let directory = try await client.describeAtLeader()
        guard !directory.isClipped else {
            throw TenonError(
                .denied, .notApplied, "sites need the role operator: see `tenon access grant`")
        }
        let status = try await StatusReport(asking: client)
        do throws(Refusal) {
            return try SiteReport(
                rehearsing: order, in: directory.led(as: status.nodes.map(\.status)),
                down: status.lost, force: force)
        } catch {
            throw TenonError(.invalid, .notApplied, error.message)
        }
    }

    private func finish(_ report: SiteReport, with success: String) throws {
        let isReady = report.obstacles.isEmpty
        let lines = report.findingLines + (isReady || dryRun ? [success] : [])
        try output.show(report.fields(isDryRun: dryRun), text: lines.joined(separator: "\n"))
        guard isReady else { throw Exit.negative }
    }
}
