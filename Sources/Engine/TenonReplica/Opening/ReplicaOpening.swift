package import TenonCore
package import TenonDataDirectory
import TenonKV
package import TenonLog
package import TenonNodeLoop
package import TenonNodeSettings
package import TenonPeerWire
package import TenonRaft
package import TenonStore

/// Opens replicas: all replicas of a node at its start, and single replicas while the node runs.
///
/// `@unchecked Sendable`: jobs call only ``openNew(_:)``, which does not use ``cache``. Only the
/// event loop uses this cache, and the node's start before the loop runs.
package struct ReplicaOpening: @unchecked Sendable {
    let configuration: NodeConfiguration
    package let fileSystem: any FileSystem
    /// The folder that contains the folders of all replicas.
    package let tabletsDirectory: String
    package let cache: BlockCache
    let epoch: Epoch
    /// The keys for the stores that this value opens; nil without encryption. The node's current
    /// keys are ``NodeLoop/folderKeys``.
    package var folderKeys: FolderKeys?

    /// Creates the opening for the replicas of a data directory.
    package init(
        configuration: NodeConfiguration, fileSystem: any FileSystem, tabletsDirectory: String,
        cache: BlockCache, epoch: Epoch, folderKeys: FolderKeys?
    ) {
        self.configuration = configuration
        self.fileSystem = fileSystem
        self.cache = cache
        self.tabletsDirectory = tabletsDirectory
        self.epoch = epoch
        self.folderKeys = folderKeys
    }

    /// The suffix that the folder of a damaged store has until the store is rebuilt.
    package static let damagedSuffix = ".damaged"

    /// Opens a replica that this node has never served. Blocks the thread.
    ///
    /// The store gets a small cache of its own, because a job calls this method. The event loop
    /// then replaces this cache by the node's cache (``Store/use(_:)``).
    ///
    /// If the replica's data is damaged, the method sets its folder aside and opens an empty
    /// replica. This loses nothing: the replica has acknowledged no entry, and the other voters
    /// have all its data. For example, the replica of a new tablet shares its tables with the split
    /// tablet, and these tables can be damaged. If there are no other voters, the method throws and
    /// leaves the folder unchanged.
    package func openNew(_ record: ReplicaRecord) throws -> OpenedReplica {
        try clearLeftovers(of: record)
        let ownCache = BlockCache(bytesMax: ReplicaOpening.jobCacheBytes)
        let loss: String
        do {
            return try openStore(record, cache: ownCache)
        } catch let error as StoreError where error.isOfContent {
            loss = "\(error)"
        } catch let error as KVError {
            switch error {
            case .damagedState: loss = "\(error)"
            case .store(let inner) where inner.isOfContent: loss = "\(error)"
            default: throw error
            }
        }
        guard record.membership.incoming.count > 1 else {
            throw StoreError.damaged(file: record.folderName, reason: loss)
        }
        reached(.newReplicaDamaged)
        try putAside(record)
        var opened = try openStore(record, cache: ownCache)
        opened.loss = loss
        return opened
    }

    /// Sets the folder of a replica aside under another name. Deletes a folder that already has
    /// this name.
    package func putAside(_ record: ReplicaRecord) throws(FileError) {
        let folder = "\(tabletsDirectory)/\(record.folderName)"
        try removeAside(record)
        try fileSystem.rename(folder, to: folder + ReplicaOpening.damagedSuffix)
        try fileSystem.syncDirectory(tabletsDirectory)
    }

    /// Deletes the folder that ``putAside(_:)`` has set aside, if there is one. Blocks the thread.
    package func removeAside(_ record: ReplicaRecord) throws(FileError) {
        let folder = "\(tabletsDirectory)/\(record.folderName)"
        try fileSystem.removeTree(folder + ReplicaOpening.damagedSuffix)
    }

    /// Deletes the replica's folder if the folder has no manifest. A crash or a failure has left
    /// such a folder unfinished, and no record in the log refers to it. Blocks the thread.
    private func clearLeftovers(of record: ReplicaRecord) throws(FileError) {
        let folder = "\(tabletsDirectory)/\(record.folderName)"
        guard try fileSystem.exists(folder), try !Store.exists(in: folder, fileSystem) else {
            return
        }
        try fileSystem.removeTree(folder)
    }

    /// Bytes of blocks that a job keeps in memory while it restores a new replica's sessions.
    private static let jobCacheBytes = 4 << 20

    /// Opens the store and the state machine of a replica. Blocks the thread.
    ///
    /// - Parameter ownCache: the block cache of the store; nil for the node's cache.
    package func openStore(
        _ record: ReplicaRecord, cache ownCache: BlockCache? = nil
    ) throws -> OpenedReplica {
        let store = try Store.open(
            fileSystem: fileSystem, directory: "\(tabletsDirectory)/\(record.folderName)",
            configuration: configuration.store, cache: ownCache ?? cache,
            keyring: folderKeys?.keyring(of: record.keyspace))
        let machine = try StateMachine(
            store: store, tablet: record.tablet,
            bounds: KeyInterval(lower: record.lower, upper: record.upper),
            generation: record.generation,
            configuration: configuration.sessions)
        return OpenedReplica(store: store, machine: machine)
    }

    /// Creates the tablet from the contents of its log and its store.
    ///
    /// - Parameters:
    ///   - note: the loss of an earlier start, if its repair is not complete (Rule L7).
    ///   - hasPromisedNothing: whether this is the replica's first run, and its record is already
    ///     durable. The replica has then promised nothing (Rule C3).
    package func tablet(
        _ record: ReplicaRecord, _ recovered: RecoveredTablet?, _ opened: OpenedReplica,
        note: RepairNote? = nil, hasPromisedNothing: Bool = false, seed: UInt64, now: Instant
    ) throws(RestoreError) -> Tablet {
        var settings = Raft.Configuration(
            tablet: record.tablet, replica: record.replica, epoch: epoch)
        settings.birth = record.birth
        settings.heartbeatInterval = configuration.timers.heartbeat
        settings.electionTimeoutMin = configuration.timers.electionMin
        settings.electionTimeoutMax = configuration.timers.electionMax
        settings.stallBound = configuration.timers.stallBound
        if configuration.isThrifty { settings.spareDelay = Raft.Configuration.usualSpareDelay }
        settings.replayBytesMax = configuration.retainedLogBytes / 8
        var restored = try restored(record, recovered, opened.machine, note)
        restored.hasPromisedNothing = hasPromisedNothing
        let raft = try Raft(configuration: settings, restored: restored, now: now, seed: seed)
        return Tablet(
            record: record, configuration: configuration, raft: raft, store: opened.store,
            machine: opened.machine)
    }

    /// Returns the state for Raft, which starts after the last flush. The store has everything
    /// before.
    private func restored(
        _ record: ReplicaRecord, _ recovered: RecoveredTablet?, _ machine: StateMachine,
        _ note: RepairNote?
    ) throws(RestoreError) -> Raft.Restored {
        var flushed = LogPosition(index: machine.appliedIndex, term: machine.appliedTerm)
        // If the store is lost, the start of the log shows the least that the store had flushed.
        if let recovered, flushed.index < recovered.baseIndex {
            flushed = LogPosition(index: recovered.baseIndex, term: recovered.baseTerm)
        }
        var membership = record.membership
        if !machine.flushedConfiguration.isEmpty {
            do {
                membership = try Membership(payload: machine.flushedConfiguration.array)
            } catch {
                throw .configurationEntry(index: flushed.index, error)
            }
        }
        var restored = Raft.Restored(
            hardState: recovered?.hardState ?? HardState(), flushed: flushed,
            membership: membership)
        guard let recovered else { return restored }
        let plan = RepairPlan(recovered, flushed: flushed, note: note)
        restored.base = plan.base
        restored.entries = plan.entries
        restored.lost = plan.lost
        return restored
    }
}

extension StoreError {
    /// Whether the content on the disk is damaged. All other errors end a start, and leave the
    /// store in its place:
    ///
    /// - After a failed call, the next start may find the content undamaged (Rule L6).
    /// - A store in an unknown format is whole for the version of Tenon that wrote it.
    package var isOfContent: Bool {
        switch self {
        case .damaged: true
        case .unknownFormat, .invalidConfiguration, .noSpace, .manifestFailed, .file, .badChunk,
            .tooManyTables, .key:
            false
        }
    }
}
