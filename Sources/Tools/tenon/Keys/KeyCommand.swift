import ArgumentParser
import TenonClient
import TenonCore
import TenonKeys
import TenonOperations
import TenonSecurity
import TenonTerminal
import TenonText
import TenonWire

/// `tenon key`: encryption at rest.
struct KeyCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "key", abstract: "Encrypt the disks and backups, and manage their keys.",
        discussion: """
            Each node needs `tenon serve --master-key`. A cluster that is founded with master keys \
            is encrypted from its start. Changes need the role security.

            EXAMPLE
              tenon key enable
              tenon key recovery create --out recovery.key
              tenon key rotate
            """,
        subcommands: [
            Enable.self, Rotate.self, Rewrap.self, RecoveryKeyCommand.self, Export.self,
            Status.self,
        ])

    private static func lateness(of node: String) -> String {
        "the master key of \(node) gives no answer: keep the node running, and check its key service"
    }

    struct Enable: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "enable",
            abstract: "Encrypt all files of all nodes, while the cluster serves.",
            discussion: """
                Encryption cannot be turned off. If the master key is lost, the data is lost. \
                With another --cipher, an encrypted cluster rewrites its files.

                \(KeyChangeOptions.exitCodes)

                EXAMPLES
                  tenon key enable --dry-run
                  tenon key enable --cipher sm4-gcm
                """)

        @OptionGroup var change: KeyChangeOptions
        @Option(help: "aes-256-gcm or sm4-gcm (default: the present cipher, or aes-256-gcm).")
        var cipher: String?
        @Flag(help: "Go on although nodes are down. They exit if they return without a key.")
        var allowDown = false

        private var chosen: Cipher? { Cipher.allCases.first { $0.name == cipher?.lowercased() } }

        func validate() throws {
            guard cipher == nil || chosen != nil else {
                let names = Cipher.allCases.map(\.name).joined(separator: " or ")
                throw ValidationError("--cipher: write \(names).")
            }
        }

        func run() async throws {
            try await change.connection.withClient { client in
                // This request names the role that the command needs.
                _ = try await client.accessReport()
                let (report, late) = try await client.checkMasterKeys()
                let cipher = chosen ?? report.plan?.cipher ?? .aes256GCM
                let down = report.nodes.filter { $0.status == nil && !allowDown }.map {
                    "\($0.node.name) does not answer: start it, or add --allow-down"
                }
                let obstacles = report.obstacles(to: cipher) + down + late.map(KeyCommand.lateness)
                guard obstacles.isEmpty else {
                    throw InputError("nothing was changed: " + obstacles.joined(separator: "; "))
                }
                guard !change.dryRun else {
                    try await client.rehearseIfKnown(.key(.enable(cipher)))
                    return try change.showIntention(
                        "encrypt the files of \(report.nodes.count) nodes with \(cipher.name)",
                        warnings: change.warnOfSilence(among: report.nodes))
                }
                try change.conclude(with: await change.follow(.enable(cipher), client))
            }
        }
    }

    struct Rotate: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "rotate",
            abstract: "Replace the data keys, and rewrite the files that use the old keys.",
            discussion: """
                Each node deletes an old key as soon as none of its files needs the key. Backups \
                get new keys, too. The recovery key opens them, but an earlier export does not.

                \(KeyChangeOptions.exitCodes)

                EXAMPLES
                  tenon key rotate
                  tenon key rotate accounts --wait 8h
                """)

        @OptionGroup var change: KeyChangeOptions
        @Argument(help: "Replace only the keys of this keyspace, and not those of the logs.")
        var keyspace: String?

        func run() async throws {
            try await change.connection.withClient { client in
                let directory = try await client.encryptedDirectory()
                if let keyspace { _ = try directory.requireKeyspace(named: keyspace) }
                guard !change.dryRun else {
                    try await client.rehearseIfKnown(.key(.rotate(keyspace: keyspace)))
                    return try change.showIntention(
                        "rewrite \(keyspace.map { "the tables of \($0)" } ?? "all files") with "
                            + "new keys on \(directory.nodes.count) nodes",
                        warnings: await change.warnOfSilence(client))
                }
                if directory.custody.recipient == nil,
                    directory.encryption?.exports.isEmpty == false
                {
                    Console.note(
                        "warning: your exports do not open later backups: run `tenon key recovery "
                            + "create --out FILE` once, or `tenon key export --out FILE` "
                            + "after each rotation")
                }
                try change.conclude(with: await change.follow(.rotate(keyspace: keyspace), client))
            }
        }
    }

    struct Rewrap: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "rewrap",
            abstract: "Protect the data keys with the present master key. No data is rewritten.",
            discussion: """
                First add the new master key as the first line of each node's key file, or rotate \
                it in the key service. Destroy the old key only after all nodes have finished. \
                The command also rescues running nodes whose master key is lost. With --dry-run, \
                each node tries its present master key.

                \(KeyChangeOptions.exitCodes) The exit code is also 1 if a node's key file still \
                begins with the same key.
                """,
            example: "tenon key rewrap")

        @OptionGroup var change: KeyChangeOptions

        func run() async throws {
            try await change.connection.withClient { client in
                let plan = try await client.encryptedDirectory().requireEncryption()
                guard !change.dryRun else {
                    try await client.rehearseIfKnown(.key(.rewrap))
                    let (report, late) = try await client.checkMasterKeys()
                    let obstacles =
                        report.obstacles(to: plan.cipher) + late.map(KeyCommand.lateness)
                    guard obstacles.isEmpty else {
                        throw Exit.negative.reporting(
                            "a rewrap would not end: " + obstacles.joined(separator: "; "))
                    }
                    return try change.showIntention(
                        "let \(report.nodes.count) nodes ask for their master key again",
                        warnings: change.warnOfSilence(among: report.nodes))
                }
                let before = try await StatusReport(asking: client).nodes.compactMap(\.status)
                let report = try await change.follow(.rewrap, client)
                try change.conclude(with: report)
                let same = report.nodes.compactMap(\.status).filter { status in
                    let old = before.first { $0.node == status.node }?.encryption?.masterKey
                    return old == status.encryption?.masterKey
                        && old?.hasPrefix(WrappedKey.fileKeyPrefix) == true
                }
                if same.isEmpty, !report.unsettled.isEmpty { throw Exit.negative }
                guard !same.isEmpty else { return }
                throw Exit.negative.reporting(
                    "the master key of \(same.map(\.name).joined(separator: ", ")) is the same as "
                        + "before: keep each key that the table names")
            }
        }
    }

    struct Export: ClientCommand {
        static let configuration = CommandConfiguration(
            commandName: "export",
            abstract: "Write the keys that open the backups to a file.",
            discussion: """
                The file opens backups without the cluster and without the master key. It opens no \
                disk of a node. Keep it secret, and apart from the backups. Export again after \
                each rotation and each new keyspace, or use `tenon key recovery` instead.
                """,
            example: "tenon key export --out backup.keys")

        @OptionGroup var connection: ConnectionOptions
        @Option(help: .file("The new file.")) var out: String
        @OptionGroup var change: ChangeOptions

        func run(with client: TenonClient) async throws {
            let file = try PrivateFile(new: out)
            let directory = try await client.encryptedDirectory()
            if change.dryRun {
                try await change.stop(
                    before: "write the keys of all backups to \(out)", by: .key(.export),
                    as: GuardedAction(.exportKey), connection, client)
            }
            try await client.direct(.key(.export))
            let count = try await save(to: file, directory, client)
            let path = Console.field(out)
            try change.conclude(
                "\(count) keys are in \(path): keep it secret, and apart from the backups")
            guard directory.epoch > .first else { return }
            Console.note(
                "note: keep the exports from before the recovery, because the cluster may have "
                    + "lost keys; give --keys once for each file")
        }

        /// The most attempts while the directory's leader or the keys change.
        private static let attemptsMax = 3

        /// Writes the keys, and only then lets them count as exported. Returns their number.
        private func save(to file: PrivateFile, _ directory: Directory, _ client: TenonClient)
            async throws -> Int
        {
            for _ in 0..<Self.attemptsMax {
                let keys = try await client.keys(.beginExport)
                try file.write(KeyExport.text(of: keys, cluster: directory.cluster).revealed)
                let confirmed = try await client.keys(.confirmExport)
                if confirmed.map(\.id) == keys.map(\.id) { return keys.count }
            }
            throw TenonError(
                .unavailable, .unknown, "the cluster has not confirmed \(out): export again")
        }
    }

    struct Status: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "status",
            abstract: "Show how far each node has encrypted its files.",
            discussion: """
                Each node first tries its master key. The exit code is 1 if the cluster is not \
                encrypted, or if a node has not finished, could not start again, or needs an old \
                master key.
                """,
            example: "tenon key status --json")

        @OptionGroup var connection: ConnectionOptions
        @OptionGroup var output: Output

        func run() async throws {
            try await connection.withClient(isOrder: false) { client in
                let (report, late) = try await client.checkMasterKeys()
                output.show(json: report.json, text: report.text)
                for node in late { Console.error(KeyCommand.lateness(of: node)) }
                guard report.plan != nil, report.unsettled.isEmpty, late.isEmpty else {
                    throw Exit.negative
                }
            }
        }
    }
}
