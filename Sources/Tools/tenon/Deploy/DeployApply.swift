import ArgumentParser
import Foundation
import TenonAuthority
import TenonClient
import TenonDeploy
import TenonSecurity
import TenonTerminal
import TenonText
import TenonWire

/// `tenon deploy apply`: runs the commands that a cluster needs to match its topology file.
struct DeployApply: AsyncParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "apply", abstract: "Make the running cluster match the rendered file.",
        discussion: """
            The command invites new nodes, enables encryption, creates the recovery key, creates \
            and alters keyspaces, and gives the services their roles. It drops no keyspace. The \
            Ansible role calls it for you. It takes the addresses and the certificates \
            from the folder, unless you give --endpoints or --certs.

            The exit code is 1 if invited nodes must be started first, if the file lacks a \
            member whose removal you have not confirmed, or if the --ack of a keyspace is lifted. \
            Repeat the command afterwards.

            EXAMPLES
              tenon deploy apply --dry-run
              tenon deploy apply --remove h3
              tenon deploy apply --replace h2
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "The folder of `tenon deploy render`.")
    var folder: String = DeployCommand.standardFolder
    @Option(
        help: ArgumentHelp(
            "Confirm the removal of a node or host that the file no longer has. May be repeated.",
            valueName: "name"))
    var remove: [String] = []
    @Option(
        help: ArgumentHelp(
            "Invite a successor for a stopped node or host whose disk is lost. May be repeated.",
            valueName: "name"))
    var replace: [String] = []
    @Flag(help: "Only add nodes and enable encryption, because `tenon restore` follows.")
    var forRestore: Bool = false
    @Option(help: .time("How long to wait until the cluster answers (default: 2m)."))
    var wait: TimeOption?
    @Flag(help: "Print the commands, and run none.") var dryRun: Bool = false
    @Flag(help: "Print JSON.") var json: Bool = false

    func run() async throws {
        try await reportingErrors(isOrder: true) {
            let folder = DeploymentFolder(folder)
            guard folder.topology.exists else {
                throw InputError("\(folder.path) has no topology: run `tenon deploy render FILE`")
            }
            let source = try folder.topology.read().array
            let deployment = try await Deployment.read(source, from: folder.topology.path)
                .deployment
            // The shell's variables may name another cluster.
            var connection = connection
            connection.endpoints = connection.endpoints ?? deployment.operatorEndpoints
            let keys = DutyConnections(connection, deployment, folder)
            let (cluster, isGranted) = try await keys.describe(
                within: wait?.duration ?? .seconds(120))
            let plan = try Convergence(deployment, in: folder, cluster, consent)
            for command in dryRun ? [] : plan.commands {
                let isFirstGrant = !isGranted && command.starts(with: ["access", "grant"])
                try run(
                    command, isFirstGrant ? keys.admin : keys[Convergence.duty(for: command)],
                    folder)
            }
            var steps: [String] = []
            if !dryRun, let kubectl = KubectlSteps(deployment, in: folder) {
                try await keys[.operator].withClient { client in
                    let members = try await client.describeAtLeader().nodes.map(\.name)
                    steps = try kubectl.follow(plan, members: members)
                }
                if steps.isEmpty, !json { print("note: \(kubectl.reminder)") }
            }
            try conclude(plan, folder, next: steps)
        }
    }

    private var consent: Convergence.Consent {
        var consent = Convergence.Consent()
        (consent.removals, consent.replacements, consent.isForRestore) = (
            remove, replace, forRestore
        )
        return consent
    }

    /// Runs a command of this program. Its output goes to standard error, as progress.
    private func run(
        _ command: [String], _ connection: ConnectionOptions, _ folder: DeploymentFolder
    )
        throws
    {
        Console.note("$ " + Self.text(of: command))
        let process = Process()
        process.executableURL = URL(fileURLWithPath: "/proc/self/exe").resolvingSymlinksInPath()
        process.arguments = command
        var environment = ProcessInfo.processInfo.environment
        environment["TENON_ENDPOINTS"] = connection.endpoints
        environment["TENON_CERTS"] = connection.certs
        environment["TENON_CA"] = folder.authority.path
        process.environment = environment
        let output = Foundation.Pipe()
        process.standardOutput = output
        try process.run()
        let said = String(
            decoding: try output.fileHandleForReading.readToEnd() ?? Data(), as: UTF8.self)
        for line in said.split(separator: "\n") { Console.note(String(line)) }
        process.waitUntilExit()
        guard process.terminationReason == .exit, process.terminationStatus == 0 else {
            throw Exit.unknown.reporting(
                "`\(Self.text(of: command))` has failed: correct the cause, and repeat "
                    + "`tenon deploy apply`, which continues there")
        }
    }

    private static func text(of command: [String]) -> String {
        (["tenon"] + command.map { $0.contains(" ") ? "'\($0)'" : $0 }).joined(separator: " ")
    }

    private func conclude(_ plan: Convergence, _ folder: DeploymentFolder, next: [String]) throws {
        var notes = plan.notes
        if folder.recoveryKey.exists {
            notes.append("move \(folder.recoveryKey.path) offline, and apart from the backups")
        }
        let commands = plan.commands.map(Self.text)
        if json {
            let answer: JSON = [
                "commands": .strings(commands), "joining": .strings(plan.joining),
                "unlisted": .strings(plan.unlisted), "lifted": .strings(plan.lifted),
                "notes": .strings(notes), "next": .strings(next), "dryRun": .bool(dryRun),
            ]
            print(answer.text)
        } else {
            for command in dryRun ? commands : [] { print("would run: \(command)") }
            for note in notes { print("note: \(note)") }
            for step in next { print("next: \(step)") }
        }
        guard plan.joining.isEmpty else {
            throw Exit.negative.reporting(
                "\(plan.joining.joined(separator: ", ")) must join: start the nodes with their "
                    + "invitations, and repeat the command")
        }
        guard plan.unlisted.isEmpty else {
            throw Exit.negative.reporting(
                "the file lacks the members \(plan.unlisted.joined(separator: ", ")): add them, or "
                    + "confirm their removal with --remove NAME")
        }
        if let name = plan.lifted.first {
            throw Exit.negative.reporting(
                "keyspace \(name) differs from the file, because its --ack is lifted: when both "
                    + "sites answer, end the lift with `tenon keyspace alter \(name) --ack`")
        }
        if !json, next.isEmpty, !dryRun || commands.isEmpty {
            print("the cluster matches the file")
        }
    }
}
