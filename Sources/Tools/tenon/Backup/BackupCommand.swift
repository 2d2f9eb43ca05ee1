import ArgumentParser
import FoundationEssentials
import TenonBackup
import TenonClient
import TenonKeys
import TenonTerminal
import TenonText
import TenonWire

/// `tenon backup`: the agent of a backup, and the care of its files.
struct BackupCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "backup", abstract: "Copy a cluster to a folder or to an S3 store.",
        discussion: """
            A location is a folder, or s3://BUCKET/PATH. S3 needs AWS_ACCESS_KEY_ID and \
            AWS_SECRET_ACCESS_KEY, or a profile in ~/.aws with a key or a credential_process. \
            AWS_PROFILE, AWS_ENDPOINT_URL, AWS_REGION, AWS_SESSION_TOKEN, \
            AWS_S3_ADDRESSING_STYLE, AWS_CA_BUNDLE, HTTPS_PROXY and NO_PROXY are optional.

            EXAMPLES
              tenon backup run --to /srv/backup
              tenon backup list --from s3://bank/tenon
            """,
        subcommands: [Run.self, List.self, Verify.self, Audit.self, Prune.self, End.self])
}

/// The location of an existing backup.
struct BackupLocation: ParsableArguments {
    @Option(help: ArgumentHelp("The backup: a folder, or s3://BUCKET/PATH.", valueName: "location"))
    var from: String
    @Option(
        parsing: .singleValue,
        help: .file(
            "The recovery key or a key export, if the backup is encrypted. May be repeated."))
    var keys: [String] = []

    /// - Parameter stored: the content of ``keys``, if the caller has read it.
    func target(_ stored: StoredKeys? = nil) async throws -> any BackupTarget {
        try await BackupLocation.target(at: from, openedBy: stored ?? StoredKeys(paths: keys))
    }

    /// Returns an existing backup, which may be encrypted.
    static func target(at location: String, openedBy keys: StoredKeys) async throws
        -> any BackupTarget
    {
        try await target(at: location).unlocked(by: keys) { Console.note("warning: " + $0) }
    }

    /// Returns the target at a location. Its warnings go to standard error.
    static func target(at location: String) throws -> any BackupTarget {
        try backupTarget(at: location, environment: ProcessInfo.processInfo.environment) {
            Console.note("warning: " + $0)
        }
    }

    /// Runs `body` with the manifests of the backup. Errors become messages and exit codes.
    func withCatalog(
        _ detail: Catalog.Detail = .outline,
        _ body: (inout Catalog, any BackupTarget) async throws -> Void
    ) async throws {
        try await reportingErrors(isOrder: false) {
            let target = try await target()
            var catalog = try await Catalog.existing(detail, in: target)
            try await catalog.learnKeys(from: target)
            try await body(&catalog, target)
        }
    }
}

