import ArgumentParser
import TenonClient
import TenonCore
import TenonTerminal
import TenonText
import TenonWire
import TenonOperations

/// `tenon keyspace`: creates, changes, lists and deletes keyspaces.
struct KeyspaceCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "keyspace",
        abstract: "Create, alter, list, describe, compact and drop keyspaces.",
        discussion: """
            EXAMPLES
              tenon keyspace create accounts --replicas 3 --retention 1h
              tenon keyspace create orders --survive city --home 'sh/=shanghai' \\
                  --home 'bj/=beijing' --then shenzhen
              tenon keyspace alter orders --survive dc
              tenon put --keyspace accounts alice 100
              tenon keyspace describe accounts
              tenon keyspace drop accounts --yes
            """,
        subcommands: [
            Create.self, Alter.self, List.self, Describe.self, Compact.self, Drop.self,
            Destroy.self,
            Lifetime.self, Hold.self, Release.self, Signatures.self, ListSafeguards.self,
        ])
}

extension KeyspaceCommand {
    struct Create: ClientCommand {
        static let configuration = CommandConfiguration(
            commandName: "create",
            abstract: "Create an empty keyspace.",
            discussion: """
                If the nodes cannot keep the policy, the command fails and names a loss that no \
                placement survives. Each prefix with a home gets a tablet of its own.

                EXAMPLES
                  tenon keyspace create accounts --replicas 3 --retention 1h
                  tenon keyspace create orders --survive city --home 'sh/=shanghai'
                  tenon keyspace create ledger --survive city --ack city
                  tenon keyspace create prices --survive dc --local-reads-within 2s
                """)

        @OptionGroup var connection: ConnectionOptions
        @OptionGroup var options: PolicyOptions
        @OptionGroup var change: ChangeOptions
        @Argument(help: "The name: letters, digits, - and _.")
        var name: String

        func run(with client: TenonClient) async throws {
            let version = try await change.commit(
                .createKeyspace(name: name, options.settings), client,
                to: "create the keyspace \(name)")
            let served = try await WaitOptions.short.wait(
                "keyspace \(name) has no leader", client, after: version
            ) { directory in
                guard let own = directory.keyspace(named: name) else {
                    return "the keyspace does not exist yet"
                }
                let tablets = directory.tablets.filter { $0.keyspace == own.id }
                let isServed = !tablets.isEmpty && tablets.allSatisfy { $0.leader != NodeID(0) }
                return isServed ? nil : "its tablets are being created"
            }
            // The next command may ask another node.
            if let served { await client.awaitDirectory(served.version, on: served.nodes) }
            for warning in served?.drainWarnings ?? [] { Console.note("warning: \(warning)") }
            try change.conclude("keyspace \(name) is ready")
        }
    }

    struct Alter: ClientCommand {
        static let configuration = CommandConfiguration(
            commandName: "alter",
            abstract: "Change the policy or the quota of a keyspace.",
            discussion: """
                Settings without an option stay as they are. --home and --then replace all \
                earlier homes and cities. Tenon then moves the replicas one at a time; \
                `tenon explain` shows the progress. With --ack, the command waits until all \
                tablets have the rule. Exit code 1: they do not have it yet.

                EXAMPLES
                  tenon keyspace alter accounts --survive city
                  tenon keyspace alter accounts --no-homes
                  tenon keyspace alter ledger --ack majority --force
                  tenon keyspace alter sessions --split-by-load off
                  tenon keyspace alter reports --max-rate 5000 --max-bytes 10GiB --weight 2
                """)

        @OptionGroup var connection: ConnectionOptions
        @OptionGroup var options: PolicyOptions
        @Flag(help: "Remove all homes.")
        var noHomes = false
        @Flag(help: "Remove the order of cities.")
        var noThen = false
        @Flag(help: "Allow replicas in all cities again.")
        var noOnlyIn = false
        @Flag(help: "Remove the copies that exist only for local reads.")
        var noLocalReads = false
        @Flag(help: "Give up an interrupted restore, and let clients use the incomplete data.")
        var endRestore = false
        @Flag(
            help: ArgumentHelp(
                "With --ack majority: lift the rule without the other site, until the next --ack. "
                    + "Meanwhile, the loss of one site can lose acknowledged writes."))
        var force = false
        @OptionGroup var wait: WaitOptions
        @OptionGroup var change: ChangeOptions
        @Argument(help: "The name of the keyspace.")
        var name: String

