package import TenonCore
import TenonLog
import TenonStore
package import TenonWire

/// A background job of ``KeyVault``.
enum KeyJob {
    case wrap, save, survey, sealIdentity
}

/// Carries out the decisions of ``KeyVault``. A node without a master key has no vault.
extension Node {
    /// Starts the work on keys that is due.
    func runKeyRound(now: Instant) {
        guard let provider = configuration.keyProvider else { return }
        if let plan = cluster.directory.encryption { disk.vault?.adopt(plan) }
        if disk.vault?.isReviewDue(now: now) == true { reviewKeys(now: now) }
        if let generation = disk.vault?.beginWrapping(now: now) {
            start(.keys(.wrap), lane: .service) {
                .rootKey(
                    Result { () throws(MasterKeyError) in
                        try RootKey(generation: generation, provider)
                    })
            }
        }
        if let changed = disk.vault?.beginSaving(now: now) {
            let (folder, fileSystem) = (dataFolder, opening.fileSystem)
            start(
                .keys(.save), lane: .urgent,
                perform: BackgroundJob.changingFiles { () throws(FileError) in
                    try changed.write(in: folder, fileSystem)
                })
            if isPlanted(.keyUsedBeforeSaved) { handOutKeys() }
        }
        announceBackupKeys(now: now)
    }

    /// - Complexity: O(tables).
    private func reviewKeys(now: Instant) {
        var use = KeyUse(log: log.status.keyUsage, logKey: log.rekeying.keyInUse)
        for tablet in tablets.all {
            let usage = isPlanted(.rotationSkipsTables) ? KeyUsage() : tablet.store.keyUsage
            use.stores[tablet.record.keyspace, default: KeyUsage()].add(usage)
        }
        for key in snapshots.outgoing.map(\.key) + snapshots.incoming.map(\.key) {
            if let tablet = tablets.peek(key.tablet) {
                use.travelling.insert(tablet.record.keyspace)
            }
        }
        let (listed, isQuiet) = (cluster.directory.keyspaces.map(\.id), !jobs.holdsKeyring)
        guard disk.vault?.review(use, listed: listed, maySurvey: isQuiet, now: now) == true else {
            return
        }
        let known = Set(tablets.all.map(\.store.directory))
        let keyring = opening.folderKeys?.logKeyring
        start(.keys(.survey), lane: .urgent) { [fileSystem = opening.fileSystem, dataFolder] in
            do throws(FileError) {
                return .surveyed(
                    try FolderSurvey(of: dataFolder, known: known, keyring: keyring, fileSystem))
            } catch {
                return .fileFailure(error)
            }
        }
    }

    func finished(_ job: KeyJob, _ outcome: JobOutcome, now: Instant) {
        let time = clock.eventTime
        switch (job, outcome) {
        case (.wrap, .rootKey(let result)): disk.vault?.endWrapping(result, now: now)
        case (.save, .done): disk.vault?.endSaving(hasFailed: false, now: now)
        case (.save, .fileFailure(let error)):
            disk.vault?.endSaving(hasFailed: true, now: now)
            notice(.warning, .fileFailed, "the keys cannot be written: \(error)")
        case (.survey, .surveyed(let survey)):
            disk.vault?.endSurvey(survey, at: time)
            if survey.hasOutdatedCopies { saveCopiesAgain() }
        case (.survey, .fileFailure): disk.vault?.endSurvey(nil, at: time)
        // After a failure, the next survey finds the old file.
        case (.sealIdentity, _): followLogic()
        default: preconditionFailure("job \(job) gave \(outcome)")
        }
        handOutKeys()
        runKeyRound(now: now)
    }

    /// Gives changed keys to the log and to the stores, which then rewrite their files.
    private func handOutKeys() {
        guard let usable = disk.vault?.usable, usable.ledger != opening.folderKeys?.ledger else {
            return
        }
        let before = exchange(&opening.folderKeys, with: usable)
        if usable.ledger.logKeys != before?.ledger.logKeys {
            log.rekeying.use(usable.logKeyring)
        }
        if usable.ledger.logKeys.last != before?.ledger.logKeys.last { saveCopiesAgain() }
        disk.backupKeys.saved(usable.ledger.backupKeys)
        if before != nil, isPlanted(.rotationSkipsTables) { return }
        for tablet in tablets.all {
            let keyspace = tablet.record.keyspace
            guard usable.records(of: keyspace) != before?.records(of: keyspace) else { continue }
            tablet.store.use(keyring: usable.keyring(of: keyspace))
            tablets.touch(tablet)
        }
        wantTurn()
    }

    private func saveCopiesAgain() {
        if cluster.directory.version > .zero { cluster.saveAgain() }
        access.copy.saveAgain()
        if identity.cluster != .none, !jobs.isSavingIdentity {
            writeIdentity(identity, for: .keys(.sealIdentity))
        }
    }

    /// Whether a new replica would get a key, or needs none. Otherwise the node prepares the key.
    func prepareKey(of keyspace: KeyspaceID) -> Bool {
        guard let usable = opening.folderKeys else { return true }
        let hasKey = !usable.records(of: keyspace).isEmpty
        if hasKey { disk.vault?.filesChanged() } else { disk.vault?.reviewSoon() }
        return hasKey
    }

    /// Gives a store the keys that have become usable while a job opened the store.
    func updateKeys(of store: Store, in keyspace: KeyspaceID) {
        if let keyring = opening.folderKeys?.keyring(of: keyspace) { store.use(keyring: keyring) }
        disk.vault?.filesChanged()
    }

    /// Takes the keys of an incoming snapshot. Returns false if this node cannot use them now.
    func borrow(_ foreign: [KeyRecord], for tablet: Tablet) -> Bool {
        disk.vault?.filesChanged()
        guard !foreign.isEmpty else { return true }
        let ciphers = configuration.keyProvider?.ciphers ?? []
        guard opening.folderKeys != nil, foreign.allSatisfy({ ciphers.contains($0.cipher) }) else {
            return false
        }
        return disk.vault?.change { $0.borrow(foreign, of: tablet.record.keyspace) } ?? false
    }

    /// Returns the durable receipt of a complete destruction; nil if there is none.
    package func receipt(ofDestroyed keyspace: KeyspaceID) -> DestructionReceipt? {
        let receipt = opening.folderKeys?.ledger.receipts.last {
            $0.destruction.keyspace == keyspace
        }
        return receipt?.completedAt == nil ? nil : receipt
    }

    /// The progress of encryption; nil if the node has no master key.
    package var encryptionStatus: EncryptionStatus? { disk.vault?.status }

    /// The problems with keys, for the status.
    var keyWarnings: [String] {
        var problems = [disk.vault?.serviceProblem]
        do throws(MasterKeyError) {
            try cluster.directory.encryption?.require(configuration.keyProvider)
        } catch {
            problems.append("\(error)")
        }
        var warnings = problems.compactMap { $0.map { "keys of \(configuration.name): \($0)" } }
        if opening.folderKeys != nil, cluster.directory.encryption == nil, ledDirectory != nil {
            warnings.append("keys: backups are no longer encrypted: run `tenon key enable`")
        }
        if disk.backupKeys.hasUnexported {
            warnings.append(
                "keys: a key of backups is not exported, so these backups would be lost with the "
                    + "cluster: run `tenon key export`")
        }
        return warnings
    }
}
