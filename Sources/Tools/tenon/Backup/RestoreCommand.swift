import ArgumentParser
import TenonBackup
import TenonClient
import TenonKeys
import TenonTerminal
import TenonText
import TenonWire

/// `tenon restore`: writes a second of a backup to a running cluster.
struct RestoreCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "restore",
        abstract: "Restore a backup into a new cluster, or beside a live keyspace.",
        discussion: """
            Without --keyspace, the cluster must be new and empty. The command then restores all \
            keyspaces and the access rules. The command checks the files before its first write. \
            At the end, the command reads all data back. Until then, the keyspaces refuse other \
            clients. Restored values have new, higher versions. If the command would leave \
            something out, it stops before its first write, and names the option that accepts this.

            EXAMPLES
              tenon restore --from /srv/backup
              tenon restore --from s3://bank/tenon --keys recovery.key
              tenon restore --from /srv/backup --at 2026-11-23T09:14:59Z \\
                --keyspace accounts --into accounts-before
            """)

    @OptionGroup var location: BackupLocation
    @OptionGroup var connection: ConnectionOptions
    @Option(help: .time("A time with its zone, or a version (default: the last round)."))
    var at: String?
    @Option(help: "Restore only this keyspace.") var keyspace: String?
    @Option(help: "The name of the restored keyspace (default: its old name).") var into: String?
    @Option(
        parsing: .singleValue,
        help: ArgumentHelp("Leave out this keyspace. May be repeated.", valueName: "keyspace"))
    var without: [String] = []
    @Flag(help: "Restore an encrypted backup into a cluster without encryption.")
    var allowPlain = false
    @Flag(help: "Continue an interrupted restore.") var resume = false
    @Flag(help: "Use the default placement, if the cluster lacks the cities of a policy.")
    var withoutPolicies = false
    @Flag(help: "Keep the access rules of the cluster, instead of restoring them.")
    var withoutAccessRules = false
    @Flag(help: "Accept that the two-person rule and its covers are not restored.")
    var withoutApprovals = false
    @Flag(help: "With --keyspace: restore all values without their TTLs, also expired ones.")
    var withoutTtls = false
    @Flag(help: "Leave out the values that have expired since.") var skipExpired = false
    @Flag(
        help: "Restore although the cluster's time is behind the backup, so that versions go back.")
    var allowOlderVersions = false
    @Flag(help: "Check the files, the policies and your rights, but write nothing.") var dryRun =
        false
    @OptionGroup var output: Output

    func validate() throws {
        if let at, Timestamp(moment: at) == nil {
            throw ValidationError(
                "--at \(at): write a time with its zone, such as 2026-11-23T09:14:59Z or "
                    + "2026-11-23T17:14:59+08:00.")
        }
        try require(into == nil || keyspace != nil, "--into needs --keyspace.")
        // Locks and sessions of all keyspaces would never end.
        try require(!withoutTtls || keyspace != nil, "--without-ttls needs --keyspace.")
        try require(!withoutTtls || !skipExpired, "Give either --without-ttls or --skip-expired.")
        try require(without.isEmpty || keyspace == nil, "Give either --keyspace or --without.")
        try require(
            into.map(Limits.isName) ?? true, "--into needs a name of letters, digits, - and _.")
    }

    private func options() throws -> Restore.Options {
        var options = Restore.Options()
        options.version = at.flatMap(Timestamp.init(moment:))
        options.keyspace = keyspace.map { ($0, into ?? $0) }
        (options.resumes, options.keepsPolicies) = (resume, !withoutPolicies)
        (options.omitted, options.allowsPlain) = (without, allowPlain)
        options.keepsRules = !withoutAccessRules
        options.omitsApprovals = withoutApprovals
        options.allowsOlderVersions = allowOlderVersions
        options.expiry = withoutTtls ? .removeLifetimes : skipExpired ? .skip : .refuse
        options.credential = try connection.credential()
        return options
    }

    func run() async throws {
        try await connection.withClient(defaultTimeout: .seconds(60)) { client in
            defer { Console.progressEnded() }
            let watch = Stopwatch()
            let stored = try StoredKeys(paths: location.keys)
            let target = try await location.target(stored)
            var options = try options()
            options.recipient = try await target.newestRecipient(among: stored)
            let restore = try await Restore(
                from: target, to: client, options, progress: Console.progress)
            guard !dryRun else {
                let notes = try await restore.runDry(progress: Console.progress)
                try show([], of: restore, seconds: watch.seconds)
                for note in notes { Console.note("note: " + note) }
                return
            }
            do {
                let (keyspaces, notes) = try await restore.run(progress: Console.progress)
                try show(keyspaces, of: restore, seconds: watch.seconds)
                for note in notes { Console.note("note: " + note) }
            } catch {
                Console.progressEnded()
                Console.error("\(error)")
                let name = into ?? keyspace ?? "NAME"
                if keyspace != nil, (error as? TenonError)?.kind == .denied {
                    Console.note(
                        "a restore needs the verbs write and scan for all keys of \(name): the role "
                            + "security can give them with `tenon access grant PRINCIPAL all-data`")
                }
                Console.note(
                    "the restore is incomplete: repeat it with --resume --at \(restore.version)")
                Console.note(
                    "a keyspace that is being restored refuses clients; to give up, run "
                        + "`tenon keyspace drop \(name) --yes`, or keep its incomplete data with "
                        + "`tenon keyspace alter \(name) --end-restore`")
                throw Exit.unknown
            }
        }
    }

    private func show(_ keyspaces: [Restore.Restored], of restore: Restore, seconds: Double) throws
    {
        Console.progressEnded()
        let rows = keyspaces.map { keyspace -> JSONFields in
            [
                "name": keyspace.name, "records": keyspace.records, "bytes": keyspace.bytes,
                "expired": keyspace.expired, "digest": "\(keyspace.digest)",
            ]
        }
        let answer: JSONFields = [
            "time": restore.version.text, "version": restore.version.rawValue,
            "seconds": JSON.decimal(seconds, digits: 3), "keyspaces": rows,
        ]
        try output.show(answer, text: text(keyspaces, at: restore.version.text, seconds: seconds))
    }

    private func text(_ keyspaces: [Restore.Restored], at time: String, seconds: Double) -> String {
        guard !dryRun else { return "\(time) can be restored" }
        let rows = keyspaces.map {
            [
                $0.name, "\($0.records)", ByteSize.rounded(UInt64($0.bytes)), "\($0.expired)",
                "\($0.digest)",
            ]
        }
        let table = TextTable(
            header: ["keyspace", "records", "size", "expired", "digest"], rows: rows)
        return "\(table)\n\nrestored \(time) in \(JSON.decimal(seconds, digits: 1).text) s; "
            + "the cluster and the backup have equal digests"
    }
}
