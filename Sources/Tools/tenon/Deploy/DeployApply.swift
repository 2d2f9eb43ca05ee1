import ArgumentParser
import Subprocess
import SystemPackage
import TenonAuthority
import TenonClient
import TenonDeploy
import TenonKeys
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

            If the file has a standby, the command changes both clusters, and pairs them. Keyspaces \
            and rights go to the present primary. The command never changes the roles.

            The exit code is 1 if invited nodes must be started first, if the file lacks a \
            member whose removal you have not confirmed, or if the --ack of a keyspace is lifted. \
            Repeat the command afterwards.

            EXAMPLES
              tenon deploy apply --dry-run
              tenon deploy apply --remove h3
              tenon deploy apply --replace h2
              tenon deploy apply --only standby
            """)

    /// A cluster of the file, as it has answered.
    private struct Member {
        let deployment: Deployment
        let keys: DutyConnections
        let cluster: Convergence.Cluster
    }

    /// The sum of the clusters' plans. ``Convergence`` describes the lists.
    private struct Outcome {
        var commands: [[String]]
        var joining: [String] = []
        var unlisted: [String] = []
        var lifted: [String] = []
        var notes: [String] = []
        /// The commands for kubectl.
        var next: [String] = []
        /// Whether each cluster has a partner; nil for a file without a standby.
        var isPaired: Bool?

        mutating func add(_ plan: Convergence) {
            commands += plan.commands
            joining += plan.joining
            unlisted += plan.unlisted
            lifted += plan.lifted
            notes += plan.notes
        }
    }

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
    @Option(
        help: ArgumentHelp(
            "Leave the other cluster of a file with a standby out, and pair nothing.",
            valueName: "cluster"))
    var only: Deployment.Side?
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
            var members = try await describe(clusters(of: deployment), in: folder)
            var result = try await converge(members, in: folder)
            if members.count == 2, !forRestore, result.joining.isEmpty {
                // The commands can have changed the nodes and the rights.
                members = try await describe(deployment.clusters, in: folder)
                if let command = try await pair(members, in: folder) {
                    result.commands.append(command)
                    members = try await describe(deployment.clusters, in: folder)
                    // Only now may the standby have keyspaces.
                    if !dryRun {
                        result = try await converge(members, in: folder, after: result.commands)
                    }
                }
            }
            if deployment.partner != nil {
                result.isPaired = members.allSatisfy(\.cluster.isPaired)
            }
            try conclude(result)
        }
    }

    private func clusters(of deployment: Deployment) throws(InputError) -> [Deployment] {
        let chosen = deployment.clusters.filter { only == nil || $0.side == only }
        guard !chosen.isEmpty else { throw InputError("the file has no standby: leave out --only") }
        guard chosen.count == 1 || connection.endpoints == nil else {
            throw InputError("the file has two clusters: name that of --endpoints with --only")
        }
        return chosen
    }

    /// Returns the clusters with the primary first, because its partner gets the rights from it.
    private func describe(_ clusters: [Deployment], in folder: DeploymentFolder) async throws
        -> [Member]
    {
        var members: [Member] = []
        for deployment in clusters {
            var keys = DutyConnections(connection, deployment, folder)
            do {
                let cluster = try await keys.describe(
                    within: wait?.duration ?? .seconds(120))
                if cluster.isPaired, deployment.partner != nil { try folder.markPaired() }
                members.insert(
                    Member(
                        deployment: deployment, keys: keys, cluster: cluster),
                    at: cluster.isPrimary(as: deployment, in: folder) ? 0 : members.count)
            } catch {
                if let other = clusters.first(where: { $0.side != deployment.side }) {
                    Console.note(
                        "to leave the \(deployment.side) cluster out, give --only \(other.side)")
                }
                throw error
            }
        }
        return members
    }

    private func converge(
        _ members: [Member], in folder: DeploymentFolder, after commands: [[String]] = []
    )
        async throws -> Outcome
    {
        var result = Outcome(commands: commands)
        // A standby must create a new keyspace before its follower does, to give it its placement.
        let ordered = members.allSatisfy(\.cluster.isPaired) ? members.reversed() : members
        let plans = try ordered.map {
            try Convergence($0.deployment, in: folder, $0.cluster, consent)
        }
        for (member, plan) in zip(ordered, plans) {
            let keys = member.keys
            if !dryRun, !plan.commands.isEmpty, member.deployment.partner != nil {
                Console.note("on the \(member.deployment.side) cluster:")
            }
            for command in dryRun ? [] : plan.commands {
                try await run(command, keys.connection(for: command), folder)
            }
            result.add(plan)
            let recoveryKey = folder[member.deployment.side].recoveryKey
            if recoveryKey.exists {
                result.notes.append("move \(recoveryKey.path) offline, and apart from the backups")
            }
            guard !dryRun, let kubectl = KubectlSteps(member.deployment, in: folder) else {
                continue
            }
            try await keys[.operator].withClient { client in
                let names = try await client.describeAtLeader().nodes.map(\.name)
                result.next = try kubectl.follow(plan, members: names)
            }
            if result.next.isEmpty { output.say("note: \(kubectl.reminder)") }
        }
        return result
    }

    /// Pairs two clusters, or corrects their records. Returns the command; nil if none is needed.
    private func pair(_ members: [Member], in folder: DeploymentFolder) async throws -> [String]? {
        let key = folder.pairKey.exists ? try RecoveryKey(path: folder.pairKey.path) : nil
        let (primary, standby) = (members[0], members[1])
        let command = PairPlan.command(
            primary: (primary.deployment, primary.cluster),
            standby: (standby.deployment, standby.cluster),
            in: folder, fingerprint: key?.recipient.fingerprint)
        if let command, !dryRun { try await run(command, primary.keys[.security], folder) }
        return command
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

    private func conclude(_ plan: Outcome) throws {
        let (notes, next) = (plan.notes, plan.next)
        let commands = plan.commands.map(Self.text)
        let answer: JSONFields = [
            "commands": commands, "joining": plan.joining, "unlisted": plan.unlisted,
            "lifted": plan.lifted, "notes": notes, "next": next, "dryRun": dryRun,
        ]
        try output.show(plan.isPaired.map { answer.adding(["paired": $0]) } ?? answer, text: nil)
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
        guard next.isEmpty, !dryRun || commands.isEmpty else { return }
        output.say(
            plan.isPaired == false && !forRestore
                ? "the pair is missing: repeat the command without --only"
                : "the cluster matches the file")
    }
}

extension Deployment.Side: ExpressibleByArgument {}