        func validate() throws {
            try require(
                settings != KeyspaceSettings(),
                "Name a setting to change, for example --survive city.")
            try require(
                !force || settings == KeyspaceSettings(acknowledgement: .majority),
                "--force needs --ack majority, and no other setting.")
            guard !noHomes || options.home.isEmpty, !noThen || options.failover == nil,
                !noOnlyIn || options.onlyIn == nil, !noLocalReads || options.localReadsWithin == nil
            else {
                throw ValidationError("Use either the option with a new value, or its --no- form.")
            }
        }

        private var settings: KeyspaceSettings {
            var settings = options.settings
            if noHomes { settings.homes = [] }
            if noOnlyIn { settings.options.onlyIn = [] }
            if noThen { settings.failover = [] }
            if noLocalReads { settings.localReadsWithin = .zero }
            if endRestore { settings.options.setRestoring(false) }
            return settings
        }

        func run(with client: TenonClient) async throws {
            let order = DirectoryOrder.alterKeyspace(name: name, force ? .lift : settings)
            let effect =
                force
                ? "let one site acknowledge the writes of \(name)" : "change the policy of \(name)"
            let version = try await change.commit(order, client, to: effect)
            let result = "the policy is changed; `tenon explain \(name)` shows the progress"
            guard let rule = settings.acknowledgement else { return try change.conclude(result) }
            change.output.say(result)
            // A plain majority needs no copying, so only a lost site delays it for long.
            let isQuick = rule == .majority && wait.wait == nil && !wait.noWait
            let lines = try await RuleChange(name: name, rule: force ? nil : rule)
                .confirm(with: client, after: version, isQuick ? .short : wait)
            try change.conclude(lines.joined(separator: "\n"), isComplete: !lines.isEmpty)
        }
    }