extension BackupCommand {
    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "Show the times that a backup can restore.",
            discussion: "The exit code is 1 if the agent has found a damaged or missing file.",
            example: "tenon backup list --from /srv/backup")

        @OptionGroup var location: BackupLocation
        @OptionGroup var output: Output

        private typealias Window = (keyspace: String?, versions: ClosedRange<Timestamp>)

        func run() async throws {
            try await location.withCatalog { catalog, _ in
                let windows: [Window] = ([nil] + catalog.keyspaceNames).flatMap { name in
                    catalog.windows(of: name).map { (name, $0) }
                }
                for name in catalog.damaged {
                    Console.note("warning: " + catalog.problem(with: name))
                }
                try output.show(fields(catalog, windows), text: text(catalog, windows))
                guard let damage = catalog.knownDamage else { return }
                throw Exit.negative.reporting(
                    "\(damage), so some of these times cannot be restored: see `tenon backup verify`"
                )
            }
        }

        private func text(_ catalog: Catalog, _ windows: [Window]) -> String {
            let rows = windows.map {
                [$0.keyspace ?? "(all)", $0.versions.lowerBound.text, $0.versions.upperBound.text]
            }
            let table = TextTable(header: ["keyspace", "from", "through"], rows: rows)
            let rounds = BackupCommand.text(ofRounds: catalog.rounds)
            return "cluster \(catalog.cluster ?? .none): \(rounds), "
                + "\(ByteSize.rounded(UInt64(catalog.bytes)))\n\n"
                + (rows.isEmpty ? catalog.reasonForNoWindow : table.description)
        }

        private func fields(_ catalog: Catalog, _ windows: [Window]) -> JSONFields {
            let rows = windows.map { keyspace, versions -> JSONFields in
                [
                    "keyspace": keyspace, "from": versions.lowerBound.text,
                    "through": versions.upperBound.text,
                    "fromVersion": versions.lowerBound.rawValue,
                    "throughVersion": versions.upperBound.rawValue,
                ]
            }
            return [
                "cluster": "\(catalog.cluster ?? .none)", "rounds": catalog.rounds,
                "bytes": catalog.bytes, "windows": rows, "damaged": catalog.damaged,
            ]
        }
    }

    private static func text(ofRounds count: Int) -> String {
        count == 1 ? "1 round" : "\(count) rounds"
    }

    struct Verify: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "verify",
            abstract: "Read all files of a backup, and check their digests.",
            discussion: """
                The exit code is 1 if a file is damaged or missing, or if the last round cannot be \
                restored with its access rules.
                """,
            example: "tenon backup verify --from /srv/backup")

        @OptionGroup var location: BackupLocation
        @Flag(help: "Accept a backup without access rules.") var withoutAccessRules = false
        @OptionGroup var output: Output

        func run() async throws {
            try await location.withCatalog(.files) { catalog, target in
                let rounds = catalog.rounds
                let problems = try await catalog.verify(in: target, needsRules: !withoutAccessRules)
                {
                    Console.progress("\($0) of \(BackupCommand.text(ofRounds: rounds))")
                }
                Console.progressEnded()
                let answer: JSONFields = ["rounds": rounds, "problems": problems]
                let size = ByteSize.rounded(UInt64(catalog.bytes))
                try output.show(
                    answer, text: problems.isEmpty ? "all files are whole: \(size)" : nil)
                for problem in problems { Console.error(problem) }
                guard problems.isEmpty else { throw Exit.negative }
            }
        }
    }

    struct Prune: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "prune",
            abstract: "Remove the rounds that only old times need.",
            discussion: """
                A legal hold forbids this, and the two-person rule can. So the command asks the \
                backup's cluster.
                """,
            example: "tenon backup prune --from /srv/backup --keep 30d --dry-run")

        @OptionGroup var location: BackupLocation
        @Option(help: .time("The time before the end of the backup that stays restorable."))
        var keep: TimeOption
        @Flag(help: "If the cluster is gone, follow the holds of the backup's last round.")
        var withoutCluster = false
        @Flag(help: "Only count the rounds.") var dryRun = false
        @OptionGroup var connection: ConnectionOptions
        @OptionGroup var output: Output

        /// Returns the directory of the named cluster, if this client sees all its safeguards.
        private func presentDirectory() async -> Directory? {
            var configuration = connection.identity
            if let timeout = connection.timeout { configuration.timeout = timeout.duration }
            guard connection.hasEndpoints,
                let client = try? TenonClient(
                    endpoints: connection.parsedEndpoints(), configuration: configuration)
            else { return nil }
            let directory = try? await client.describeAtLeader()
            let hasDuty = directory?.keyspace(.audit) != nil || directory?.isClipped == false
            await client.shutdown()
            return hasDuty || directory?.backups.isEmpty == false ? directory : nil
        }

        func run() async throws {
            try await location.withCatalog { catalog, target in
                let (count, all) = (
                    catalog.obsoleteRounds(keeping: keep.span), catalog.rounds
                )
                if count > 0 {
                    let present = await presentDirectory()
                    try await catalog.requireLeave(toKeep: keep.span, in: target, by: present)
                    guard present?.cluster == catalog.cluster || withoutCluster else {
                        throw InputError(
                            "no round was removed, because the backup's cluster does not show its "
                                + "legal holds: give its --endpoints, as a principal with a duty; "
                                + "if the cluster is gone, give --without-cluster")
                    }
                    try await catalog.requireWholeEnd(in: target)
                }
                if !dryRun, count > 0 { try await catalog.remove(rounds: count, from: target) }
                let rounds = BackupCommand.text(ofRounds: all)
                let answer: JSONFields = ["dryRun": dryRun, "removed": count, "rounds": all]
                try output.show(
                    answer, text: "\(dryRun ? "would remove" : "removed") \(count) of \(rounds)")
            }
        }
    }

    struct End: ClientCommand {
        static let configuration = CommandConfiguration(
            commandName: "end",
            abstract: "Make the cluster forget a backup. The files stay.",
            discussion: """
                The cluster then holds no history for the backup, its alert ends, and its agent \
                stops.
                """,
            example: "tenon backup end main")

        @OptionGroup var connection: ConnectionOptions
        @OptionGroup var change: ChangeOptions
        @Argument(help: "The name of the backup.") var name: String

        func run(with client: TenonClient) async throws {
            let names = try await client.describe(notBefore: .zero).backups.map(\.name)
            guard names.contains(name) else {
                throw InputError(
                    "the cluster has no backup \(name); it has: \(names.joined(separator: ", "))"
                )
            }
            try await change.commit(.backup(.end(name)), client, to: "end the backup \(name)")
            try change.conclude("the backup \(name) has ended")
        }
    }
}
