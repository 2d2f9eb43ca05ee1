import TenonClient
import TenonCore
import TenonSecurity
import TenonWire

/// The process that keeps a backup up to date, round after round (Rule B1).
///
/// All durable state is in the target, so a new agent continues where the last manifest ends.
package struct BackupAgent {
    /// The number of tablets that are asked for their version at the same time.
    private static let questionsMax = 512

    private let source: any BackupSource
    /// The target, with the cluster's keys as of the last round.
    private var target: any BackupTarget
    private var audit: AuditCopier
    private var escrow: KeyEscrow
    private var check: FileCheck
    private let settings: Settings
    private var catalog: Catalog
    /// The label as the agent has found or written it.
    private var label: BackupLabel?
    /// Whether a failed write may have left a manifest that the catalog lacks.
    private var isCatalogInDoubt = false
    private var record: BackupRecord
    /// The version of the directory after the agent's last order.
    private var directoryVersion = Timestamp.zero
    /// The keyspaces whose changes need several lanes.
    private var busy: Set<KeyspaceID> = []
    /// The cluster's part in its pair at the last round; nil without a partner.
    private var pairing: Pairing?
    private var idle = IdleTablets()

    /// Reads the target, and takes over the backup's record in the directory.
    package init(from source: any BackupSource, to target: any BackupTarget, _ settings: Settings)
        async throws
    {
        (self.source, self.settings) = (source, settings)
        audit = AuditCopier(fileBytes: settings.auditFileBytes)
        escrow = KeyEscrow(host: settings.host)
        let directory = try await source.describe(notBefore: Timestamp(1))
        if settings.copiesRules { try await source.requireAuditor(in: directory) }
        let target = try await BackupAgent.unlock(target, for: directory, of: source)
        self.target = target
        catalog = try await Catalog(.outline, of: target)
        try BackupAgent.require(catalog.cluster, in: target, is: directory.cluster)
        try BackupAgent.require(directory.epoch, isNotBefore: catalog)
        let name = catalog.label?.name ?? settings.name
        check = FileCheck(settings, continuing: catalog.checkState)
        record = BackupRecord(
            name: settings.isOnce ? BackupRecord.onceName : name,
            agent: settings.agent(at: target),
            run: UInt64.random(in: 1...UInt64.max), interval: settings.every)
        check.reviewStart(with: RoundInspector(catalog: catalog, target: target))
        // Without its earlier progress, the record would silence the alert about an old backup.
        record.completeThrough = catalog.windows().last?.upperBound ?? .zero
        if let newest = catalog.manifests.last { noteProgress(at: newest, in: directory) }
        directoryVersion = try await source.send(.begin(record))
        label = catalog.label
        guard label == nil else { return }
        do {
            try await BackupLabel(name: name, cluster: directory.cluster).write(to: target)
            label = try await BackupLabel.read(from: target)
        } catch {
            // Otherwise, the record of a mistyped target would block the corrected command.
            try await end()
            throw error
        }
    }

    /// Returns `target` with the keys of the cluster, if the cluster has any.
    private static func unlock(
        _ target: any BackupTarget, for directory: Directory, of source: any BackupSource
    ) async throws -> any BackupTarget {
        let label = try await BackupLabel.read(from: target)
        try require(label?.cluster, in: target, is: directory.cluster)
        let wantsEncryption = directory.encryption != nil
        guard try await target.isEncrypted() ?? wantsEncryption == wantsEncryption else {
            throw mismatch(target, name: label?.name ?? "NAME")
        }
        guard wantsEncryption else { return target }
        let encrypted = EncryptedTarget(target, keys: try await source.backupKeys())
        do {
            try label?.requireKeys(of: encrypted)
        } catch  where directory.epoch > .first {
            throw BackupError(
                .refused,
                "the recovered cluster lacks the keys of \(target): keep it, and give a new --to")
        }
        return encrypted
    }

    private static func require(
        _ found: ClusterID?, in target: any BackupTarget, is cluster: ClusterID
    ) throws {
        guard let found, found != cluster else { return }
        throw BackupError(.refused, "\(target) has a backup of cluster \(found): give a new --to")
    }

    /// Keeps a history that a recovery has ended from becoming the newest of a backup (Rule C14).
    private static func require(_ epoch: Epoch, isNotBefore catalog: Catalog) throws {
        guard let newest = catalog.manifests.last?.epoch, epoch < newest else { return }
        throw BackupError(
            .refused,
            "the nodes are in epoch \(epoch), but the backup continues after a recovery, in epoch "
                + "\(newest): name the recovered nodes in --endpoints, or give a new --to")
    }

    /// The error for a backup that began before the encryption. A backup never mixes both forms.
    private static func mismatch(_ target: any BackupTarget, name: String) -> BackupError {
        BackupError(
            .refused,
            "the cluster's encryption has changed since the backup in \(target) began: run "
                + "`tenon backup end \(name)`, and give a new --to")
    }

    /// Fetches the keys again, because keyspaces come and go, and keys rotate.
    private mutating func refreshKeys(for directory: Directory) async throws {
        if let encrypted = target as? EncryptedTarget {
            do {
                let keys = try await source.backupKeys()
                try await escrow.update(keys, for: directory, in: encrypted.base, of: source)
                target = EncryptedTarget(encrypted.base, keys: keys)
            } catch let error as TenonError
                where error.kind == .denied && !directory.safeguards.persons.isEmpty
            {
                // The two-person rule may have begun just now. The agent waits for its approvals.
                throw BackupError(.target, "\(error)")
            }
        } else if directory.encryption != nil {
            throw BackupAgent.mismatch(target, name: record.name)
        }
    }

    /// Copies the new audit records. Returns the problems, because the round is whole without them.
    private mutating func copyAuditLog(after round: Round) async -> [String] {
        guard settings.copiesRules,
            let keyspace = round.directory.keyspace(named: AuditKeys.keyspace)
        else {
            return []
        }
        do {
            try await audit.copy(
                from: source, in: round.directory.epoch, to: target.writing(dataOf: keyspace.id),
                until: settings.isOnce ? nil : .now + settings.every.duration / 2)
            return []
        } catch {
            return ["the audit log is not copied: \(error)"]
        }
    }

    /// The number by which the directory knows this process.
    var runNumber: UInt64 { record.run }

    /// Deletes the backup's record, so that the cluster holds no history for this backup.
    package func end() async throws { _ = try await source.send(.end(record.name)) }

    /// Runs rounds until the task is cancelled, or until an error needs a person.
    ///
    /// - Parameter observe: receives the result of each round, and returns whether to continue.
    package mutating func run(observe: (Result<Report, any Error>) -> Bool) async throws {
        while true {
            let begin = ContinuousClock.now
            var pause = settings.every.duration
            do {
                let report = try await runRound()
                guard observe(.success(report)) else { return }
                if report.isCut || settings.isOnce { pause = .zero }
            } catch is StandbyUnchanged where !settings.isOnce {
                _ = try? await source.send(.progress(record))
            } catch {
                try Task.checkCancellation()
                guard Self.mayPass(error), observe(.failure(error)) else { throw error }
                pause = min(pause, .seconds(settings.isOnce ? 1 : 5))
            }
            try await wait(until: begin + pause)
        }
    }

    /// The time between two looks at the role of a cluster with a partner.
    private static let rolePause = Duration.milliseconds(200)

    /// Waits for the next round. A new role ends the wait, because the partner waits for its round.
    private func wait(until end: ContinuousClock.Instant) async throws {
        while let pairing, .now + Self.rolePause < end {
            try await Task.sleep(for: Self.rolePause)
            guard let present = try? await source.describe(notBefore: .zero).pairing else {
                continue
            }
            if (present.stamp, present.fencedAt) != (pairing.stamp, pairing.fencedAt) { return }
        }
        try await Task.sleep(until: end)
    }

    /// Whether a later attempt can succeed without a person.
    static func mayPass(_ error: any Error) -> Bool {
        if let error = error as? TenonError { return !error.isLasting }
        return (error as? BackupError)?.kind != .refused && !(error is CancellationError)
    }

    /// Copies one round, writes its manifest, and removes obsolete rounds.
    mutating func runRound() async throws -> Report {
        try await requireOwnLabel()
        if isCatalogInDoubt { try await readCatalogAgain() }
        let round = try await nextRound()
        let outcome: Round.Outcome
        let manifest: Manifest
        do {
            let reports = reportWhileFilesGrow(in: round)
            defer { reports.cancel() }
            outcome = try await round.copy(after: catalog)
            manifest = try await self.manifest(of: round, parts: outcome.parts)
        } catch {
            // If the files stay, a later removal of old rounds finds them.
            try? await round.files.removeAll()
            throw error
        }
        let (name, bytes) = try manifest.encoded()
        isCatalogInDoubt = true
        try await target.write(name, bytes)
        isCatalogInDoubt = false
        catalog.append(manifest, named: name)
        idle.end(manifest, in: round.directory)
        busy = round.busy(after: manifest.parts)
        var upkeepProblems = await publish(name) + escrow.problems
        var flaws = try await checkFiles()
        noteProgress(at: manifest, in: round.directory)
        directoryVersion = try await source.send(.progress(record))
        flaws += await copyAuditLog(after: round)
        do {
            try await check.save(after: catalog, auditFile: audit.lastFile, to: target)
        } catch {
            upkeepProblems.append("\(error)")
        }
        if !outcome.isCut, manifest.parts.contains(where: \.isBase) { escrow.checkAgain() }
        // Only new values make old rounds obsolete.
        if manifest.parts.contains(where: \.isBase) {
            upkeepProblems += try await removeOldRounds(isCut: outcome.isCut)
        }
        let beginsAgain = check.isBroken(catalog) && check.damage?.round != round.damagedRound
        let silent = round.silent.sorted().map { "tablet \($0) does not answer" }
        return Report(
            through: round.through, bytes: manifest.dataFiles.reduce(0) { $0 + $1.bytes },
            isComplete: record.completeThrough == round.through,
            isCut: outcome.isCut || beginsAgain,
            problems: flaws + silent + outcome.problems + upkeepProblems, isWhole: flaws.isEmpty,
            keyWarning: keyWarning)
    }

    /// Keeps a second agent from taking over a long round that makes progress.
    private func reportWhileFilesGrow(in round: Round) -> Task<Void, any Error> {
        Task { [source, record] in
            var known = 0
            while true {
                try await Task.sleep(for: max(record.interval, .seconds(1)).duration)
                let count = round.files.count
                if exchange(&known, with: count) < count {
                    _ = try? await source.send(.progress(record))
                }
            }
        }
    }

    /// Throws if the label has changed, because a restore would then refuse the new round.
    private func requireOwnLabel() async throws {
        guard let found = try await BackupLabel.read(from: target), found != label else { return }
        throw BackupError(
            .damaged,
            "\(target)/\(BackupLabel.name) has changed: check the target; if it still has this "
                + "backup, remove the file")
    }

    /// Checks the next files. Returns the problems, because the rounds continue despite them.
    private mutating func checkFiles() async throws -> [String] {
        // A single backup reads all needed files at once, so it waits until it has them all.
        guard !settings.isOnce || catalog.windows().last?.upperBound == catalog.newest else {
            return []
        }
        var problems: [String] = []
        do {
            if try await check.reviewDamage(with: RoundInspector(catalog: catalog, target: target))
            {
                try await readCatalogAgain()
            }
            if try await check.step(with: RoundInspector(catalog: catalog, target: target)) {
                escrow.checkAgain()
            }
        } catch let error as BackupError {
            problems.append("the files are not checked: \(error)")
        }
        guard let damage = check.damage else { return problems }
        let effect =
            check.isBroken(catalog)
            ? "a full backup begins" : "some earlier times cannot be restored"
        return problems + ["\(damage.text), so \(effect): see `tenon backup verify`"]
    }

    /// Removes the rounds that `--keep` does not need. Returns the obstacles.
    ///
    /// - Parameter isCut: whether a full backup is under way.
    private mutating func removeOldRounds(isCut: Bool) async throws -> [String] {
        // While the last round is broken, the old rounds may be the only whole ones (Rule B5).
        guard let keep = settings.keep, !escrow.sparesOldRounds, !check.isBroken(catalog) else {
            return []
        }
        let obsolete = catalog.obsoleteRounds(keeping: keep)
        // A hold may have begun during the round (Rule H1).
        let safeguards = try await source.describe(notBefore: directoryVersion).safeguards
        if obsolete > 0, let obstacle = safeguards.obstacle(toPruningAfter: keep) {
            return [obstacle]
        }
        // A removal lists all files, so during a full backup it waits for many rounds.
        guard obsolete > 0, !isCut || obsolete >= settings.roundsPerIndex else { return [] }
        do {
            try await catalog.requireWholeEnd(in: target)
            try await catalog.remove(rounds: obsolete, from: target)
            return []
        } catch let error as BackupError where error.kind == .damaged {
            return [error.description]
        }
    }

    private var keyWarning: String? {
        let pause =
            escrow.sparesOldRounds && settings.keep != nil ? ", so --keep removes no round" : ""
        return escrow.remedy.map { "only the cluster has the keys of this round\(pause): \($0)" }
    }

    /// Refuses a keyspace that every restore would leave out.
    private func requireNoneDestroyed(in directory: Directory) throws {
        let gone = catalog.destroyed
        guard
            let revived = directory.keyspaces.first(where: { gone.contains($0.id) && !$0.isDropped }
            )
        else { return }
        throw BackupError(
            .refused,
            "\(target) has keyspace \(revived.id) as destroyed, but after a recovery "
                + "\(revived.name) has this number: destroy it again, or give a new --to")
    }

    private mutating func readCatalogAgain() async throws {
        let found = try await Catalog(.outline, of: target)
        // A disk that is away looks like an empty folder.
        guard found.label != nil else {
            throw BackupError(.target, "\(target)/\(BackupLabel.name) is missing: check the target")
        }
        (catalog, isCatalogInDoubt) = (found, false)
    }

    /// Replaces the files that lead readers to a new manifest. Returns the problems, because the
    /// round can be restored without these files.
    private mutating func publish(_ manifest: String) async -> [String] {
        do {
            try await NewestRound(manifest: manifest).write(to: target)
            if catalog.roundsBeyondIndex >= settings.roundsPerIndex
                || catalog.damaged.contains(RoundIndex.name)
            {
                try await catalog.writeIndex(to: target)
            }
            return []
        } catch {
            return ["\(error)"]
        }
    }

    /// Chooses a version that includes every write that was acknowledged before this call.
    private mutating func nextRound() async throws -> Round {
        let deadline = ContinuousClock.now + settings.every.duration
        var directory = try await source.describe(notBefore: directoryVersion)
        try BackupAgent.require(
            catalog.cluster ?? label?.cluster, in: target, is: directory.cluster)
        try BackupAgent.require(directory.epoch, isNotBefore: catalog)
        pairing = directory.pairing.flatMap { $0.isPaired ? $0 : nil }
        // A standby has whole rounds only at the marks of its epoch (Rule B9).
        let mark = directory.standby?.mark(in: directory.epoch)
        guard mark ?? .newest > catalog.newest ?? .zero else { throw StandbyUnchanged() }
        let listed = directory.keyspaces
        let ended = Set(directory.drops.filter(isCopied).map(\.keyspace))
            .union(listed.map(\.id).filter(directory.hasDestroyed))
        directory.tablets.removeAll { ended.contains($0.keyspace) }
        // A keyspace whose first tablet is still being created has no data yet.
        let served = Set(directory.tablets.map(\.keyspace))
        directory.keyspaces.removeAll { !served.contains($0.id) }
        let survey = try await IdleTablets.survey(directory, of: source)
        let tablets = directory.tablets.filter { !$0.keyspace.isSystem && !survey.isSettled($0) }
        let versions = try await tablets.map(width: BackupAgent.questionsMax) { [source] in
            try await source.presentVersion(ifAnswering: $0)
        }
        guard let through = mark ?? (versions + [survey.present]).compactMap(\.self).max(),
            through > catalog.newest ?? .zero
        else { throw TenonError(.unavailable, .notApplied, "no tablet names a new version") }
        let present = try await source.describe(notBefore: .zero)
        guard present.keyspaces == listed, (present.standby == nil) == (mark == nil) else {
            throw TenonError(
                .unavailable, .notApplied, "the cluster has changed at the start of the round")
        }
        try requireNoneDestroyed(in: directory)
        try await refreshKeys(for: present)
        try await idle.begin(at: through, in: directory, after: survey, of: source)
        return Round(
            source: source, settings: settings, directory: directory,
            silent: Set(zip(tablets, versions).filter { $1 == nil }.map(\.0.id)), idle: idle,
            through: through,
            files: RoundFiles(
                of: through, run: record.run, fileBytes: settings.fileBytes, in: target),
            pace: Pace(bytesPerSecond: settings.bytesPerSecond), deadline: deadline, busy: busy,
            damagedRound: check.damage?.round ?? .zero)
    }

    /// Whether the backup needs no more of a dropped keyspace. The directory lists such a keyspace
    /// until all its nodes have confirmed the removal.
    private func isCopied(_ drop: KeyspaceDrop) -> Bool {
        guard let previous = catalog.manifests.last else { return true }
        let listed = previous.keyspaces.first { $0.id == drop.keyspace }
        guard listed.map({ $0.droppedAt != nil }) ?? (previous.through >= drop.version) else {
            return false
        }
        let chains = catalog.coverages[drop.keyspace]?.spans.compactMap(\.chain) ?? []
        return chains.allSatisfy { $0.through >= drop.version }
            || drop.version < previous.through.earlier(by: BackupRecord.holdMax)
    }

    private func manifest(of round: Round, parts: [Part]) async throws -> Manifest {
        let rules = settings.copiesRules ? try await source.accessRules() : nil
        guard rules != nil || !settings.copiesRules else { throw BackupError.noAuditor }
        let content = ClusterSettings(round.directory, rules: rules)
        let present = try await source.describe(notBefore: .zero)
        guard (present.cluster, present.epoch) == (round.directory.cluster, round.directory.epoch)
        else {
            throw TenonError(.unavailable, .notApplied, "a recovery has interrupted the round")
        }
        let origins = Dictionary(grouping: present.custody.origins, by: \.keyspace)
        let keyspaces = content.keyspaces.map(\.record).map { keyspace in
            let drop = round.directory.drops.first { $0.keyspace == keyspace.id }
            return Manifest.Keyspace(
                id: keyspace.id, name: keyspace.name,
                droppedAt: drop.map { Stored(wrappedValue: $0.version) },
                sources: origins[keyspace.id]?.map { Manifest.Source($0.source) })
        }
        let destroyed = Set(catalog.manifests.flatMap(\.keyspaces).map(\.id))
            .filter(round.directory.hasDestroyed).union(catalog.destroyed).sorted()
        var manifest = Manifest(
            cluster: round.directory.cluster, epoch: round.directory.epoch, through: round.through,
            keyspaces: keyspaces,
            settings: try await file(with: content.encoded(), in: round), parts: parts,
            destroyed: destroyed.isEmpty ? nil : destroyed.map { Stored(wrappedValue: $0) })
        if pairing != nil { manifest.previous = catalog.names.last }
        if let keys = (target as? EncryptedTarget)?.keys {
            await manifest.nameKeys { keyspace, _ in keys.newest(of: keyspace)?.id }
        }
        return manifest
    }

    /// Returns a file with the settings: the file of a recent round, or else a new file.
    private func file(with settings: Bytes, in round: Round) async throws -> StoredFile {
        let oldest = max(
            round.through.earlier(by: Manifest.settingsAgeMax), round.damagedRound.next)
        if let last = catalog.manifests.last?.settings,
            last.sha256 == settings.sha256.hexadecimalText,
            Timestamp(inName: last.name) ?? .zero >= oldest
        {
            return last
        }
        return try await round.files.write(settings)
    }

    /// Brings the record up to date with the newest manifest, and with the check of the files.
    private mutating func noteProgress(at newest: Manifest, in directory: Directory) {
        func coverage(of keyspace: Manifest.Keyspace) -> Coverage {
            catalog.coverages[keyspace.id] ?? Coverage()
        }
        let ends = newest.keyspaces.map(coverage).flatMap(\.spans).compactMap(\.chain?.through)
        // The hold ignores ranges that are far behind. Otherwise, the record would soon be too old
        // to hold the history of any tablet.
        let oldest = newest.through.earlier(by: BackupRecord.holdMax / 2)
        record.heldFrom = ends.filter { $0 >= oldest }.min() ?? newest.through
        let living = newest.keyspaces.filter { $0.exists(at: newest.through) }
        let complete = living.map { coverage(of: $0).window?.upperBound ?? .zero }.min() ?? .zero
        record.completeThrough =
            check.isBroken(catalog) ? .zero : max(record.completeThrough, complete)
        record.check = directory.logic.inForce >= .safeDefaults ? check.result : nil
    }
}

/// The end of a round that has nothing to copy.
private struct StandbyUnchanged: Error, CustomStringConvertible {
    var description: String { "the standby has no new state: see `tenon standby status`" }
}