    struct List: ClientCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "Show the keyspaces.", example: "tenon keyspace list --json")

        @OptionGroup var connection: ConnectionOptions
        @OptionGroup var output: Output

        func run(with client: TenonClient) async throws {
            let directory = try await client.describe()
            let keyspaces = directory.keyspaces.filter { !$0.id.isSystem }
            try output.show(keyspaces.map { KeyspaceRow($0, in: directory) })
        }
    }

    struct Describe: ClientCommand {
        static let configuration = CommandConfiguration(
            commandName: "describe",
            abstract: "Show a keyspace, its policy and its tablets.",
            example: "tenon keyspace describe default")

        @OptionGroup var connection: ConnectionOptions
        @OptionGroup var output: Output
        @Argument(help: "The name of the keyspace.")
        var name: String

        func run(with client: TenonClient) async throws {
            let directory = try await client.describe()
            let keyspace = try directory.requireKeyspace(named: name)
            let tablets = directory.tablets.filter { $0.keyspace == keyspace.id }
                .map { TabletRow($0, in: directory) }
            let row = KeyspaceRow(keyspace, in: directory)
            try output.show(
                row.fields.adding(["tablets": tablets]),
                text: "\(keyspace.name): \(keyspace.replicas) replicas, retention "
                    + "\(row.retention), split above \(row.splitAbove), \(row.state)")
            output.say(keyspace.policyText)
            output.say("split by load: \(keyspace.loadSplits.rawValue)")
            output.say("quota: \(keyspace.quota.text)")
            output.say(directory.safeguards[keyspace.id].text)
            output.say(tablets.table.description)
        }
    }

    struct Drop: ClientCommand {
        static let configuration = CommandConfiguration(
            commandName: "drop",
            abstract: "Delete a keyspace and all its data.",
            example: "tenon keyspace drop accounts --yes")

        @OptionGroup var connection: ConnectionOptions
        @OptionGroup var wait: WaitOptions
        @OptionGroup var change: ChangeOptions
        @Flag(help: "Confirm that all data of the keyspace is deleted.")
        var yes = false
        @Argument(help: "The name of the keyspace.")
        var name: String

        func validate() throws {
            try require(
                yes || change.dryRun, "This deletes all data of \(name). Add --yes to confirm.")
        }

        func run(with client: TenonClient) async throws {
            if change.dryRun {
                let directory = try await client.describe()
                let id = try directory.requireKeyspace(named: name).id
                let tablets = directory.tablets.count { $0.keyspace == id }
                try await change.stop(
                    before: "delete all data of \(name) for good (tablets: \(tablets))",
                    by: .dropKeyspace(name: name), as: GuardedAction(.drop, name), connection,
                    client)
            }
            try await drop(client)
        }

        private func drop(_ client: TenonClient) async throws {
            let before = try await client.describeAtLeader()
            let version = max(before.version, try await client.direct(.dropKeyspace(name: name)))
            let id = before.keyspace(named: name)?.id
            func absentNodes(in directory: Directory) async -> String? {
                let holders = Set(
                    directory.tablets.filter { $0.keyspace == id }
                        .flatMap { $0.voters + $0.learners + $0.target }.map(\.node))
                let absent = await client.awaitDirectory(
                    version, on: directory.nodes.filter { holders.contains($0.id) })
                return absent.isEmpty ? nil : absent.map(\.name).joined(separator: ", ")
            }
            var backups = BackupWait()
            let dropped = try await wait.wait(
                "keyspace \(name) still exists", client, after: version
            ) { directory in
                guard let own = directory.keyspace(named: name), own.isDropped else { return nil }
                try await backups.review(own, in: directory, client)
                let left = directory.tablets.count { $0.keyspace == own.id }
                let cause =
                    directory.backups.isEmpty ? "" : ", after the next round of the backup"
                let absent = await absentNodes(in: directory).map { "; no answer from \($0)" }
                return "\(left) tablets still have to be deleted\(cause)\(absent ?? "")"
            }
            // Even with --no-wait, all nodes that answer refuse clients after this (Rule D2).
            let absent = await absentNodes(in: before)
            try change.conclude("keyspace \(name) is deleted", isComplete: dropped != nil)
            guard let absent else { return }
            Console.note("note: no answer from \(absent); a node deletes its copy when it returns")
        }
    }
}

/// A keyspace as a row of the list.
private struct KeyspaceRow: ListRow, EncodableAsFields {
    static let header = ["keyspace", "survives", "replicas", "retention", "tablets", "state"]

    let keyspace: Directory.Keyspace
    let tablets: Int

    init(_ keyspace: Directory.Keyspace, in directory: Directory) {
        self.keyspace = keyspace
        tablets = directory.tablets.count { $0.keyspace == keyspace.id }
    }

    var state: String { keyspace.state.rawValue }
    var retention: String {
        keyspace.retention == .zero
            ? "the nodes' setting" : "\(keyspace.retention.wholeMilliseconds) ms"
    }

    var splitAbove: String { SplitBound(of: keyspace).text }

    var cells: [String] {
        [
            keyspace.name, keyspace.policy.survive.name, "\(keyspace.replicas)", retention,
            "\(tablets)", state,
        ]
    }

    var fields: JSONFields {
        keyspace.policyFields.adding([
            "id": keyspace.id.rawValue, "name": keyspace.name, "replicas": keyspace.replicas,
            "retentionMs": keyspace.retention == .zero ? nil : keyspace.retention.wholeMilliseconds,
            "splitAboveBytes": keyspace.splitAboveBytes, "splitByLoad": keyspace.loadSplits == .on,
            "splitByLoadMode": keyspace.loadSplits.rawValue,
            "quota": keyspace.quota.json, "state": state, "tablets": tablets,
        ])
    }

}

extension Directory {
    /// Returns a keyspace.
    ///
    /// - Throws: `invalid` with the names of all keyspaces.
    func requireKeyspace(named name: String) throws(TenonError) -> Directory.Keyspace {
        if let keyspace = keyspace(named: name) { return keyspace }
        let names = keyspaces.map(\.name).joined(separator: ", ")
        throw TenonError(
            .invalid, .notApplied, "keyspace \(name) does not exist; the keyspaces are: \(names)")
    }
}
