import ArgumentParser
import TenonClient
import TenonCore
import TenonTerminal
import TenonText
import TenonWire
import TenonOperations

/// `tenon tablet`: lists, splits, merges and moves tablets, and transfers their leadership.
struct TabletCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "tablet",
        abstract: "List, split, merge and move tablets, and transfer their leadership.",
        discussion: """
            EXAMPLES
              tenon tablet list
              tenon tablet split accounts --at m
              tenon tablet move 2 --from n1 --to n4
              tenon tablet transfer 2 --to n3
            """,
        subcommands: [List.self, Split.self, Merge.self, Move.self, Transfer.self, Abandon.self])
}

extension TabletCommand {
    /// Throws if a tablet has vanished while a command waits for it.
    private static func require(_ id: TabletID, in directory: Directory, _ client: TenonClient)
        async throws
    {
        guard !directory.tablets.contains(where: { $0.id == id }),
            try await !client.describeAtLeader().tablets.contains(where: { $0.id == id })
        else { return }
        throw TenonError(
            .invalid, .unknown,
            "tablet \(id) was merged or dropped meanwhile: see `tenon tablet list`")
    }

    struct List: ClientCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "Show each tablet with its keys, replicas, leader and load.",
            example: "tenon tablet list --keyspace accounts --json")

        @OptionGroup var connection: ConnectionOptions
        @Option(help: "Show only the tablets of this keyspace.")
        var keyspace: String?
        @OptionGroup var output: Output

        func run(with client: TenonClient) async throws {
            let described = try await client.describe()
            if let keyspace { _ = try described.requireKeyspace(named: keyspace) }
            let statuses = try await StatusReport(asking: client).nodes.map(\.status)
            let directory = described.led(as: statuses)
            let replicas = statuses.flatMap { $0?.tablets ?? [] }
            let rates = Dictionary(
                replicas.map { ($0.tablet, UInt64($0.requestsPerSecond)) }, uniquingKeysWith: +)
            let rows = directory.tablets.map { TabletRow($0, in: directory) }
                .filter { keyspace == nil || $0.keyspace == keyspace }
            let cells = rows.map { $0.cells + [rates[$0.tablet.id].map { "\($0)" } ?? "-"] }
            try output.show(
                rows.map { $0.fields.adding(["requestsPerSecond": rates[$0.tablet.id]]) },
                text: TextTable(header: TabletRow.header + ["requests/s"], rows: cells).description)
        }
    }

    struct Move: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "move",
            abstract: "Move a tablet's replica from one node to another.",
            discussion: """
                The old replica leaves only after the new one has all data. The command returns \
                when both steps are done. It is refused if the tablet would survive less. The \
                balance leaves the tablet alone for a day, but its policy can move the replica again.
                """,
            example: "tenon tablet move 2 --from n1 --to n4")

        @OptionGroup var connection: ConnectionOptions
        @OptionGroup var wait: WaitOptions
        @OptionGroup var change: ChangeOptions
        @Option(help: "The node that has the replica.")
        var from: String
        @Option(help: "The node that receives the replica.")
        var to: String
        @Flag(help: "Move the replica even if the tablet then survives less.")
        var force = false
        @Argument(help: "The number of the tablet.")
        var tablet: UInt64

        func run() async throws {
            let id = TabletID(tablet)
            try await connection.withClient { client in
                let version = try await change.commit(
                    .moveReplica(id, from: from, to: to), force: force, client,
                    to: "move the replica of tablet \(tablet) from \(from) to \(to)")
                let moved = try await wait.wait(
                    "tablet \(tablet) is still moving", client, after: version
                ) { directory in
                    try await TabletCommand.require(id, in: directory, client)
                    guard let own = directory.tablets.first(where: { $0.id == id }),
                        let node = directory.node(named: to)
                    else { return "tablet \(tablet) or node \(to) does not exist" }
                    return try Move.rest(of: own, to: node)
                }
                try change.conclude("tablet \(tablet) has moved to \(to)", isComplete: moved != nil)
            }
        }

        /// Returns the work that an ordered move still waits for; nil if the replica has arrived.
        static func rest(of tablet: TabletDescriptor, to node: Directory.Node) throws(TenonError)
            -> String?
        {
            guard tablet.target.isEmpty, !tablet.isJoint else {
                return "copying data and changing voters"
            }
            guard !tablet.voters.contains(where: { $0.node == node.id }) else { return nil }
            throw TenonError(
                .invalid, .notApplied,
                "the cluster has cancelled or reversed the move of tablet \(tablet.id) to "
                    + "\(node.name), to keep its policy or because the copy has failed: see `tenon status`"
            )
        }
    }

    struct Transfer: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "transfer",
            abstract: "Transfer the leadership of a tablet to another of its nodes.",
            example: "tenon tablet transfer 2 --to n3")

        /// Seconds after which the command repeats its order.
        private static let repeatSeconds = 2.0

        @OptionGroup var connection: ConnectionOptions
        @OptionGroup var wait: WaitOptions
        @OptionGroup var change: ChangeOptions
        @Option(help: "The new leader.")
        var to: String
        @Argument(help: "The number of the tablet.")
        var tablet: UInt64

        func run() async throws {
            let id = TabletID(tablet)
            try await connection.withClient { client in
                let directory = try await client.describe()
                guard let node = directory.node(named: to) else {
                    let names = directory.nodes.map(\.name).joined(separator: ", ")
                    throw TenonError(
                        .invalid, .notApplied, "node \(to) does not exist; the nodes are: \(names)")
                }
                if change.dryRun {
                    try await client.rehearseTransfer(of: id, to: node.id)
                    try change.stop(before: "let \(to) lead tablet \(tablet)")
                }
                let result = "\(to) leads tablet \(tablet)"
                if directory.tablets.first(where: { $0.id == id })?.leader == node.id {
                    return try change.conclude(result)
                }
                try await client.transferLeadership(of: id, to: node.id)
                var sinceOrder = Stopwatch()
                let led = try await wait.wait(
                    "tablet \(tablet) still has another leader", client, needsLeaders: true
                ) { directory in
                    try await TabletCommand.require(id, in: directory, client)
                    let own = directory.tablets.first { $0.id == id }
                    if own?.leader == node.id { return nil }
                    // A leader gives a transfer up if its successor does not take over in time.
                    if sinceOrder.seconds >= Transfer.repeatSeconds {
                        try await client.transferLeadership(of: id, to: node.id)
                        sinceOrder = Stopwatch()
                    }
                    return "waiting until \(to) leads"
                }
                try change.conclude(result, isComplete: led != nil)
            }
        }
    }
}

