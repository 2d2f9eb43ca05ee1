import ArgumentParser
import TenonAudit
import TenonClient
import TenonCore
import TenonOperations
import TenonSecurity
import TenonTerminal
import TenonText
import TenonWire

extension KeyspaceCommand {
    /// `tenon keyspace destroy`: drops a keyspace, destroys its keys, and writes a certificate.
    struct Destroy: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "destroy",
            abstract: "Delete a keyspace, destroy its keys, and write a signed certificate.",
            discussion: """
                Afterwards, no key of the cluster opens the keyspace's files or backups. The \
                command needs an encrypted cluster, and the role security. It also destroys the \
                keys of a keyspace that was dropped earlier.

                The command removes the keyspace's wrapped keys from the backups of this host. The \
                certificate names each other backup, and each restored copy of the keyspace.

                The exit code is 1 if a node has not finished. That node continues by itself, and \
                `tenon purge certify` then writes a complete certificate.

                EXAMPLES
                  tenon keyspace destroy accounts --dry-run
                  tenon keyspace destroy accounts --yes --out accounts.destroyed.json
                """)

        @OptionGroup var change: KeyChangeOptions
        @OptionGroup var backups: ReachableBackups
        @Flag(help: "Confirm that the keyspace and its backups become unreadable.") var yes = false
        @Option(help: .file("The new file for the certificate (default: NAME.destroyed.json)."))
        var out: String?
        @Option(help: "The number of the keyspace, if dropped keyspaces had the same name.")
        var number: UInt32?
        @Argument(help: "The name of the keyspace.") var name: String

        func validate() throws {
            try require(
                yes || change.dryRun,
                "This destroys all data of \(name), also in backups. Add --yes to confirm.")
        }

        func run() async throws {
            try await change.connection.withClient { client in
                let directory = try await client.encryptedDirectory()
                let keys = try await client.keys(.list)
                let id = try await find(in: directory, keys, client)
                let reachable = try await backups.locations(of: directory.cluster)
                let file = try PrivateFile(new: out ?? "\(name).destroyed.json")
                guard !change.dryRun else {
                    let copies = RemainingCopies(of: id, named: name, in: directory, keys: keys)
                    for copy in copies.otherKeyspaces { Console.note("would remain: " + copy) }
                    return try await rehearse(id, client)
                }
                let report = try await change.follow(.destroy(keyspace: name, id), client)
                do {
                    try await Certifier(change.connection, client, report, reachable: reachable)
                        .issue(for: name, id, to: file, change.output)
                } catch let error where !(error is ExitCode) {
                    throw Exit.negative.reporting(
                        "\(name) is being destroyed, but has no certificate (\(error)): run "
                            + "`tenon purge certify \(name)`")
                }
            }
        }

        private func rehearse(_ id: KeyspaceID, _ client: TenonClient) async throws {
            let action = GuardedAction(.destroy, name).bound(to: id)
            let warnings = await change.warnOfSilence(client)
            let intention =
                "delete keyspace \(name) (number \(id)), and destroy the keys of its files and backups"
            let verdict = try await change.connection.verdict(on: action, client)
            if verdict.isAllowed {
                try await client.rehearseIfKnown(.key(.destroy(keyspace: name, id)))
            }
            try change.showIntention(
                intention, warnings: warnings,
                adding: ["allowed": verdict.isAllowed, "reason": verdict.text])
            change.output.say(verdict.text)
            guard verdict.isAllowed else { throw Exit.negative }
        }

        private func find(in directory: Directory, _ keys: [KeyRecord], _ client: TenonClient)
            async throws -> KeyspaceID
        {
            let plan = try directory.requireEncryption()
            let found = directory.everyKeyspace(named: name, keys: keys)
                .filter { !plan.isDestroyed($0) && $0.rawValue == number ?? $0.rawValue }
            guard let id = found.first else {
                if let id = try await forgotten(in: directory, keys, client) {
                    Console.note("warning: the cluster no longer knows the name of keyspace \(id)")
                    return id
                }
                throw InputError(
                    plan.destructions.contains { $0.name == name }
                        ? "\(name) is destroyed already: see `tenon purge certify \(name)`"
                        : "there is no such keyspace of users: see `tenon keyspace list`, "
                            + "or give the --number of a keyspace that was dropped long ago")
            }
            guard found.count == 1 else {
                throw InputError(
                    "the keyspaces \(found) have had the name \(name), the newest one last: "
                        + "choose one with --number")
            }
            return id
        }

        /// Returns `--number` if it belongs to a dropped keyspace whose name the cluster has lost.
        private func forgotten(in directory: Directory, _ keys: [KeyRecord], _ client: TenonClient)
            async throws -> KeyspaceID?
        {
            guard let id = number.map({ KeyspaceID($0) }), !id.isSystem else { return nil }
            let deeds = directory.custody.dropped + (directory.encryption?.destructions ?? [])
            let known = directory.keyspaces.map(\.id) + keys.map(\.keyspace) + deeds.map(\.keyspace)
            let last = max(try await client.accessReport().rules.lastKeyspace, .default)
            return id <= last && !known.contains(id) ? id : nil
        }
    }
}
