import ArgumentParser
import TenonClient
import TenonCore
import TenonKeys
import TenonOperations
import TenonSecurity
import TenonTerminal
import TenonText
import TenonWire

/// `tenon key recovery`: the key that opens all backups.
struct RecoveryKeyCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "recovery", abstract: "Manage the one key that opens all later backups.",
        discussion: """
            Agents store each key of a backup in the backup, encrypted for the recovery key. The \
            cluster never gets the private key. Under the two-person rule, a change needs \
            `tenon approval give export-key`.

            EXAMPLE
              tenon key recovery create --out recovery.key
              tenon restore --from /srv/backup --keys recovery.key
            """,
        subcommands: [Create.self, Use.self, Show.self])

    struct Create: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "create",
            abstract: "Write a new recovery key to a file, and let the cluster use it.",
            discussion: """
                Keep the file offline, and apart from the backups. The exit code is 1 if a node \
                has not confirmed the key.
                """,
            example: "tenon key recovery create --out recovery.key")

        @OptionGroup var options: RecoveryKeyOptions
        @Option(help: .file("The new file.")) var out: String

        func run() async throws {
            try await options.change.connection.withClient { client in
                let file = try PrivateFile(new: out)
                guard try await options.prepare(for: nil, client) else { return }
                try file.write(RecoveryKey().text().revealed)
                do {
                    // The cluster gets only a key that its durable file gives back.
                    try await options.set(RecoveryKey(path: file.path), in: out, client)
                } catch let error where !(error is ExitCode) {
                    Console.note("keep \(out), and repeat with `tenon key recovery set \(out)`")
                    throw error
                }
            }
        }
    }

    struct Use: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "set", abstract: "Let the cluster use an existing recovery key.",
            discussion: "The exit code is 1 if a node has not confirmed the key.",
            example: "tenon key recovery set recovery.key")

        @OptionGroup var options: RecoveryKeyOptions
        @Argument(help: "A private RSA key in PEM, with at least 3072 bits.") var file: String

        func run() async throws {
            try await options.change.connection.withClient { client in
                let key = try RecoveryKey(path: file)
                guard try await options.prepare(for: key, client) else { return }
                try await options.set(key, in: file, client)
            }
        }
    }

    struct Show: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "show",
            abstract: "Show the cluster's recovery key, and the key of each backup.",
            discussion: """
                The exit code is 1 if the cluster has no recovery key, or if the file has another one.
                """,
            example: "tenon key recovery show --check recovery.key")

        @OptionGroup var connection: ConnectionOptions
        @Option(help: .file("Compare a stored key with the cluster's."))
        var check: String?
        @OptionGroup var output: Output

        func run() async throws {
            try await connection.withClient(isOrder: false) { client in
                let stored = try check.map { try RecoveryKey(path: $0).recipient.fingerprint }
                // This request fails for a principal from which the directory hides the key.
                _ = try await client.keys(.list)
                let custody = try await client.describeAtLeader().custody
                try output.show(fields(custody), text: text(custody))
                guard let present = custody.recipient?.fingerprint else { throw Exit.negative }
                guard let check, let stored, stored != present else { return }
                throw Exit.negative.reporting("\(check) has another recovery key: \(stored)")
            }
        }

        private func text(_ custody: KeyCustody) -> String {
            guard let key = custody.recipient else {
                return "the cluster has no recovery key: see `tenon key recovery create`"
            }
            let rows = custody.places.map { [$0.agent, $0.generation == 0 ? "-" : $0.recoveryKey] }
            let table = TextTable(header: ["backup", "recovery key"], rows: rows)
            return "recovery key \(key.fingerprint), since "
                + WallTime(milliseconds: key.generation).secondsText
                + (rows.isEmpty ? "" : "\n\(table)")
        }

        private func fields(_ custody: KeyCustody) -> JSONFields {
            let backups = custody.places.map { place -> JSONFields in
                [
                    "host": place.host, "location": place.location,
                    "recoveryKey": place.generation == 0 ? nil : place.recoveryKey,
                ]
            }
            return [
                "recoveryKey": custody.recipient?.fingerprint,
                "sinceMs": custody.recipient?.generation, "backups": backups,
            ]
        }
    }
}

/// The options and the steps of a command that sets the recovery key.
struct RecoveryKeyOptions: ParsableArguments {
    @OptionGroup var change: KeyChangeOptions
    @Flag(help: "Replace the present recovery key. It then stops opening the running backups.")
    var replace = false

    /// Throws if the cluster would refuse a key. Returns false at the end of a dry run.
    ///
    /// - Parameter key: nil for a new key.
    func prepare(for key: RecoveryKey?, _ client: TenonClient) async throws -> Bool {
        let directory = try await client.encryptedDirectory()
        let present = directory.custody.recipient?.fingerprint
        if key == nil || present != key?.recipient.fingerprint {
            if let present, !replace {
                throw InputError("the cluster has recovery key \(present): add --replace")
            }
            try await change.connection.requireApproval(of: GuardedAction(.exportKey), client)
        }
        if change.dryRun {
            try change.showIntention("let this recovery key open all later backups")
        }
        return !change.dryRun
    }

    /// Gives the order. Throws ``Exit/negative`` unless all nodes confirm it.
    func set(_ key: RecoveryKey, in file: String, _ client: TenonClient) async throws {
        let report = try await change.follow(.custody(.setRecipient(key.recipient)), client)
        let (name, late) = (key.recipient.fingerprint, report.unfinished.map(\.node.name))
        let fields: JSONFields = ["recoveryKey": name, "file": file, "unconfirmed": late]
        let text =
            "recovery key \(name) opens each backup from its next round on\n"
            + "keep \(Console.field(file)) offline, and apart from the backups"
        try change.output.show(fields, text: text)
        if replace {
            Console.note(
                "note: store the new key NOW: unless a legal hold exists, the former key stops "
                    + "opening each backup at its next round. Keep it for ended backups, and for "
                    + "rounds from before a recovery. If it was exposed, run `tenon key rotate`")
        }
        guard !late.isEmpty else { return }
        throw Exit.negative.reporting(
            "\(late.joined(separator: ", ")) did not confirm the key, and a recovery from there would "
                + "forget it: see `tenon key status`")
    }
}