/// A tablet as a row of a list.
struct TabletRow: ListRow, EncodableAsFields {
    let tablet: TabletDescriptor
    let keyspace: String
    private let directory: Directory

    init(_ tablet: TabletDescriptor, in directory: Directory) {
        self.tablet = tablet
        self.directory = directory
        keyspace =
            tablet.keyspace == .directory
            ? "(directory)"
            : tablet.keyspace == .audit
                ? "(audit)" : directory.keyspace(tablet.keyspace)?.name ?? "?"
    }

    static let header = [
        "tablet", "keyspace", "from", "to", "generation", "voters", "learners", "leader",
        "state",
    ]

    private func name(of node: NodeID) -> String {
        if node == NodeID(0) { return "-" }
        return directory.node(node)?.name ?? "node \(node)"
    }

    private func names(of members: [Member]) -> [String] { members.map { name(of: $0.node) } }

    private var state: String {
        if !tablet.target.isEmpty {
            return "moving to " + names(of: tablet.target).joined(separator: ",")
        }
        let isSettled = !tablet.isJoint && tablet.learners == tablet.targetLearners
        return isSettled ? "settled" : "changing"
    }

    private static func text(of key: Bytes?) -> String {
        guard let key, !key.isEmpty else { return "-" }
        return TerminalText.field(key)
    }

    var cells: [String] {
        [
            "\(tablet.id)", keyspace, TabletRow.text(of: tablet.lower),
            TabletRow.text(of: tablet.upper), "\(tablet.generation)",
            names(of: tablet.voters).joined(separator: ","),
            tablet.learners.isEmpty ? "-" : names(of: tablet.learners).joined(separator: ","),
            name(of: tablet.leader), state,
        ]
    }

    var fields: JSONFields {
        let start = JSONFields(.init("from", bytes: tablet.lower))
        let end = tablet.upper.map { JSONFields(.init("to", bytes: $0)) } ?? ["to": nil]
        return start.adding(end).adding([
            "id": tablet.id.rawValue, "keyspace": keyspace,
            "generation": tablet.generation.rawValue,
            "configuration": tablet.configuration.rawValue, "voters": names(of: tablet.voters),
            "learners": names(of: tablet.learners), "state": state,
            "leader": tablet.leader == NodeID(0) ? nil : name(of: tablet.leader),
        ])
    }
}
