package import TenonCore
package import TenonDataDirectory
import TenonDirectory
import TenonKV
package import TenonLog
import TenonNodeLoop
package import TenonNodeSettings
import TenonPeerWire
import TenonRaft
import TenonReplica
import TenonReplicaHost
import TenonRequestGate
import TenonStore
package import TenonWire

/// The reason why a node cannot start from its data directory.
package enum StartError: Error, Sendable, CustomStringConvertible {
    case folder(FolderError)
    case log(LogError)
    case file(FileError)
    case tablet(TabletID, String)

    package var description: String {
        switch self {
        case .folder(let error): "\(error)"
        case .log(let error): "the log: \(error)"
        case .file(let error): "\(error)"
        case .tablet(let tablet, let reason): "tablet \(tablet): \(reason)"
        }
    }
}

/// The state that a node starts with. Blocking calls read this state from the disk before the event
/// loop runs.
package struct NodeStart {
    var configuration: NodeConfiguration
    /// The path of the data directory.
    var dataDirectory: String
    var identity: FolderIdentity
    var generator: SeededGenerator
    var tablets: [Tablet] = []
    private var damagedTablets: [TabletID: String] = [:]
    /// Whether the log lost records that no batch header lists. Any replica can then be affected
    /// (Rule L2).
    private let isLogSuspect: Bool
    /// The note about such a loss at an earlier start; nil if there is none.
    private var lossNote: LossNote?
    /// Whether that note is itself lost or unreadable. This start then writes a new note.
    private var isLossNoteLost: Bool
    /// Records of replicas that are not in the log yet, because a founder starts for the first
    /// time.
    var newRecords: [ReplicaRecord] = []
    /// For each tablet with a removed replica here, the lowest replica number that is still allowed
    /// (Rule I3).
    private var tombstones: [TabletID: ReplicaID] = [:]
    /// The copy of the directory that this node saved last; nil if there is none.
    var savedDirectory: Directory?
    /// The tablets that the plan of the last recovery has given up.
    private(set) var abandonedTablets: [TabletID] = []
    /// The access rules with which the node starts; nil if it must get them from another node.
    var rules: AccessRules?
    let opening: ReplicaOpening
    /// Notes about entries that replicas had lost before this start, and had not recovered
    /// (Rule L7).
    private var repairNotes: [TabletID: RepairNote] = [:]
    /// Notes about replicas that differed from the others, and were not repaired (Rule S5).
    private var divergenceNotes: [TabletID: DivergenceNote] = [:]
    /// Tablets whose repair note is lost or unreadable. Their replicas may lack entries that they
    /// acknowledged, so they must not vote (Rule L7).
    private var lostRepairNotes: Set<TabletID> = []
    /// Tablets that may have a divergence note, because a note in the log is lost or unreadable.
    private var lostDivergenceNotes: Set<TabletID> = []
    /// Replicas of which the log has only the record, although it may have lost their votes. The
    /// log needs a note about them, because a later start may no longer find the loss (Rule L2).
    private(set) var forgottenReplicas: [ReplicaRecord] = []
    private var lostEntryCount = 0
    var peerMemories: [(key: UInt64, memory: PeerMemory)] = []
    /// The last note of ``ScanBudgets``.
    private(set) var scanNote = Bytes()
    /// The known keyspaces of ``NodeConfiguration/assumedHolds``.
    var assumedHolds: [KeyspaceID] {
        configuration.assumedHolds.compactMap {
            firstDirectory.keyspace(named: $0)?.id
        }
    }
    let standing: FolderStanding
    /// The nodes of a changed `--cluster` list, if the folder has no directory; otherwise empty.
    private(set) var listedMembers: [ClusterMember] = []
    var logStatus: LogStatus
    /// Whether a replica of this node has taken part in an election, has stored entries or was
    /// removed. Each of these proves that the cluster has formed.
    var hasEntries: Bool
    /// Messages about the start, for the operator.
    package private(set) var notices: [Notice] = []

    /// Opens every replica of this node with its part of the recovered log.
    ///
    /// - Parameter folder: the locked data directory. Its boot number is already raised and
    ///   durable.
    package init(
        configuration: NodeConfiguration, folder: DataDirectory, fileSystem: any FileSystem,
        recovery: LogRecovery, logStatus: LogStatus, seed: UInt64, now: Instant
    ) throws(StartError) {
        self.configuration = configuration
        dataDirectory = folder.directory
        identity = folder.identity
        generator = SeededGenerator(seed: seed)
        self.logStatus = logStatus
        do throws(FileError) {
            standing = try FolderStanding(of: folder, at: logStatus.lastBatch, fileSystem)
        } catch {
            throw .file(error)
        }
        hasEntries =
            !recovery.tombstones.isEmpty
            || recovery.tablets.contains { tablet in
                tablet.hardState.map { $0.term > .zero } ?? false || !tablet.entries.isEmpty
                    || tablet.baseIndex > .zero
            }
        opening = ReplicaOpening(
            configuration: configuration, fileSystem: fileSystem,
            tabletsDirectory: folder.tabletsDirectory,
            cache: BlockCache(bytesMax: configuration.blockCacheBytes),
            epoch: folder.identity.epoch, folderKeys: folder.keys)
        isLogSuspect = recovery.report.isNodeSuspect
        isLossNoteLost = recovery.report.damagedMetadata.contains(LossNote.key)
        for (tablet, lowest) in recovery.tombstones { tombstones[tablet] = lowest }
        for (key, value) in recovery.metadata where !ReplicaRecord.isMetadataKey(key) {
            restore(key, value)
        }
        lostRepairNotes.formUnion(
            recovery.report.damagedMetadata.compactMap { RepairNote.tablet(ofKey: $0) })
        lostDivergenceNotes.formUnion(
            recovery.report.damagedMetadata.compactMap { DivergenceNote.tablet(ofKey: $0) })
        if folder.isMigrated {
            notices.append(
                Notice(.info, .nodeStarted, "converted \(dataDirectory) from release 0.1"))
        }
        noteRecovery(recovery.report)
        try removeOldSnapshots(folder)
        try removeOldReplicas(folder)
        do throws(FileError) {
            savedDirectory = try DirectoryFile.read(
                from: dataDirectory, fileSystem: fileSystem, keyring: folder.keys?.logKeyring)
            try readListedMembers()
            try readRules()
            try readAbandonedTablets()
            try noteIgnoredFiles()
        } catch {
            throw .file(error)
        }
        // A damaged directory can be from a formation that has not ended (Rule I1).
        guard hasEntries || listedMembers.isEmpty else {
            throw .folder(.otherMembers(directory: dataDirectory))
        }
        var recoveredTablets: [TabletID: RecoveredTablet] = [:]
        for tablet in recovery.tablets { recoveredTablets[tablet.tablet] = tablet }
        for record in takeRecords(from: recovery) {
            let recovered = recoveredTablets[record.tablet]
            if lostRepairNotes.contains(record.tablet) {
                leaveClosed(
                    record.tablet, "its log lost the note about entries that this replica lacks")
                continue
            }
            try open(record, recovered, now: now)
        }
    }

    private mutating func readListedMembers() throws(FileError) {
        guard savedDirectory == nil, founders == nil, !configuration.isStartedWithJoin else {
            return
        }
        listedMembers = try ChangedList(
            configuration: configuration, identity: identity, directory: dataDirectory,
            fileSystem: opening.fileSystem, keyring: opening.folderKeys?.logKeyring
        ).membersWithoutDirectory()
    }

    private mutating func readAbandonedTablets() throws(FileError) {
        guard !identity.lost.isEmpty else { return }
        let numbers = try NumberFile.abandonedTablets.read(
            from: dataDirectory, opening.fileSystem, keyring: opening.folderKeys?.logKeyring)
        abandonedTablets = numbers.map { TabletID($0) }
    }

    /// Reports the damaged files of an encrypted folder that the node can do without (Rule L8).
    private mutating func noteIgnoredFiles() throws(FileError) {
        guard let keyring = opening.folderKeys?.logKeyring else { return }
        for file in [DirectoryFile.file] + NumberFile.all.map(\.file) {
            guard case .damaged = try file.content(in: dataDirectory, opening.fileSystem, keyring)
            else { continue }
            notices.append(
                Notice(
                    .warning, .fileDamaged,
                    "\(dataDirectory)/\(file.name) is damaged, and the node ignores it: check the disk"
                ))
        }
    }

    private mutating func readRules() throws(FileError) {
        let content: CheckedFile.Content<AccessRules> = try CheckedFile.rules.read(
            from: dataDirectory, opening.fileSystem, keyring: opening.folderKeys?.logKeyring)
        switch content {
        case .whole(let saved): rules = saved
        case .missing:
            // A cluster with certificates changes its first rules as soon as it has formed.
            let isLost =
                hasEntries && configuration.auditSecret != nil && !isPlanted(.lostRulesGuessed)
            rules = configuration.isStartedWithJoin || isLost ? nil : .founding
        case .damaged:
            notices.append(
                Notice(
                    .error, .fileDamaged,
                    "the copy of the access rules is damaged: the node fetches another"))
        }
    }

    /// The nodes with which this node forms the cluster, or has formed it. Nil if the node has
    /// joined, or if its `--cluster` list has changed: such a list only gives addresses (Rule I1).
    var founders: [ClusterMember]? {
        let isOriginal = identity.isFounded(withList: configuration.memberListDigest)
        return isOriginal && !configuration.isStartedWithJoin ? configuration.members : nil
    }

    /// The copy of the directory that this node saved, or else the directory of the founders.
    var firstDirectory: Directory {
        var directory: Directory
        if let saved = savedDirectory, saved.version > .zero || founders == nil {
            directory = saved
        } else {
            directory = InitialDirectory.content(
                (founders ?? listedMembers).map { member in
                    Directory.Node(
                        id: member.id, name: member.name, address: member.address,
                        locality: member.name == configuration.name ? configuration.locality : "")
                }, count: configuration.tabletCount)
        }
        if directory.node(identity.node) == nil {
            // A copy from before this node joined lacks the node.
            directory.nodes.append(
                Directory.Node(
                    id: identity.node, name: configuration.name, address: configuration.address,
                    locality: configuration.locality))
        }
        return directory
    }

    /// The damaged and the removed replicas of this node.
    var replicas: ReplicaInventory {
        ReplicaInventory(
            damaged: damagedTablets, tombstones: tombstones,
            isLogSuspect: isLogSuspect || isLossNoteLost,
            forgottenThrough: lossNote?.lastTablet ?? TabletID(0),
            lostEntryCount: UInt64(lostEntryCount))
    }

    /// Returns the records of the replicas to open. They come from the log, or are new if a founder
    /// starts for the first time. Quarantines replicas whose records are lost.
    private mutating func takeRecords(from recovery: LogRecovery) -> [ReplicaRecord] {
        var records: [ReplicaRecord] = []
        for (key, value) in recovery.metadata where ReplicaRecord.isMetadataKey(key) {
            guard !value.isEmpty else { continue }
            do {
                records.append(try ReplicaRecord(decoding: value))
            } catch {
                notices.append(
                    Notice(
                        .error, .logDamaged, "a replica's record in the log is unreadable: \(error)"
                    ))
            }
        }
        // If all replicas of a founder were removed, tombstones remain. The founder must not create
        // its first replicas again.
        let isNew = records.isEmpty && recovery.tablets.isEmpty && recovery.tombstones.isEmpty
        if isNew, let founders {
            newRecords = InitialDirectory.records(
                of: identity.node, members: founders.map(\.id),
                count: configuration.tabletCount)
            return newRecords
        }
        let known = Set(records.map(\.tablet))
        for tablet in recovery.tablets where !known.contains(tablet.tablet) {
            leaveClosed(tablet.tablet, "its record in the log is lost")
        }
        // The damaged record may be the only trace of a replica in the log. If the replica was
        // removed, the log also has a tombstone.
        for tablet in recovery.report.damagedMetadata.compactMap(ReplicaRecord.tablet(ofKey:))
        where damagedTablets[tablet] == nil && tombstones[tablet] == nil {
            leaveClosed(tablet, "its record in the log is lost")
        }
        return records.sorted { $0.tablet < $1.tablet }
    }

    /// Deletes the folders of removed replicas, because a crash can come before the deletion. Their
    /// damaged stores that were set aside go as well.
    private func removeOldReplicas(_ folder: DataDirectory) throws(StartError) {
        do throws(FileError) {
            for name in try opening.fileSystem.list(folder.tabletsDirectory) {
                let isAside = name.hasSuffix(ReplicaOpening.damagedSuffix)
                let original = name.dropLast(isAside ? ReplicaOpening.damagedSuffix.count : 0)
                guard let (tablet, replica) = ReplicaRecord.replica(inFolder: String(original)),
                    let lowestAllowed = tombstones[tablet], replica < lowestAllowed
                else { continue }
                try opening.fileSystem.removeTree("\(folder.tabletsDirectory)/\(name)")
            }
        } catch {
            throw .file(error)
        }
    }

    /// Deletes the checkpoints of snapshot transfers that a crash has ended. Their links would keep
    /// unused tables on the disk.
    private func removeOldSnapshots(_ folder: DataDirectory) throws(StartError) {
        do throws(FileError) {
            try opening.fileSystem.removeTree(folder.snapshotsDirectory)
        } catch {
            throw .file(error)
        }
    }

    private mutating func noteRecovery(_ report: LogRecoveryReport) {
        if let tail = report.tornTail {
            notices.append(
                Notice(
                    .warning, .logTornTail,
                    "the log had a torn tail in \(tail.segment) at \(tail.offset): "
                        + "\(tail.bytes) bytes that were never acknowledged are cut"))
        }
        if opening.folderKeys?.needsRepair == true {
            notices.append(
                Notice(.error, .fileDamaged, "one copy of the keys is damaged: the node repairs it")
            )
        }
        if report.tamperedBatches > 0 {
            notices.append(
                Notice(
                    .error, .logDamaged,
                    "\(report.tamperedBatches) batches of the log have valid checksums, but fail "
                        + "their authentication: find out who has changed this disk"))
        }
        for name in report.changedSegments {
            notices.append(
                Notice(
                    .error, .logDamaged,
                    "bytes of \(name) in the log have changed: check the disk, and who can write to it"
                ))
        }
        for name in report.tornSegments {
            notices.append(
                Notice(
                    .warning, .logTornTail,
                    "\(name) in the log has bytes that no complete write explains: unless this "
                        + "node has crashed, check the disk, and who can write to it"))
        }
        if report.damagedBatches > 0 {
            notices.append(
                Notice(.error, .logDamaged, "the log has \(report.damagedBatches) damaged batches"))
        }
    }

    private mutating func restore(_ key: UInt64, _ value: Bytes) {
        do {
            if let tablet = RepairNote.tablet(ofKey: key) {
                // An empty note means that the replica is whole again.
                if !value.isEmpty { repairNotes[tablet] = try RepairNote(decoding: value) }
                return
            }
            if let tablet = DivergenceNote.tablet(ofKey: key) {
                if !value.isEmpty {
                    divergenceNotes[tablet] = try DivergenceNote(decoding: value)
                }
                return
            }
            if key == ScanBudgets.key { return scanNote = value }
            if key == LossNote.key {
                lossNote = try LossNote(decoding: value)
                return
            }
            peerMemories.append((key, try PeerMemory(decoding: value)))
        } catch {
            if key == LossNote.key { isLossNoteLost = true }
            if let tablet = RepairNote.tablet(ofKey: key) { lostRepairNotes.insert(tablet) }
            if let tablet = DivergenceNote.tablet(ofKey: key) { lostDivergenceNotes.insert(tablet) }
            notices.append(
                Notice(
                    .warning, .logDamaged,
                    "the log's record under key \(key) is unreadable: \(error)"))
        }
    }

    private mutating func open(
        _ record: ReplicaRecord, _ recovered: RecoveredTablet?, now: Instant
    ) throws(StartError) {
        if recovered?.verdict == .suspect {
            return leaveClosed(record.tablet, "its log lost records that this replica may need")
        }
        let note = repairNotes[record.tablet].flatMap { $0.replica == record.replica ? $0 : nil }
        // Only a replica that has never run has nothing but its record in an undamaged log.
        if recovered == nil, isLogSuspect || note != nil {
            if note == nil { forgottenReplicas.append(record) }
            return leaveClosed(record.tablet, "its log may have lost its votes and all its entries")
        }
        do {
            var loss: String?
            // A new tablet that has never run has no data in the log, and the other voters can
            // restore it.
            let canOthersRestore = record.birth > .zero && record.membership.incoming.count > 1
            let opened = try openOrSetAsideStore(
                record, isReplaceable: recovered != nil || canOthersRestore, &loss)
            let base = recovered?.baseIndex ?? .zero
            let tablet = try opening.tablet(
                record, recovered, opened, note: note, seed: generator.next(), now: now)
            reportLoss(of: tablet)
            // If the store ends before the log begins, only a snapshot can supply the missing
            // entries. The old store was set aside now, or before a crash during a rebuild.
            if opened.machine.appliedIndex < base {
                notices +=
                    tablet.start(.rebuild(because: loss ?? "it is not rebuilt yet"))?.notices ?? []
            } else if opened.machine.appliedIndex >= record.birth.index, tablet.status.loss == nil {
                // The replica lacks nothing, so it does not need a store that was set aside.
                try opening.removeAside(record)
            }
            rememberDivergence(of: tablet)
            tablets.append(tablet)
        } catch let error as StoreError where error.isOfContent {
            leaveClosed(record.tablet, "\(error)")
        } catch let error as KVError {
            leaveClosed(record.tablet, "\(error)")
        } catch {
            throw .tablet(record.tablet, "\(error)")
        }
    }

    /// Applies a replica's divergence note, because a restart does not repair the replica
    /// (Rule S5). If the note is lost, the replica may differ from the others, so its store is
    /// rebuilt.
    private mutating func rememberDivergence(of tablet: Tablet) {
        var note = divergenceNotes[tablet.id]
        if lostDivergenceNotes.contains(tablet.id) {
            note = DivergenceNote(
                replica: tablet.replica, epoch: identity.epoch, remedy: .rebuild, index: .zero)
        }
        guard let note, note.replica == tablet.replica, note.epoch == identity.epoch else { return }
        notices += tablet.start(.diverge(note))?.notices ?? []
    }

    /// Opens the store and the state machine of a replica. If their content is damaged, sets the
    /// store's folder aside, opens an empty store, and stores the reason in `loss`.
    ///
    /// - Parameter isReplaceable: whether the log or the other voters have the content. Otherwise,
    ///   the folder stays in its place, and the method throws the damage. If the folder moved, the
    ///   next start would take the empty store for a whole replica.
    private func openOrSetAsideStore(
        _ record: ReplicaRecord, isReplaceable: Bool, _ loss: inout String?
    ) throws -> OpenedReplica {
        do {
            return try opening.openStore(record)
        } catch let error as StoreError where error.isOfContent && isReplaceable {
            loss = "\(error)"
        } catch KVError.store(let error) where !error.isOfContent {
            throw StartError.tablet(record.tablet, "\(error)")
        } catch let error as KVError where isReplaceable {
            loss = "\(error)"
        }
        reached(.storeSetAsideAtStart)
        try opening.putAside(record)
        return try opening.openStore(record)
    }

    private mutating func reportLoss(of tablet: Tablet) {
        guard let (count, last, end) = tablet.status.loss else { return }
        lostEntryCount += count
        notices.append(
            Notice(
                .error, .logDamaged, tablet: tablet.id,
                "tablet \(tablet.id): its log lost \(count) entries between \(last) and "
                    + "\(end): it does not vote until they are there again"))
    }

    private mutating func leaveClosed(_ tablet: TabletID, _ reason: String) {
        reached(.logDamageQuarantined)
        damagedTablets[tablet] = reason
        notices.append(
            Notice(
                .error, .replicaQuarantined, tablet: tablet,
                "tablet \(tablet) is quarantined: \(reason)"))
    }
}
