import ArgumentParser
import TenonBackup
import TenonClient
import TenonKeys
import TenonTerminal
import TenonText
import TenonWire

/// `tenon undo`: reverts chosen commits in place (Rule B7).
struct UndoCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "undo",
        abstract: "Revert wrong commits while the keyspace serves, and spare all later writes.",
        discussion: """
            Choose the keys, and either a time or single commits. A dry run lists the commits \
            with their versions. A commit stays whole if one of its keys was written again, or if \
            it also wrote other keys. The command lists each such commit, and then exits with 1. \
            After an interruption, repeat the command with the --resume that it has printed.

            The command needs the role operator, and the verbs read, write, scan and export in \
            the keyspace. Without --from, the cluster must still have the history.

            EXAMPLES
              tenon undo --from /srv/backup --keyspace shop --prefix price/ \\
                --since 2030-01-31T08:00:00Z --dry-run
              tenon undo --from /srv/backup --keyspace shop --prefix price/ \\
                --since 2030-01-31T08:15:00Z --until 2030-01-31T08:16:00Z --yes
              tenon undo --from /srv/backup --prefix user/ --commit 124273606656000000 --yes
            """)

    @OptionGroup var options: TenonTerminal.KeyspaceOptions
    @Option(
        help: ArgumentHelp(
            "The cluster's backup: a folder, or s3://BUCKET/PATH.", valueName: "location"))
    var from: String?
    @Option(
        parsing: .singleValue,
        help: .file(
            "The recovery key or a key export, if the backup is encrypted. May be repeated."))
    var keys: [String] = []
    @Option(help: "Choose the commits that wrote keys with this prefix.") var prefix: String?
    @Option(help: ArgumentHelp("Or those that wrote keys from this one on.", valueName: "key"))
    var fromKey: String?
    @Option(help: ArgumentHelp("Or those that wrote keys below this one.", valueName: "key"))
    var toKey: String?
    @Flag(help: "Or those that wrote any key.") var allKeys = false
    @OptionGroup var form: ByteForm
    @Option(help: .moment("Begin with the commits")) var since: MomentOption?
    @Option(help: .moment("End with the commits")) var until: MomentOption?
    @Option(
        parsing: .upToNextOption,
        help: ArgumentHelp("Choose only the commits with these versions.", valueName: "version"))
    var commit: [UInt64] = []
    @Option(
        parsing: .upToNextOption,
        help: ArgumentHelp(
            "Allow these commits to be undone in part: only the chosen keys without a conflict.",
            valueName: "version"))
    var partly: [UInt64] = []
    @Flag(help: "Allow the removal of receipts, so that their business keys can run again.")
    var removeReceipts = false
    @Option(help: .moment("Continue an interrupted undo, which has begun")) var resume:
        MomentOption?
    @Flag(help: "Also print each key that changes.") var eachKey = false
    @Flag(help: "List the commits and their conflicts, but write nothing.") var dryRun = false
    @Flag(help: "Confirm the undo.") var yes = false
    @OptionGroup var output: Output

    /// No cluster has written before this time, which is in 2001.
    private static let oldestTime = WallTime(milliseconds: 1_000_000_000_000)

    func validate() throws {
        try require(
            [prefix != nil, fromKey != nil || toKey != nil, allKeys].count { $0 } == 1,
            "Choose the keys with one of --prefix, --from-key and --to-key, or --all-keys.")
        try require(prefix?.isEmpty != true, "--prefix is empty: give a prefix, or --all-keys.")
        try require(try !range().isEmpty, "--to-key must be above --from-key.")
        try require(
            commit.isEmpty ? since != nil : since == nil && until == nil,
            "Choose the commits either with --since and --until, or with --commit.")
        try require(
            (commit + partly).allSatisfy { $0 < Limits.numberBound },
            "Give the versions that --dry-run prints.")
        // A Unix time would pass for a version of 1970, and choose the whole history.
        try require(
            [since, until, resume].allSatisfy { $0?.version.wallTime ?? .never >= Self.oldestTime },
            "A number must be a version: write a time like 2030-01-31T08:15:00Z.")
        if let since, let until {
            try require(since.version <= until.version, "--until must not be before --since.")
        }
        try require(keys.isEmpty || from != nil, "--keys needs --from.")
        guard !dryRun else { return }
        try require(
            since == nil || until != nil,
            "Give --until, so that the good commits after the mistake stay. --dry-run lists them.")
        try require(yes, "This changes data. Look at it with --dry-run, or add --yes to confirm.")
    }

    private func range() throws -> KeyInterval {
        if let prefix { return ScanRange(prefix: try form.prefix(prefix)).keys }
        return KeyInterval(
            lower: try fromKey.map { try form.key($0, "key") } ?? Bytes(),
            upper: try toKey.map { try form.key($0, "key") })
    }

    private func choice() throws -> UndoChoice {
        let named = commit.map { Timestamp($0) }
        var choice = UndoChoice(
            in: options.keyspace, keys: try range(), since: named.min() ?? since?.version ?? .zero,
            until: named.max() ?? until?.version)
        choice.commits = named.isEmpty ? nil : Set(named)
        choice.partly = Set(partly.map { Timestamp($0) })
        (choice.removesReceipts, choice.resumes) = (removeReceipts, resume?.version)
        return choice
    }

    func run() async throws {
        try await options.connection.withClient(defaultTimeout: .seconds(60)) { client in
            defer { Console.progressEnded() }
            try await client.requireNoGateway(in: options.keyspace, "use `tenon restore`")
            guard try await client.describeAtLeader().logic.inForce >= .safeDefaults else {
                throw InputError("an undo needs cluster version 7: see `tenon upgrade finish`")
            }
            Console.progress("reading the history")
            var target: (any BackupTarget)?
            if let from {
                target = try await BackupLocation.target(
                    at: from, openedBy: StoredKeys(paths: keys))
            }
            var undo = try await Undo(try choice(), in: client, backup: target, isDry: dryRun)
            var listing = UndoListing(
                to: output, isBase64: form.isBase64, showsKeys: eachKey, isDry: dryRun)
            try await run(&undo, &listing)
            let isAllowed = dryRun ? try await isApproved(client) : true
            guard listing.isDone, isAllowed else { throw Exit.negative }
        }
    }

    private func run(_ undo: inout Undo, _ listing: inout UndoListing) async throws {
        do {
            try await undo.run { try await listing.show($0) }
        } catch  where undo.hasWritten || !dryRun && (error as? TenonError)?.outcome == .unknown {
            try? await listing.flush()
            Console.progressEnded()
            throw Exit.unknown.reporting(
                "\(error); the undo is incomplete: repeat it with --resume \(undo.start)")
        }
        try await listing.finish(in: options.keyspace, until: undo.until)
    }

    private func isApproved(_ client: TenonClient) async throws -> Bool {
        let action = GuardedAction(.undo, options.keyspace)
        let verdict = try await options.connection.verdict(on: action, client)
        if let text = verdict.text { Console.note(text) }
        return verdict.isAllowed
    }
}
