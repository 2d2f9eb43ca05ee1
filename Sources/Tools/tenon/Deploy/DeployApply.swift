import ArgumentParser
import Subprocess
import SystemPackage
import TenonAuthority
import TenonClient
import TenonDeploy
import TenonLocalCluster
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

    /// The largest output of one command, in bytes.
    private static let outputBytesMax = 16 << 20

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
    @OptionGroup var output: Output

    func run() async throws {
        try await reportingErrors(isOrder: true) {
            let folder = DeploymentFolder(folder)
            guard folder.topology.exists else {
                throw InputError("\(folder.path) has no topology: run `tenon deploy render FILE`")
            }
            let source = try folder.topology.read().array
            let deployment = try Deployment.read(source, from: folder.topology.path)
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
                try await run(
                    command, isFirstGrant ? keys.admin : keys[Convergence.duty(for: command)],
                    folder)
            }
            var steps: [String] = []
            if !dryRun, let kubectl = KubectlSteps(deployment, in: folder) {
                try await keys[.operator].withClient { client in
                    let members = try await client.describeAtLeader().nodes.map(\.name)
                    steps = try kubectl.follow(plan, members: members)
                }
                if steps.isEmpty { output.say("note: \(kubectl.reminder)") }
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
    ) async throws {
        Console.note("$ " + Self.text(of: command))
        let child = try await Subprocess.run(
            .path(FilePath(ProcessLauncher.ownExecutable())), arguments: Arguments(command),
            environment: .inherit.updating([
                "TENON_ENDPOINTS": connection.endpoints, "TENON_CERTS": connection.certs,
                "TENON_CA": folder.authority.path,
            ]),
            input: .currentStandardInput, output: .string(limit: Self.outputBytesMax),
            error: .currentStandardError)
        for line in child.standardOutput.split(separator: "\n") { Console.note(String(line)) }
        guard child.terminationStatus.isSuccess else {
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
        let answer: JSONFields = [
            "commands": commands, "joining": plan.joining, "unlisted": plan.unlisted,
            "lifted": plan.lifted, "notes": notes, "next": next, "dryRun": dryRun,
        ]
        try output.show(answer, text: nil)
        for command in dryRun ? commands : [] { output.say("would run: \(command)") }
        for note in notes { output.say("note: \(note)") }
        for step in next { output.say("next: \(step)") }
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
        if next.isEmpty, !dryRun || commands.isEmpty { output.say("the cluster matches the file") }
    }
}
