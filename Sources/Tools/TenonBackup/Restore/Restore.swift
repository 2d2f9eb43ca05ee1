package import TenonClient
package import TenonCore
import TenonText
package import TenonWire

/// Writes the state of a backup at one version to a running cluster, as a client.
///
///     init      plans each keyspace, and checks the cluster and all needed files; writes nothing
///     run       revokes certificates; creates, writes and reads back each keyspace; grants rights
///
/// The keyspaces refuse other clients until all of them are read back (Rule D2).
package struct Restore {
    package struct Options: Sendable {
        /// The version to restore; nil for the last round.
        package var version: Timestamp?
        /// One keyspace, and its name in the cluster; nil for all keyspaces and the access rules.
        package var keyspace: (name: String, newName: String)?
        /// The names of keyspaces to leave out, for example because their keys are destroyed.
        package var omitted: [String] = []
        /// Whether a cluster without encryption may get the data of an encrypted backup.
        package var allowsPlain = false
        /// Whether keyspaces may contain the records of an interrupted restore.
        package var resumes = false
        /// Whether keyspaces get their placement policies and numbers of replicas.
        package var keepsPolicies = true
        /// Whether a restore of all keyspaces includes the access rules.
        package var keepsRules = true
        /// Whether the two-person rule and its covers may be left out. No restore brings them back.
        package var omitsApprovals = false
        /// Whether the cluster may give versions below those of the backup (Rule B6).
        package var allowsOlderVersions = false
        package var expiry = ExpiryPolicy.refuse
        /// The identity of the client. The default stands for `admin`.
        package var credential = Credential.insecure
        /// The recovery key that a restore of all keyspaces gives to a cluster without one.
        package var recipient: RecoveryRecipient?

        package init() {}
    }

    /// A keyspace that was written and read back.
    package struct Restored: Sendable {
        package var name: String
        package var records: Int
        /// The size of the keys and values, in bytes.
        package var bytes: Int
        /// The records that were left out, because their lifetime has ended.
        package var expired: Int
        /// The digest of the keys and values, which the backup and the cluster share.
        package var digest: Digest
    }

    /// The largest lead of a write's first issue over its version. The session floor rises this far
    /// above the restored version (Rule S3).
    private static let issueLeadMax = TimeSpan.seconds(2)

    /// The version that is restored.
    package let version: Timestamp
    private let client: TenonClient
    private let options: Options
    private var catalog: Catalog
    private let target: any BackupTarget
    private var keyspaces: [(settings: ClusterSettings.Keyspace, loader: KeyspaceLoader)] = []
    /// The access rules of the last round; nil if they are not restored.
    private var rules: AccessRules?
    private var safeguards = Safeguards()
    private var rehearsalNotes: [String] = []

    /// Plans a restore, and finds every reason to refuse it before the first write.
    package init(
        from target: any BackupTarget, to client: TenonClient, _ options: Options,
        progress: (String) -> Void = { _ in }
    ) async throws {
        (self.client, self.options, self.target) = (client, options, target)
        catalog = try await Catalog.existing(.outline, in: target)
        version = options.version ?? catalog.newest ?? .zero
        try await requireEncryption()
        try await plan()
        try requireNoOmissions()
        let now = try await client.wallTime()
        _ = try floor?.wait(at: now)
        progress("checking the files")
        let files = keyspaces.flatMap(\.loader.plan.files)
        let problems = try await Catalog.problems(of: files, in: target)
        guard problems.isEmpty else { throw damage(problems) }
        try await requireSpace(in: client.describe(notBefore: Timestamp(1)))
        rehearsalNotes = try await builder.rehearse()
        progress("checking the TTLs")
        try await requireNoneExpired()
    }

    private var floor: VersionFloor? {
        options.allowsOlderVersions ? nil : catalog.newest.map(VersionFloor.init)
    }

    /// Refuses to leave out settings, unless an option accepts this.
    private func requireNoOmissions() throws {
        var problems: [String] = []
        if options.keyspace == nil, options.keepsRules, rules == nil {
            problems.append(
                "the backup has no access rules, so revoked certificates would be valid again: to "
                    + "keep the rules of this cluster, give --without-access-rules")
        }
        if !options.omitsApprovals, !reminders.isEmpty {
            problems.append(
                "a restore leaves out the two-person rule and its covers: give --without-approvals, "
                    + "and then run the commands that it prints")
        }
        guard problems.isEmpty else {
            throw BackupError(.refused, problems.joined(separator: "; "))
        }
    }

    /// Refuses to leave out values whose TTL has ended since the restored version.
    private func requireNoneExpired() async throws {
        guard options.expiry == .refuse else { return }
        let now = try await client.wallTime()
        for (settings, loader) in keyspaces where try await loader.omitsValues(at: now) {
            let name = settings.record.name
            let alone = options.keyspace == nil ? "--keyspace \(name) " : ""
            throw BackupError(
                .refused,
                "\(name) had values at \(version.text) that have expired since: to bring them back, "
                    + "give \(alone)--without-ttls; to leave them out, give --skip-expired")
        }
    }

    private var builder: ClusterBuilder {
        ClusterBuilder(
            client: client, credential: options.credential,
            keyspaces: keyspaces.map { ($0.settings, $0.loader.keyspace.name) }, rules: rules,
            keepsPolicies: options.keepsPolicies, safeguards: safeguards)
    }

    /// The notes about things that the backup lacks.
    private var omissions: [String] {
        guard options.keyspace == nil else { return [] }
        let gone = catalog.destroyed
        let destroyed = (catalog.manifest(at: version)?.keyspaces ?? []).filter {
            gone.contains($0.id)
        }
        return destroyed.map { "the keyspace \($0.name) is left out, because it was destroyed" }
    }

    private mutating func plan() async throws {
        let (name, omitted) = (options.keyspace?.name, options.omitted)
        guard options.version != nil || !catalog.damaged.contains(NewestRound.name) else {
            guard catalog.windows(of: name, without: omitted).last?.upperBound == version else {
                throw catalog.missing(version, of: name, without: omitted)
            }
            throw BackupError(
                .damaged,
                "\(target)/\(NewestRound.name) is damaged; the last round in the list is of "
                    + "\(version.text): give --at \(version)")
        }
        if let unknown = omitted.first(where: { !catalog.keyspaceNames.contains($0) }) {
            throw BackupError(
                .refused,
                "--without: the backup has no keyspace \(unknown): see `tenon backup list`")
        }
        let wanted = catalog.keyspaces(at: version).filter {
            $0.name == name ?? $0.name && !omitted.contains($0.name)
        }
        var rounds = try await catalog.excerpt(for: wanted.map(\.id), at: version, in: target)
        if !rounds.damaged.isEmpty || !rounds.lockedKeys.isSubset(of: catalog.lockedKeys) {
            // The index promises too much. Only all manifests tell which versions are left.
            catalog = try await Catalog(.files, of: target)
            rounds = catalog
        }
        guard let manifest = rounds.manifest(at: version), let newest = catalog.manifests.last,
            catalog.windows(of: name, without: omitted).contains(where: { $0.contains(version) })
        else { throw catalog.missing(version, of: name, without: omitted) }
        let settings = try await manifest.readSettings(from: target)
        try requireWholeRound(settings.pairing, of: manifest)
        for keyspace in settings.keyspaces
        where wanted.contains(where: { $0.id == keyspace.record.id }) {
            guard let plan = RestorePlan(keyspace.record.id, at: version, in: rounds) else {
                throw catalog.missing(version, of: name, without: omitted)
            }
            let into = client.keyspace(options.keyspace?.newName ?? keyspace.record.name).forRestore
            let loader = KeyspaceLoader(
                plan: plan, target: target, client: client, keyspace: into, floor: floor,
                keepsLifetimes: options.expiry != .removeLifetimes)
            keyspaces.append((keyspace, loader))
        }
        try await planSafeguards(at: manifest, newest: newest)
        // A right that was revoked after the chosen second must not return.
        if name == nil, options.keepsRules {
            rules = try await newest.readSettings(from: target).rules
        }
    }

    /// Refuses a version at which a standby had only a part of a round (Rule B9).
    private func requireWholeRound(_ pairing: Pairing?, of round: Manifest) throws {
        guard let pairing, !version.isMark,
            round.through.isMark || pairing.gaps.contains(where: { $0.contains(version) })
        else { return }
        throw BackupError(
            .refused,
            "the cluster was the standby at \(version.text), and had only a part of a round: give "
                + "--at \(round.through), or restore from the backup of its partner")
    }

    /// Takes the newest safeguards of each keyspace, because a later hold also covers older data.
    private mutating func planSafeguards(at manifest: Manifest, newest: Manifest) async throws {
        let then = try await manifest.readSettings(from: target)
        // A damaged last round must not prevent the restore of one keyspace at an earlier version.
        let last = (try? await newest.readSettings(from: target)) ?? then
        if options.keyspace == nil {
            safeguards.persons = last.safeguards.persons
            safeguards.guardsPruning = last.safeguards.guardsPruning
        }
        for place in keyspaces.indices {
            let id = keyspaces[place].settings.record.id
            let source = last.keyspaces.contains { $0.record.id == id } ? last : then
            safeguards[id] = source.safeguards[id]
            keyspaces[place].loader.isHeld = !safeguards[id].holds.isEmpty
            keyspaces[place].loader.wasHeld = !then.safeguards[id].holds.isEmpty
        }
    }

    /// The reminder of the two-person rule. Its persons may lack certificates of the new cluster.
    private var reminders: [String] {
        let persons = safeguards.persons.joined(separator: " ")
        let restored = keyspaces.map {
            Directory.Keyspace(id: $0.settings.record.id, name: $0.loader.keyspace.name)
        }
        let covers = safeguards.covers(of: restored).map {
            "a cover is not restored: run `tenon approval cover \($0)`"
        }
        return persons.isEmpty
            ? covers : ["the two-person rule is off: run `tenon approval on \(persons)`"] + covers
    }

    /// Returns the error for damaged files, with the newest earlier version that does not need them.
    private func damage(_ problems: [FileProblem]) -> BackupError {
        let bad = problems.map(\.file)
        let first = bad.compactMap { Timestamp(inName: $0.name) }.min() ?? .zero
        let windows = catalog.windows(of: options.keyspace?.name, without: options.omitted)
        let earlier = catalog.names.compactMap(Timestamp.init(inName:)).last { through in
            through < first && windows.contains { $0.contains(through) }
        }
        let offer = earlier.map { "; the last round before it is of \($0.text): give --at \($0)" }
        let owner = keyspaces.first { keyspace in
            options.keyspace == nil
                && keyspace.loader.plan.files.contains { $0.name == bad.first?.name }
        }
        let rest = owner.map {
            "; to restore the other keyspaces, give --without \($0.settings.record.name)"
        }
        return BackupError(
            .damaged, "\(problems[0].text)\(offer ?? "")\(rest ?? ""); see `tenon backup verify`")
    }

    /// Refuses to decrypt a backup onto plain disks by accident: their free blocks would keep the data.
    private func requireEncryption() async throws {
        guard target is EncryptedTarget, !options.allowsPlain else { return }
        let directory = try await client.describeAtLeader()
        // The builder refuses a principal that sees only a part of the directory.
        guard directory.encryption == nil, !directory.isClipped else { return }
        throw BackupError(
            .refused,
            "the backup is encrypted, but this cluster is not: run `tenon key enable` first, or "
                + "give --allow-plain")
    }

    /// Refuses a cluster or a keyspace that is in use.
    private func requireSpace(in directory: Directory) async throws {
        let isSource = directory.cluster == catalog.cluster
        for existing in directory.keyspaces where !existing.id.isSystem && !existing.isDropped {
            let planned = keyspaces.first { $0.loader.keyspace.name == existing.name }
            guard planned != nil || options.keyspace == nil else { continue }
            if isSource, options.keyspace == nil || existing.id == planned?.settings.record.id {
                throw BackupError(
                    .refused,
                    "the backup is of this cluster: restore into a new cluster, or give --keyspace "
                        + "NAME --into NEW-NAME")
            }
            let first = try await client.keyspace(existing.name).forRestore
                .firstItems(of: ScanRange(), limit: 1)
            guard !first.items.isEmpty else { continue }
            guard options.resumes, try await planned?.loader.compare().hasForeignData == false
            else {
                throw BackupError(
                    .refused,
                    "the keyspace \(existing.name) is in use: "
                        + (options.resumes
                            ? "it has data that the backup lacks"
                            : "restore elsewhere, or give --resume to continue an interrupted restore")
                )
            }
        }
    }

    /// Writes everything. Returns the keyspaces, and notes about things that were left out.
    package func run(progress: (String) -> Void = { _ in }) async throws
        -> (keyspaces: [Restored], notes: [String])
    {
        var builder = builder
        try await builder.begin(progress: progress)
        let custodyNotes = try await passOnCustody()
        if let wait = try await floor?.wait(at: client.wallTime()) {
            try await Task.sleep(for: wait.duration)
        }
        var restored: [Restored] = []
        for (_, loader) in keyspaces { restored.append(try await load(loader, progress)) }
        try await builder.finish()
        return (restored, builder.notes + custodyNotes + omissions + reminders)
    }

    /// Tells the cluster the origins of its new data (Rule B4), and the recovery key. Returns notes.
    private func passOnCustody() async throws -> [String] {
        let directory = try await client.describeAtLeader()
        guard let cluster = catalog.cluster else { return [] }
        let inherited = Dictionary(
            catalog.manifests.flatMap(\.keyspaces).map { ($0.id, $0.sources ?? []) }
        ) { $1 }
        for (settings, loader) in keyspaces {
            let old = settings.record
            let own = KeyspaceSource(old.id, name: old.name, of: cluster, in: "\(target)")
            for source in (inherited[old.id] ?? []).map(\.value) + [own] {
                try await client.direct(
                    .key(.custody(.noteOrigin(keyspace: loader.keyspace.name, source))))
            }
        }
        guard options.keyspace == nil, directory.encryption != nil,
            directory.custody.recipient == nil
        else { return [] }
        let lack = "this cluster has no recovery key for its own backups: see `tenon key recovery`"
        guard let recipient = options.recipient else { return [lack] }
        do throws(TenonError) {
            try await client.direct(.key(.custody(.setRecipient(recipient))))
            return [
                "recovery key \(recipient.fingerprint) also opens the backups of this cluster; "
                    + "`tenon key recovery create --replace --out FILE` changes it"
            ]
        } catch {
            guard error.kind == .denied else { throw error }
            return [lack]
        }
    }

    /// Reads all records as ``run(progress:)`` does, but writes nothing. Returns the notes.
    package func runDry(progress: (String) -> Void = { _ in }) async throws -> [String] {
        for (_, loader) in keyspaces {
            progress("reading \(loader.keyspace.name)")
            let reader = StateReader(loader.plan, in: target)
            while try await reader.next() != nil { try Task.checkCancellation() }
        }
        return rehearsalNotes + omissions + reminders
    }

    private func load(_ loader: KeyspaceLoader, _ progress: (String) -> Void) async throws
        -> Restored
    {
        let name = loader.keyspace.name
        try await loader.load { progress("\(name): \(ByteSize.rounded(UInt64($0)))") }
        try await loader.keyspace.expireSessions(
            before: Timestamp(version.wallTime.later(by: Restore.issueLeadMax)))
        progress("\(name): reading back")
        let result = try await loader.compare()
        guard result.missing == 0, !result.hasForeignData else {
            throw BackupError(
                .damaged, "\(name) differs from the backup: stop its clients, and restore again")
        }
        return Restored(
            name: name, records: result.records, bytes: result.bytes, expired: result.expired,
            digest: result.digest)
    }
}
