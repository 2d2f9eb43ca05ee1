import ArgumentParser
import Glibc
import TenonClient
import TenonCore
import TenonEtcd
import TenonSecurity
import TenonText

/// `tenon-gateway snapshot`.
struct Snapshot: ParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Check and restore the files that `etcdctl snapshot save` gets from a gateway.",
        discussion: """
            etcd, `etcdctl snapshot status` and `etcdutl` cannot open these files. The exit code \
            is 1 for a refused file or keyspace, and 2 for a failure of the cluster.

            EXAMPLES
              etcdctl snapshot save nightly.db
              tenon-gateway snapshot status nightly.db
              tenon-gateway snapshot restore nightly.db --keyspace etcd2
            """, subcommands: [Status.self, Restore.self])

    /// `tenon-gateway snapshot status`.
    struct Status: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Check a whole snapshot, and count its keys and leases.")

        @OptionGroup var options: SnapshotOptions

        func run() throws { options.show(try SnapshotReader.verify(options.source()), "intact") }
    }

    /// `tenon-gateway snapshot restore`.
    struct Restore: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Restore a snapshot into a keyspace that has never had a key.",
            discussion: """
                Keys keep their revisions and leases, and each lease begins its TTL anew. \
                Gateways wait until the restore is complete. After an interruption, repeat it.
                """)

        @OptionGroup var options: SnapshotOptions
        @OptionGroup var cluster: ClusterOptions

        @Option(
            help: ArgumentHelp(
                "Skip so many revisions, so that running clients list again.", valueName: "count"))
        var bumpRevision = SnapshotRestore.defaultGap

        func validate() throws {
            guard (0...1 << 50).contains(bumpRevision) else {
                throw ValidationError("Give --bump-revision a number from 0 to 2^50.")
            }
        }

        func run() async throws {
            let client = try cluster.connect()
            var code = ExitCode.success
            do {
                try await restore(through: client)
            } catch {
                MigrationOptions.note("Error: \(error)")
                code = ExitCode(error is SnapshotProblem ? 1 : 2)
            }
            await client.shutdown()
            if code != .success { throw code }
        }

        private func restore(through client: TenonClient) async throws {
            let restore = try SnapshotRestore(options.source())
            let keyspace = try await KeyspaceTransfer.open(client, keyspace: cluster.keyspace)
            var shown = ContinuousClock.now
            try await restore.run(into: keyspace, gap: bumpRevision) { count in
                guard .now - shown >= .seconds(1) else { return }
                shown = .now
                MigrationOptions.note("restored \(count) of \(restore.summary.keys) keys")
            }
            options.show(restore.summary, "restored into \(cluster.keyspace)")
        }
    }
}

/// The file and the output of the commands for snapshots.
struct SnapshotOptions: ParsableArguments {
    private static let readBytes = 1 << 20

    @Argument(help: "The snapshot.") var file: String
    @Flag(help: "Print the result as JSON.") var json: Bool = false

    /// Opens the file until the process ends.
    func source() throws -> SnapshotReader.Source {
        let descriptor = unsafe open(file, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw lastFailure }
        return { offset in
            var bytes = [UInt8](repeating: 0, count: Self.readBytes)
            let count = unsafe pread(descriptor, &bytes, Self.readBytes, offset)
            guard count >= 0 else { throw lastFailure }
            return Array(bytes[..<count])
        }
    }

    /// Prints the result.
    func show(_ summary: SnapshotSummary, _ state: String) {
        let (revision, keys, leases) = (summary.revision, summary.keys, summary.leases.count)
        let object: JSON = [
            "revision": .integer(revision), "keys": .integer(keys), "leases": .integer(leases),
            "sha256": .string(summary.digest.hexadecimalText),
        ]
        let line = "\(state): revision \(revision), keys \(keys), leases \(leases)"
        print(TerminalText.field(json ? object.text : line))
    }

    private var lastFailure: SnapshotProblem {
        let reason = unsafe String(cString: strerror(errno))
        return SnapshotProblem("\(file) cannot be read: \(reason): name a regular file")
    }
}
