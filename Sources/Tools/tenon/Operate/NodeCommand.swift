import ArgumentParser
import TenonClient
import TenonCore
import TenonTerminal
import TenonText
import TenonWire
import TenonOperations

/// `tenon node`: lists the nodes of the cluster, drains them and removes them.
struct NodeCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "node", abstract: "List, invite, drain, remove and replace nodes.",
        discussion: """
            To add a node, invite it, and start it with `tenon serve --join-token FILE`.

            EXAMPLES
              tenon node list
              tenon node drain n2       # before maintenance: move leadership off n2
              tenon node undrain n2
              tenon node replace n1 n4  # move n1's replicas to n4, then remove n1
            """,
        subcommands: [
            List.self, Invite.self, Drain.self, Undrain.self, Wait.self, Remove.self, Replace.self,
        ])
}

extension NodeCommand {
    struct List: ClientCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "Show each node with its replicas and the tablets that it leads.",
            example: "tenon node list --json")

        @OptionGroup var connection: ConnectionOptions
        @OptionGroup var output: Output

        func run(with client: TenonClient) async throws {
            let directory = try await client.describeWithLeaders()
            try output.show(directory.nodes.map { NodeRow($0, in: directory) })
        }
    }

    struct Drain: ClientCommand {
        static let configuration = CommandConfiguration(
            commandName: "drain",
            abstract: "Move leadership off a node, for example before maintenance.",
            discussion: """
                The command returns when the node leads no tablet, and may stop. It waits while a \
                tablet needs the node, because another copy is down, full or behind. Replicas \
                stay on the node, and no repair replaces them. The command is refused if a \
                tablet would stop without this node and the nodes that are already drained.
                """,
            example: "tenon node drain n2")

        @OptionGroup var connection: ConnectionOptions
        @OptionGroup var wait: WaitOptions
        @OptionGroup var change: ChangeOptions
        @Flag(help: "Only move the leaderships, even if the node must not stop.")
        var force = false
        @Argument(help: "The node's name.")
        var node: String

        func run(with client: TenonClient) async throws {
            // Without the wait, the command does not say that the node may stop.
            let version = try await change.commit(
                .drain(node: node), force: force || wait.noWait, client,
                to: "move all leaderships off \(node)")
            for warning in (try? await client.describeAtLeader())?.drainWarnings ?? [] {
                Console.note("warning: \(warning)")
            }
            let drained = try await wait.wait(
                "\(node) must not stop yet", client, after: version, needsLeaders: true
            ) { directory in
                guard let own = directory.node(named: node) else { return nil }
                let led = directory.tablets.count { $0.leader == own.id }
                guard led == 0 else {
                    return "\(led) tablets still have to change their leader"
                }
                guard !force else { return nil }
                guard let status = try? await StatusReport(asking: client) else {
                    return "no node reports its status"
                }
                return TopologyCheck(directory, as: status).obstacle(
                    toStopping: own.id,
                    beside: directory.nodes.filter { $0.state == .draining }.map(\.id))
            }
            try change.conclude("\(node) leads no tablet", isComplete: drained != nil)
        }
    }

    struct Undrain: ClientCommand {
        static let configuration = CommandConfiguration(
            commandName: "undrain",
            abstract: "Let a drained node lead again, or stop an unfinished removal.",
            example: "tenon node undrain n2")

        @OptionGroup var connection: ConnectionOptions
        @OptionGroup var change: ChangeOptions
        @Argument(help: "The node's name.")
        var node: String

        func run(with client: TenonClient) async throws {
            try await change.commit(.undrain(node: node), client, to: "let \(node) lead again")
            try change.conclude("\(node) may lead tablets again")
        }
    }

    struct Wait: ClientCommand {
        static let configuration = CommandConfiguration(
            commandName: "wait",
            abstract: "Wait until a node is ready, for example after its restart.",
            discussion: """
                A ready node reaches a majority, and has every replica that is assigned to it. \
                Each is healthy, and has all writes from before this command. \
                A drained node is never ready.
                """,
            example: "tenon node wait n2")

        @OptionGroup var connection: ConnectionOptions
        @Option(help: .time("How long to wait (default: 10m)."))
        var wait: TimeOption?
        @Argument(help: "The node's name.")
        var node: String

        func run(with client: TenonClient) async throws {
            var (check, wait) = (CatchUpCheck(), WaitOptions.short)
            wait.wait = self.wait
            try await wait.wait("\(node) is not ready", client) {
                guard let id = $0.node(named: node)?.id else {
                    throw InputError("there is no node \(node): see `tenon node list`")
                }
                do throws(TenonError) {
                    return try await check.obstacle(of: id, in: $0, asking: client)
                } catch {
                    guard error.kind == .unavailable else { throw error }
                    return "the node does not answer"
                }
            }
            print("\(node) is ready")
        }
    }

    struct Remove: ClientCommand {
        static let configuration = CommandConfiguration(
            commandName: "remove",
            abstract:
                "Move a node's replicas to other nodes, then remove the node from the cluster.",
            discussion: """
                The node may run, or be lost for good. Each tablet of a keyspace keeps its number \
                of copies during the change. The command is refused if the other nodes lack the \
                space, or if a keyspace would survive less. It returns when the node is no longer \
                a member.
                """,
            example: "tenon node remove n3")

        @OptionGroup var connection: ConnectionOptions
        @OptionGroup var wait: WaitOptions
        @OptionGroup var change: ChangeOptions
        @Flag(help: NodeCommand.forceHelp) var force = false
        @Argument(help: "The node's name.")
        var node: String

        func run(with client: TenonClient) async throws {
            try await NodeCommand.remove(node, replacement: nil, force: force, client, wait, change)
        }
    }

    struct Replace: ClientCommand {
        static let configuration = CommandConfiguration(
            commandName: "replace",
            abstract: "Move a node's replicas to another node, then remove the first node.",
            discussion: """
                Start the new node first: tenon serve --join-token FILE
                A replica goes to another node if its tablet would survive less on the new one.
                """,
            example: "tenon node replace n1 n4")

        @OptionGroup var connection: ConnectionOptions
        @OptionGroup var wait: WaitOptions
        @OptionGroup var change: ChangeOptions
        @Flag(help: NodeCommand.forceHelp) var force = false
        @Argument(help: "The node to remove.")
        var node: String
        @Argument(help: "The node that takes over the replicas.")
        var replacement: String

        func run(with client: TenonClient) async throws {
            try await NodeCommand.remove(
                node, replacement: replacement, force: force, client, wait, change)
        }
    }

    /// The help of `--force` for all removals.
    static var forceHelp: ArgumentHelp {
        ArgumentHelp(
            "Go on even if a keyspace then survives less than today, or if copies must wait for "
                + "space or for a node. All policies must still hold.")
    }

    private static func remove(
        _ node: String, replacement: String?, force: Bool, _ client: TenonClient,
        _ wait: WaitOptions, _ change: ChangeOptions
    ) async throws {
        let status =
            wait.noWait ? nil : try? await StatusReport(asking: client, awaitsLosses: false)
        let (pace, begin) = (status.map { CopyPace(leaving: node, in: $0) }, ContinuousClock.now)
        let version = try await change.commit(
            .remove(node: node, replacement: replacement), force: force, client,
            to: "move the replicas of \(node) to \(replacement ?? "other nodes"), and remove it")
        let removed = try await wait.wait("\(node) is still a member", client, after: version) {
            rest(of: node, in: $0)
        }
        if removed != nil, let text = pace?.text(after: begin.duration(to: .now)) {
            change.output.note(text)
        }
        try change.conclude("\(node) is removed from the cluster", isComplete: removed != nil)
    }

    /// Returns the work that a removal still waits for; nil if the node is no longer a member.
    static func rest(of node: String, in directory: Directory) -> String? {
        guard let own = directory.node(named: node) else { return nil }
        let left = directory.tablets.count { $0.hasReplica(on: own.id) }
        if left > 0 { return "\(left) replicas still have to move" }
        return "its replicas have moved, and the leader of every tablet must confirm this "
            + "(`tenon tablet list` shows the leaders, `tenon status` the nodes that do not answer)"
    }
}

/// A node as a row of the list.
private struct NodeRow: ListRow, EncodableAsFields {
    static let header = ["id", "node", "address", "locality", "state", "replicas", "leads"]

    let node: Directory.Node
    let replicas: Int
    let leads: Int

    init(_ node: Directory.Node, in directory: Directory) {
        self.node = node
        replicas = directory.tablets.count { $0.hasReplica(on: node.id) }
        leads = directory.tablets.count { $0.leader == node.id }
    }

    var cells: [String] {
        [
            "\(node.id)", node.name, node.addresses.joined(separator: "+"),
            node.locality.isEmpty ? "-" : node.locality,
            node.isWitness ? "\(node.state.name), witness" : node.state.name, "\(replicas)",
            "\(leads)",
        ]
    }

    var fields: JSONFields {
        [
            "id": node.id.rawValue, "name": node.name, "address": node.address,
            "addresses": node.addresses, "locality": node.locality, "state": node.state.name,
            "witness": node.isWitness, "replicas": replicas, "leads": leads,
        ]
    }
}

extension TabletDescriptor {
    /// Whether a voter or a learner of this tablet is on `node`.
    func hasReplica(on node: NodeID) -> Bool {
        voters.contains { $0.node == node } || learners.contains { $0.node == node }
    }
}
