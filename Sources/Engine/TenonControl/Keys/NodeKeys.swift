package import TenonCore
import TenonDataDirectory
import TenonLog
package import TenonNodeLoop
import TenonNodeSettings
package import TenonPeerWire
import TenonPeers
import TenonRaft
package import TenonReplica
import TenonReplicaHost
import TenonRequestGate
import TenonStore
package import TenonWaiting
package import TenonWire

/// Carries out the decisions of ``KeyVault``. A node without a master key has no vault.
package final class NodeKeys {
    private let loop: NodeLoop
    private let configuration: NodeConfiguration
    private let cluster: ClusterView
    private let peers: Peers
    private let access: AccessCheck
    private let tablets: TabletTable
    private let storeKeys: StoreKeys
    private let snapshots: Snapshots
    private let replica: DirectoryReplica

    private var backupKeys: BackupKeyCopies

    init(
        _ loop: NodeLoop, _ peers: Peers, _ access: AccessCheck, _ tablets: TabletTable,
        _ storeKeys: StoreKeys, _ snapshots: Snapshots, _ replica: DirectoryReplica
    ) {
        self.loop = loop
        configuration = loop.configuration
        cluster = loop.cluster
        self.peers = peers
        self.access = access
        self.tablets = tablets
        self.storeKeys = storeKeys
        self.snapshots = snapshots
        self.replica = replica
        backupKeys = BackupKeyCopies(loop.folderKeys?.ledger.backupKeys ?? [])
    }

    /// Starts the work on keys that is due.
    package func runRound(now: Instant) {
        if cluster.directory.encryption != nil { endIfKeyless(isPeerEncrypted: false) }
        guard let provider = configuration.keyProvider else { return }
        loop.log.rekeying.maskNonces()
        if let plan = cluster.directory.encryption { storeKeys.vault?.adopt(plan) }
        if storeKeys.vault?.isReviewDue(now: now) == true { reviewKeys(now: now) }
        if let generation = storeKeys.vault?.beginWrapping(now: now) {
            let cipher = storeKeys.vault?.plan?.cipher ?? .aes256GCM
            let former = loop.folderKeys?.root
            loop.start(.keys(.wrap), lane: .service) {
                .rootKey(
                    Result { () throws(MasterKeyError) in
                        try RootKey(generation: generation, provider, cipher: cipher, after: former)
                    })
            }
        }
        if let changed = storeKeys.vault?.beginSaving(now: now) {
            let folder = loop.dataDirectory
            let fileSystem = loop.fileSystem
            loop.start(
                .keys(.save), lane: .urgent,
                perform: BackgroundJob.changingFiles { () throws(FileError) in
                    try changed.write(in: folder, fileSystem)
                })
            if isPlanted(.keyUsedBeforeSaved) { handOutKeys() }
        }
        if let triesWrapping = storeKeys.vault?.watch.begin(now: now) {
            let hasKeys = loop.folderKeys != nil
            let fileSystem = loop.fileSystem
            loop.start(.keys(.check), lane: .service) { [dataDirectory = loop.dataDirectory] in
                .masterKeyChecked(
                    MasterKeyCheck(
                        of: dataDirectory, hasKeys: hasKeys, triesWrapping: triesWrapping, provider,
                        fileSystem))
            }
        }
        announceBackupKeys(now: now)
    }

    /// Answers ``SecurityRequest/checkMasterKey``.
    package func checkMasterKey() -> Answer {
        var writer = ByteWriter()
        writer.uint64(peers.isFormed ? storeKeys.vault?.watch.request() ?? 0 : 0)
        return .document(Bytes(writer.take()))
    }

    /// An empty founder has keys, too, but must not end the keyless members of a plain cluster.
    private var isEncryptedMember: Bool {
        loop.folderKeys != nil && peers.identity.cluster != .none
    }

    /// Tells a peer that this node is encrypted, before any entry uses the new link (Rule K6).
    package func tellOfEncryption(_ peer: NodeID) {
        guard isEncryptedMember else { return }
        peers.tell(.backupKeys(.have(digest: backupKeys.digest)), to: peer)
    }

    /// Ends a node that could only write plain files in an encrypted cluster (Rule K6).
    ///
    /// - Parameter isPeerEncrypted: while no node has keys, a failing key service ends no node.
    private func endIfKeyless(isPeerEncrypted: Bool) {
        guard loop.folderKeys == nil, !isPlanted(.keylessNodeRuns) else { return }
        do throws(MasterKeyError) {
            guard let provider = configuration.keyProvider else { throw .missing }
            try cluster.directory.encryption?.require(provider)
            guard isPeerEncrypted, let problem = storeKeys.vault?.serviceProblem else { return }
            loop.effects.halt = "the cluster is encrypted, but this node gets no key: \(problem)"
        } catch {
            loop.haltForGood("\(error)")
        }
    }

    /// - Complexity: O(tables).
    private func reviewKeys(now: Instant) {
        var use = KeyUse(log: loop.log.status.keyUsage, logKey: loop.log.rekeying.keyInUse)
        for tablet in tablets.all {
            let usage = isPlanted(.rotationSkipsTables) ? KeyUsage() : tablet.status.keyUsage
            use.stores[tablet.keyspace, default: KeyUsage()].add(usage)
            if tablet.status.hasSnapshotRemains { use.hasSnapshotRemains = true }
        }
        for id in snapshots.travellingTablets {
            if let tablet = tablets.peek(id) { use.travelling.insert(tablet.keyspace) }
        }
        let listed = cluster.directory.keyspaces.map(\.id)
        let isQuiet = !loop.jobs.holdsKeyring
        guard storeKeys.vault?.review(use, listed: listed, maySurvey: isQuiet, now: now) == true
        else {
            return
        }
        let archive = snapshots.archive.currentFolder.map { [$0] } ?? []
        let known = Set(tablets.all.map(\.status.storeDirectory) + archive)
        let keyring = loop.folderKeys?.logKeyring
        loop.start(.keys(.survey), lane: .urgent) {
            [fileSystem = loop.fileSystem, dataDirectory = loop.dataDirectory] in
            do throws(FileError) {
                return .surveyed(
                    try FolderSurvey(of: dataDirectory, known: known, keyring: keyring, fileSystem))
            } catch {
                return .fileFailure(error)
            }
        }
    }

    /// Takes the outcome of a job, and starts the next work.
    package func finished(_ job: KeyJob, _ outcome: JobOutcome, now: Instant) {
        let time = loop.clock.eventTime
        let formerWarning = storeKeys.vault?.watch.last.warning
        switch (job, outcome) {
        case (.check, .masterKeyChecked(let check)): storeKeys.vault?.endCheck(check, now: now)
        case (.wrap, .rootKey(let result)): storeKeys.vault?.endWrapping(result, now: now)
        case (.save, .done): storeKeys.vault?.endSaving(hasFailed: false, now: now)
        case (.save, .fileFailure(let error)):
            storeKeys.vault?.endSaving(hasFailed: true, now: now)
            loop.notice(.warning, .fileFailed, "the keys cannot be written: \(error)")
        case (.survey, .surveyed(let survey)):
            storeKeys.vault?.endSurvey(survey, at: time)
            if survey.hasOutdatedCopies { saveCopiesAgain() }
        case (.survey, .fileFailure): storeKeys.vault?.endSurvey(nil, at: time)
        // After a failure, the next survey finds the old file.
        case (.sealIdentity, _): peers.followLogic()
        default: preconditionFailure("job \(job) gave \(outcome)")
        }
        // Programs of cluster version 6 refuse a list of events with a new kind.
        if let warning = storeKeys.vault?.watch.last.warning {
            if warning != formerWarning { loop.notice(.warning, .certificateWarning, warning) }
        } else if formerWarning != nil {
            loop.notice(.info, .certificateWarning, "the master key opens the node again")
        }
        handOutKeys()
        runRound(now: now)
    }

    /// Gives changed keys to the log and to the stores, which then rewrite their files.
    private func handOutKeys() {
        guard let usable = storeKeys.vault?.usable, usable.ledger != loop.folderKeys?.ledger else {
            return
        }
        let before = exchange(&loop.folderKeys, with: usable)
        if usable.ledger.logKeys != before?.ledger.logKeys {
            loop.log.rekeying.use(usable.logKeyring)
        }
        if usable.ledger.logKeys.last != before?.ledger.logKeys.last { saveCopiesAgain() }
        backupKeys.saved(usable.ledger.backupKeys)
        if before != nil, isPlanted(.rotationSkipsTables) { return }
        for tablet in tablets.all {
            let keyspace = tablet.keyspace
            guard usable.records(of: keyspace) != before?.records(of: keyspace) else { continue }
            tablet.perform(.useKeys(usable.keyring(of: keyspace)))
            tablets.touch(tablet)
        }
        loop.wantTurn()
    }

    private func saveCopiesAgain() {
        if cluster.directory.version > .zero { cluster.saveAgain() }
        access.copy.saveAgain()
        if peers.identity.cluster != .none, !loop.jobs.isSavingIdentity {
            peers.writeIdentity(peers.identity, for: .keys(.sealIdentity))
        }
    }

    /// Returns the durable receipt of a complete destruction; nil if there is none.
    package func receipt(ofDestroyed keyspace: KeyspaceID) -> DestructionReceipt? {
        let receipt = loop.folderKeys?.ledger.receipts.last {
            $0.destruction.keyspace == keyspace
        }
        return receipt?.completedAt == nil ? nil : receipt
    }

    /// The state of the master key; nil if the node has none.
    package var masterKeyHealth: MasterKeyHealth? { storeKeys.vault?.health }
    /// The plan that this node follows; nil while encryption is off.
    var plan: EncryptionPlan? { storeKeys.vault?.plan }
    /// The progress of encryption; nil if the node has no master key.
    package var encryptionStatus: EncryptionStatus? { storeKeys.vault?.status }

    /// The data that is plain although this node has a master key; nil for none.
    private var plainData: String? {
        guard storeKeys.vault != nil, cluster.directory.encryption == nil,
            cluster.directory.version > .zero
        else { return nil }
        guard loop.folderKeys != nil else {
            return "the master key is unused, so disks and backups are not encrypted"
        }
        return replica.led == nil ? nil : "backups are no longer encrypted"
    }

    /// The problems with keys, for the status.
    package var warnings: [NodeWarning] {
        var problems = [storeKeys.vault?.watch.last.warning, storeKeys.vault?.serviceProblem]
        for exposure in storeKeys.vault?.watch.last.exposures ?? [] { problems.append(exposure) }
        do throws(MasterKeyError) {
            try cluster.directory.encryption?.require(configuration.keyProvider)
        } catch {
            problems.append("\(error)")
        }
        var warnings = problems.compactMap { $0 }.map {
            NodeWarning(.masterKey, "keys of \(configuration.name): \($0)")
        }
        if let plainData {
            warnings.append(
                NodeWarning(.plainBackups, "keys: \(plainData): run `tenon key enable`"))
        }
        if let warning = backupKeys.warning(in: cluster.directory) {
            warnings.append(NodeWarning(.backupKey, warning))
        }
        return warnings
    }

    // MARK: Keys of backups
    //
    // The directory's leader creates them on demand, and all nodes keep them.

    /// The time after an order to export within which its sender gets the keys.
    private static let exportWindow = TimeSpan.seconds(60)
    private static let keysSpread = Refusal(
        .unavailable, "too few nodes have saved the keys of backups: see `tenon key status`",
        retryAfterMilliseconds: 50)

    private func announceBackupKeys(now: Instant) {
        guard isEncryptedMember, backupKeys.beginAnnouncement(now: now) else { return }
        let message = BackupKeyMessage.have(digest: backupKeys.digest)
        peers.sendToAll(.cluster(.backupKeys(message)))
    }

    /// Handles the message of another node.
    package func handle(_ message: BackupKeyMessage, from node: NodeID, now: Instant) {
        endIfKeyless(isPeerEncrypted: true)
        guard let saved = loop.folderKeys?.ledger.backupKeys else { return }
        switch message {
        case .have(let digest):
            backupKeys.note(digest, of: node)
            if digest != backupKeys.digest { peers.tell(.backupKeys(.keys(saved)), to: node) }
        case .keys(let records): keep(backupKeys: records, now: now)
        }
    }

    private func keep(backupKeys records: [KeyRecord], now: Instant) {
        guard let plan = storeKeys.vault?.plan, let maker = storeKeys.vault?.maker else { return }
        storeKeys.vault?.change {
            $0.merge(backupKeys: records)
            // A node that was away may still send the key of a destroyed keyspace.
            $0.follow(plan, for: [], maker)
        }
        runRound(now: now)
    }

    /// Returns the answer of the directory's leader to a request for the keys of backups.
    package func answer(_ request: KeyRequest, of caller: Caller, on tablet: Tablet, now: Instant)
        -> Answer
    {
        do throws(Refusal) {
            if let refusal = replica.refusalUnlessLed(tablet) { throw refusal }
            guard let plan = cluster.directory.encryption else { return document([]) }
            let isExport = request != .list && request != .forBackup
            let order = isExport ? try exportOrder(of: caller, in: plan) : nil
            // A certificate of destruction must not miss an agent.
            guard request != .forBackup || plan.hasAgent(caller.credential.holder) else {
                throw Refusal(.denied, "the agent is not enrolled: run `tenon backup run` again")
            }
            runRound(now: now)
            var records = try durableBackupKeys(tablet)
            if request == .list {
                for index in records.indices { records[index].material = .empty }
                return document(records)
            }
            try createBackupKeys(plan, besides: records, now: now)
            records = try durableBackupKeys(tablet).filter {
                $0.hasMaterial && !plan.isDestroyed($0.keyspace)
            }
            guard let order else { return document(records) }
            if request == .beginExport {
                backupKeys.noteOffer(of: records, for: order)
                guard isPlanted(.exportCountsAtOnce) else { return document(records) }
            } else if request == .confirmExport {
                // After a change of the leader, the empty answer lets the sender begin again.
                let offered = backupKeys.offer(for: order) ?? []
                records.removeAll { !offered.contains($0.id) }
            }
            for index in records.indices { records[index].isExported = true }
            keep(backupKeys: records, now: now)
            // The mark must outlive this node, because it protects rounds from pruning.
            _ = try durableBackupKeys(tablet)
            return document(records)
        } catch {
            return .refusal(error)
        }
    }

    private func document(_ records: [KeyRecord]) -> Answer {
        .document(WireList(records).encoded())
    }

    private func exportOrder(of caller: Caller, in plan: EncryptionPlan) throws(Refusal)
        -> EncryptionPlan.Deed
    {
        guard let order = plan.exports.last(where: { $0.name == "\(caller.credential.holder)" }),
            let time = loop.clock.time, time <= order.time.later(by: Self.exportWindow)
        else {
            throw Refusal(.denied, "no export of keys is ordered: run `tenon key export` again")
        }
        return order
    }

    /// Returns the keys, if a majority of the directory's voters has them on disk (Rule K4).
    private func durableBackupKeys(_ directory: Tablet) throws(Refusal) -> [KeyRecord] {
        guard let records = storeKeys.vault?.ledger.backupKeys,
            records == loop.folderKeys?.ledger.backupKeys
        else { throw Self.keysSpread }
        let isSpread = directory.membership.hasQuorum { voter in
            directory.node(of: voter).map { $0 == loop.id || backupKeys.isEqual(on: $0) } ?? false
        }
        guard isSpread || isPlanted(.backupKeyOnOneNode) else { throw Self.keysSpread }
        return records
    }

    private func createBackupKeys(_ plan: EncryptionPlan, besides known: [KeyRecord], now: Instant)
        throws(Refusal)
    {
        let newest = Dictionary(
            known.filter(\.hasMaterial).map { ($0.keyspace, $0.generation) }, uniquingKeysWith: max)
        let subjects =
            [(KeyspaceID.directory, "")]
            + cluster.directory.keyspaces.map {
                ($0.id, $0.name)
            }
        let due = subjects.filter { id, _ in
            newest[id].map { $0 < plan.generation(of: id) } ?? true && !plan.isDestroyed(id)
        }
        guard !due.isEmpty, let maker = storeKeys.vault?.maker else { return }
        guard known.count + due.count <= KeyRecord.listMax else {
            throw Refusal(
                .invalid,
                "the cluster has \(known.count) keys of backups, and takes no more: restore it "
                    + "into a new cluster")
        }
        var new = maker.keys(for: due.map(\.0), plan, besides: known)
        for index in new.indices { new[index].name = due[index].1 }
        keep(backupKeys: new, now: now)
    }
}
