import ArgumentParser
import Foundation
import TenonBackup
import TenonClient
import TenonKeys
import TenonSecurity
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
            AWS_S3_ADDRESSING_STYLE and AWS_CA_BUNDLE are optional.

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
        help: ArgumentHelp(
            "The file from `tenon key export`, if the backup is encrypted.", valueName: "file"))
    var keys: String?

    func target() async throws -> any BackupTarget {
        let records = try keys.map { try KeyExport.read($0) } ?? []
        return try await BackupLocation.target(at: from).unlocked(with: records) {
            Console.note("warning: " + $0)
        }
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
            try await body(&catalog, target)
        }
    }
}

extension BackupCommand {
    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Show the times that a backup can restore.",
            discussion: "EXAMPLE\n  tenon backup list --from /srv/backup")

        @OptionGroup var location: BackupLocation
        @Flag(help: "Print JSON.") var json = false

        private typealias Window = (keyspace: String?, versions: ClosedRange<Timestamp>)

        func run() async throws {
            try await location.withCatalog { catalog, _ in
                let windows: [Window] = ([nil] + catalog.keyspaceNames).flatMap { name in
                    catalog.windows(of: name).map { (name, $0) }
                }
                for name in catalog.damaged {
                    Console.note("warning: \(name) is damaged or missing")
                }
                print(json ? self.json(catalog, windows).text : text(catalog, windows))
            }
        }

        private func text(_ catalog: Catalog, _ windows: [Window]) -> String {
            let rows = windows.map {
                [$0.keyspace ?? "(all)", $0.versions.lowerBound.text, $0.versions.upperBound.text]
            }
            let table = TextTable(header: ["keyspace", "from", "through"], rows: rows)
            return "cluster \(catalog.cluster ?? .none): \(catalog.rounds) rounds, "
                + "\(ByteSize.rounded(UInt64(catalog.bytes)))\n\n"
                + (rows.isEmpty ? "the first full backup is not complete yet" : table.description)
        }

        private func json(_ catalog: Catalog, _ windows: [Window]) -> JSON {
            let rows = windows.map { keyspace, versions -> JSON in
                [
                    "keyspace": keyspace.map(JSON.string) ?? .null,
                    "from": .string(versions.lowerBound.text),
                    "through": .string(versions.upperBound.text),
                    "fromVersion": .integer(versions.lowerBound.rawValue),
                    "throughVersion": .integer(versions.upperBound.rawValue),
                ]
            }
            return [
                "cluster": .string("\(catalog.cluster ?? .none)"),
                "rounds": .integer(catalog.rounds), "bytes": .integer(catalog.bytes),
                "windows": .array(rows), "damaged": .strings(catalog.damaged),
            ]
        }
    }

    struct Verify: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Read all files of a backup, and check their digests.",
            discussion: """
                The exit code is 1 if a file is damaged or missing, or if the last round cannot be \
                restored.

                EXAMPLE
                  tenon backup verify --from /srv/backup
                """)

        @OptionGroup var location: BackupLocation
        @Flag(help: "Print JSON.") var json = false

        func run() async throws {
            try await location.withCatalog(.files) { catalog, target in
                let rounds = catalog.rounds
                let problems = try await catalog.verify(in: target) {
                    Console.progress("\($0) of \(rounds) rounds")
                }
                Console.progressEnded()
                if json {
                    print(
                        (["rounds": .integer(rounds), "problems": .strings(problems)] as JSON).text)
                } else if problems.isEmpty {
                    print("all files are whole: \(ByteSize.rounded(UInt64(catalog.bytes)))")
                }
                for problem in problems { Console.error(problem) }
                guard problems.isEmpty else { throw Exit.negative }
            }
        }
    }

    struct Prune: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Remove the rounds that only old times need.",
            discussion: "EXAMPLE\n  tenon backup prune --from /srv/backup --keep 30d --dry-run")

        @OptionGroup var location: BackupLocation
        @Option(
            help: ArgumentHelp(
                "The time before the end of the backup that stays restorable.", valueName: "time"))
        var keep: TimeOption
        @Flag(help: "Only count the rounds.") var dryRun = false

        func run() async throws {
            try await location.withCatalog { catalog, target in
                let (count, all) = (
                    catalog.obsoleteRounds(keeping: keep.span), catalog.rounds
                )
                if !dryRun, count > 0 { try await catalog.remove(rounds: count, from: target) }
                print("\(dryRun ? "would remove" : "removed") \(count) of \(all) rounds")
            }
        }
    }

    struct End: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Make the cluster forget a backup. The files stay.",
            discussion: """
                The cluster then holds no history for the backup, its alert ends, and its agent \
                stops.

                EXAMPLE
                  tenon backup end main
                """)

        @OptionGroup var connection: ConnectionOptions
        @Argument(help: "The name of the backup.") var name: String

        func run() async throws {
            try await connection.withClient { client in
                let names = try await client.describe(notBefore: .zero).backups.map(\.name)
                guard names.contains(name) else {
                    throw InputError(
                        "the cluster has no backup \(name); it has: \(names.joined(separator: ", "))"
                    )
                }
                try await client.direct(.backup(.end(name)))
                print("the backup \(name) has ended")
            }
        }
    }
}
