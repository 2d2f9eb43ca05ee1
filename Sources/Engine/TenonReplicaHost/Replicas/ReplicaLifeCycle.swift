package import TenonCore
import TenonKV
import TenonLog
package import TenonNodeLoop
package import TenonPeerWire
import TenonPeers
package import TenonRaft
package import TenonReplica
import TenonStore
import TenonWire

/// Creates and removes replicas while the node runs (Rule I3).
package final class ReplicaLifeCycle {
    private let loop: NodeLoop
    private let peers: Peers
    private let tablets: TabletTable
    private let census: ReplicaCensus
    private let space: SharedSpace
    private let outputs: TabletOutputs
    private let folders: ReplicaFolders
    private let storeKeys: StoreKeys
    private let idle: IdleGroups
    private let snapshots: Snapshots
    private let comparisons: Comparisons
    private let readiness: Readiness

    /// The replicas that are not open: damaged, removed, or on their way.
    package private(set) var inventory: ReplicaInventory
    /// Has no keys, because these change: each job gets those of the loop.
    package private(set) var opening: ReplicaOpening
    /// Records of new replicas that are on their way to the log, by the tablet that was split.
    private(set) var recording: [TabletID: ReplicaRecord] = [:]

    init(
        _ loop: NodeLoop, _ peers: Peers, _ tablets: TabletTable, _ census: ReplicaCensus,
        _ space: SharedSpace, _ outputs: TabletOutputs, _ folders: ReplicaFolders,
        _ storeKeys: StoreKeys, _ idle: IdleGroups, _ snapshots: Snapshots,
        _ comparisons: Comparisons, _ readiness: Readiness, inventory: ReplicaInventory,
        opening: ReplicaOpening
    ) {
        self.loop = loop
        self.peers = peers
        self.tablets = tablets
        self.census = census
        self.space = space
        self.outputs = outputs
        self.folders = folders
        self.storeKeys = storeKeys
        self.idle = idle
        self.snapshots = snapshots
        self.comparisons = comparisons
        self.readiness = readiness
        self.inventory = inventory
        self.opening = opening
        self.opening.folderKeys = nil
    }

    /// Notes in the log which replicas this node may have forgotten (Rule I3).
    package func rememberLoss() {
        guard inventory.isLossToRemember else { return }
        let lastTablet = loop.cluster.directory.tablets.map(\.id).max() ?? .directory
        guard let note = inventory.rememberLoss(through: lastTablet) else { return }
        loop.log.append([.metadata(key: LossNote.key, value: note.encoded())])
    }

    // MARK: Creating

    /// Creates a replica at the request of the tablet's leader, the directory's leader, or this
    /// node after a split. If this node has a replica with a lower number, that replica is removed
    /// first (Rule I3).
    ///
    /// - Parameter configuration: the number of a committed configuration that lists the new
    ///   replica, and no other replica on this node; 0 if there is none yet. An existing replica
    ///   that knows a newer configuration stays.
    package func create(_ record: ReplicaRecord, provedBy configuration: Generation, now: Instant) {
        guard peers.isFormed, !loop.isStopping else { return }
        if inventory.isUsedUp(record) {
            reached(.replicaRefusedByTombstone)
            // The directory must choose another number. Otherwise, it would wait forever for this
            // replica.
            return peers.tell(
                .replicaRemoved(record.tablet, record.replica), to: loop.cluster.leader)
        }
        // A late order must not bring a copy to a node that is about to end (Rule R5).
        if loop.cluster.isLeaving(loop.id), !record.membership.isVoter(record.replica) { return }
        if let tablet = tablets.prepare(record.tablet) {
            guard tablet.replica < record.replica else { return }
            remove(record.tablet, tablet.replica, provedBy: configuration, now: now)
            if tablets.prepare(record.tablet) != nil { return }
        }
        if configuration > .none, inventory.isBlocked(record) {
            // A damaged replica never asks whether it is still a member. Its number may be lost,
            // and can even equal the new number. So the tombstone also forbids the new number, and
            // the directory chooses another number (Rule I3).
            return remove(record.tablet, record.replica, provedBy: configuration, now: now)
        }
        if inventory.mayCreate(record) { readiness.awaitIfCatchingUp(record, now: now) }
        // The replica of the parent tablet creates the new tablet itself when it applies the split.
        if let parent = tablets.prepare(record.parent), parent.problem == nil,
            parent.appliedIndex < record.birth.index
        {
            return reached(.newTabletLeftToParent)
        }
        guard inventory.damaged[record.tablet] == nil, !isBeingSplitOff(record.tablet),
            !inventory.isOpening(record.parent), !inventory.isOpening(record.tablet),
            !inventory.isRemoving(record.tablet), !loop.jobs.isDeleting(folders.path(of: record))
        else { return }
        // The checks above come first: after a split, the voter may be on its way, not forgotten.
        inventory.closeIfForgotten(record)
        guard inventory.mayCreate(record), storeKeys.prepareKey(of: record.keyspace) else {
            return
        }
        open(record)
    }

    /// Opens the store and the state machine of a new replica in a background job.
    func open(_ record: ReplicaRecord, isRecorded: Bool = false) {
        inventory.beginOpening(record)
        var current = self.opening
        current.folderKeys = loop.folderKeys
        let opening = current
        loop.start(.openReplica(record, isRecorded: isRecorded), lane: .urgent) {
            do {
                return .replicaOpened(try opening.openNew(record))
            } catch let error as StoreError {
                return .storeFailure(error)
            } catch {
                return .storeFailure(.damaged(file: record.folderName, reason: "\(error)"))
            }
        }
    }

    /// Adds the replica that a job has opened. Returns false if the node has no new replica.
    ///
    /// - Parameter priority: the election priority of this node.
    package func opened(
        _ record: ReplicaRecord, isRecorded: Bool, _ outcome: JobOutcome, priority: LeaderPriority,
        now: Instant
    ) -> Bool {
        inventory.endOpening(record.tablet)
        guard case .replicaOpened(let opened) = outcome else {
            readiness.endWait(for: record.tablet)
            loop.notice(
                .warning, .replicaFailed, tablet: record.tablet,
                "tablet \(record.tablet): no replica here: \(outcome)")
            return false
        }
        if inventory.isUsedUp(record) { return false }
        if let loss = opened.loss {
            loop.notice(
                .error, .storeDamaged, tablet: record.tablet,
                "tablet \(record.tablet): its new replica is damaged and begins anew: \(loss)")
        }
        opened.store.use(opening.cache)
        storeKeys.updateKeys(of: opened.store, in: record.keyspace)
        if isPlanted(.splitForgetsSessions), record.birth > .zero { opened.machine.loseSessions() }
        do throws(RestoreError) {
            let tablet = try opening.tablet(
                record, nil, opened, hasPromisedNothing: isRecorded, seed: loop.generator.next(),
                now: now)
            if let parent = tablets.peek(record.parent) {
                tablet.perform(.range(.inherit(from: parent)))
            }
            tablets.insert(tablet)
            applyKeyspace(to: tablet)
            if tablet.perform(.setPriority(priority)) { tablets.touch(tablet) }
        } catch {
            readiness.endWait(for: record.tablet)
            loop.notice(
                .error, .replicaFailed, tablet: record.tablet,
                "tablet \(record.tablet): no replica here: \(error)")
            return false
        }
        reached(.replicaCreated)
        if inventory.mayCreate(record) { readiness.awaitIfCatchingUp(record, now: now) }
        loop.log.append([
            .metadata(
                key: ReplicaRecord.metadataKey(of: record.tablet), value: record.encoded())
        ])
        space.divideBudgets(adding: tablets.peek(record.tablet))
        loop.notice(
            .info, .replicaCreated, tablet: record.tablet,
            "tablet \(record.tablet): replica \(record.replica) is made here")
        loop.wantTurn()
        return true
    }

    /// Applies the settings of a tablet's keyspace to the tablet.
    package func applyKeyspace(to tablet: Tablet) {
        guard tablet.follow(loop.cluster, on: loop.id) else { return }
        tablets.touch(tablet)
        loop.wantTurn()
    }

    // MARK: Replicas that a split makes

    /// Writes the record of the replica that a split of `parent` has made.
    func record(_ record: ReplicaRecord, splitFrom parent: TabletID) {
        recording[parent] = record
        let key = ReplicaRecord.metadataKey(of: record.tablet)
        loop.log.append(
            [.metadata(key: key, value: record.encoded())],
            completing: [(parent, .newTabletRecorded)])
    }

    /// Returns the record that has become durable after a split of `parent`.
    func takeRecorded(splitFrom parent: TabletID) -> ReplicaRecord? {
        recording.removeValue(forKey: parent)
    }

    /// Whether this node is making the store of a new replica, or is writing its record. Meanwhile,
    /// no other code may use the replica's folder.
    func isBeingSplitOff(_ newTablet: TabletID) -> Bool {
        recording.values.contains { $0.tablet == newTablet }
            || tablets.all.contains { $0.status.newReplica.usesFolder(of: newTablet) }
    }

    // MARK: Removing

    /// Removes a replica that is no longer a member, and leaves a tombstone. When the tombstone is
    /// durable, the replica's folder is deleted.
    ///
    /// - Parameter configuration: the number of a committed configuration without the replica. A
    ///   replica that knows a newer configuration stays (Rule C4).
    func remove(
        _ id: TabletID, _ replica: ReplicaID, provedBy configuration: Generation, now: Instant
    ) {
        if let living = tablets.prepare(id) {
            // A delayed message about an earlier replica says nothing about the current replica.
            if living.replica > replica { return }
            // The sender does not know the replica's newest configuration, which may make the
            // replica a voter.
            let isProved = living.membership.number <= configuration
            guard isProved || isPlanted(.removalUnproved) else {
                return reached(.removalRefused)
            }
        }
        let wasDamaged = inventory.damaged[id] != nil
        guard inventory.forbid(through: replica, of: id) else { return }
        let living = tablets.prepare(id)
        if let tablet = living {
            // The replica here may have a lower number than `replica`. It is removed as well,
            // because the tombstone forbids all lower numbers.
            let gone = Refusal(.staleDescriptor, "tablet \(id) is not on this node any more")
            outputs.start(.leave(gone), on: tablet)
            idle.forget(tablet)
            tablets.remove(id)
            // Its counts stay, so that no counter falls.
            loop.counters.addCounts(of: tablet.status.figures)
            census.remove(id)
            space.forget(tablet)
            snapshots.forget(id)
            if let new = tablet.status.newReplica.storeInMaking {
                folders.remove(new.folder, of: new.tablet)
            }
            space.divideBudgets()
            loop.notice(
                .info, .replicaRemoved, tablet: id,
                "tablet \(id): replica \(tablet.replica) is removed from here")
        }
        reached(.replicaRemoved)
        comparisons.forget(id)

        inventory.beginRemoving(living?.replica ?? replica, of: id)
        loop.log.append(
            [
                .metadata(key: ReplicaRecord.metadataKey(of: id), value: Bytes()),
                .remove(tablet: id, replica: replica),
            ], completing: [(id, .replicaRemoved)])
        if wasDamaged {
            // The log may have lost notes about the removed replica. Without new values, the next
            // start would apply this loss to a later replica of the tablet.
            loop.log.append([
                .metadata(key: RepairNote.key(of: id), value: Bytes()),
                .metadata(key: DivergenceNote.key(of: id), value: Bytes()),
            ])
        }
        loop.wantTurn()
    }

    /// Deletes the files of a removed replica, because its tombstone is durable.
    package func removeFolder(ofReplicaIn id: TabletID) {
        folders.remove(ofReplica: inventory.takeRemoved(id), in: id)
    }
}
