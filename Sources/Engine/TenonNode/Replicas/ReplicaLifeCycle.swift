import TenonCore
import TenonKV
import TenonLog
import TenonRaft
import TenonStore
import TenonWire

/// Creates and removes replicas while the node runs (Rule I3).
final class ReplicaLifeCycle: NodeComponent {
    /// The replicas that are not open: damaged, removed, or on their way.
    private(set) var inventory: ReplicaInventory
    /// Has no keys, because these change: each job gets those of the loop.
    private(set) var opening: ReplicaOpening

    /// Begins with the findings of the node's start.
    init(_ parts: SharedParts, start: NodeStart) {
        (inventory, opening) = (start.replicas, start.opening)
        opening.folderKeys = nil
        super.init(parts)
    }

    /// Notes in the log which replicas this node may have forgotten (Rule I3).
    func rememberLoss() {
        guard inventory.isLossToRemember else { return }
        let lastTablet = cluster.directory.tablets.map(\.id).max() ?? .directory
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
    func create(_ record: ReplicaRecord, provedBy configuration: Generation, now: Instant) {
        guard isFormed, !loop.isStopping else { return }
        if inventory.isUsedUp(record) {
            reached(.replicaRefusedByTombstone)
            // The directory must choose another number. Otherwise, it would wait forever for this
            // replica.
            return peers.tell(.replicaRemoved(record.tablet, record.replica), to: cluster.leader)
        }
        // A late order must not bring a copy to a node that is about to end (Rule R5).
        if owner.health.isLeaving, !record.membership.isVoter(record.replica) { return }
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
        owner.monitor.awaitIfCatchingUp(record, now: now)
        // The replica of the parent tablet creates the new tablet itself when it applies the split.
        if let parent = tablets.prepare(record.parent), parent.problem == nil,
            parent.appliedIndex < record.birth.index
        {
            return reached(.newTabletLeftToParent)
        }
        guard inventory.damaged[record.tablet] == nil, !owner.splits.isUnderWay(record.tablet),
            !inventory.isOpening(record.parent), !inventory.isOpening(record.tablet),
            !inventory.isRemoving(record.tablet), !loop.jobs.isDeleting(folder(of: record))
        else { return }
        // The checks above come first: after a split, the voter may be on its way, not forgotten.
        inventory.closeIfForgotten(record)
        guard inventory.mayCreate(record), owner.keys.prepareKey(of: record.keyspace) else {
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

    /// Adds the replica that a job has opened.
    func opened(
        _ record: ReplicaRecord, isRecorded: Bool, _ outcome: JobOutcome, now: Instant
    ) {
        inventory.endOpening(record.tablet)
        guard case .replicaOpened(let opened) = outcome else {
            owner.monitor.endWait(for: record.tablet)
            return notice(
                .warning, .replicaFailed, tablet: record.tablet,
                "tablet \(record.tablet): no replica here: \(outcome)")
        }
        if inventory.isUsedUp(record) { return }
        if let loss = opened.loss {
            notice(
                .error, .storeDamaged, tablet: record.tablet,
                "tablet \(record.tablet): its new replica is damaged and begins anew: \(loss)")
        }
        opened.store.use(opening.cache)
        owner.keys.updateKeys(of: opened.store, in: record.keyspace)
        if isPlanted(.splitForgetsSessions), record.birth > .zero { opened.machine.loseSessions() }
        do throws(RestoreError) {
            let tablet = try opening.tablet(
                record, nil, opened, hasPromisedNothing: isRecorded, seed: loop.generator.next(),
                now: now)
            if let parent = tablets.peek(record.parent) { tablet.inheritReadState(of: parent) }
            tablets.insert(tablet)
            owner.directory.applyKeyspace(to: tablet)
            if tablet.follow(owner.leadership.priority) { tablets.touch(tablet) }
        } catch {
            owner.monitor.endWait(for: record.tablet)
            return notice(
                .error, .replicaFailed, tablet: record.tablet,
                "tablet \(record.tablet): no replica here: \(error)")
        }
        reached(.replicaCreated)
        owner.monitor.awaitIfCatchingUp(record, now: now)
        loop.log.append([
            .metadata(
                key: ReplicaRecord.metadataKey(of: record.tablet), value: record.encoded())
        ])
        space.divideBudgets(adding: tablets.peek(record.tablet))
        notice(
            .info, .replicaCreated, tablet: record.tablet,
            "tablet \(record.tablet): replica \(record.replica) is made here")
        if isRecorded { owner.splits.newTabletOpened(record.tablet, now: now) }
        wantTurn()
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
            owner.visits.take(tablet.takeRequestOutput(), of: tablet)
            with(tablet) { tablet.refuseAll(gone, into: &$0) }
            owner.idle.forget(tablet)
            tablets.remove(id)
            owner.monitor.retire(tablet)
            space.forget(tablet)
            owner.snapshots.forget(id)
            if let new = tablet.storeInMaking { removeFolder(new.folder, of: new.tablet) }
            space.divideBudgets()
            notice(
                .info, .replicaRemoved, tablet: id,
                "tablet \(id): replica \(tablet.replica) is removed from here")
        }
        reached(.replicaRemoved)
        owner.comparisons.forget(id)
        if id == .directory { owner.directory.endScan() }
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
        wantTurn()
    }

    /// Deletes the folder of a removed replica, because the tombstone is durable. Also deletes its
    /// damaged store, if the store was set aside.
    func removeFolder(ofReplicaIn id: TabletID) {
        let replica = inventory.takeRemoved(id)
        let folder = "\(opening.tabletsDirectory)/\(ReplicaRecord.folderName(id, replica))"
        removeFolder(folder, of: id)
        removeDamagedStore(beside: folder, of: id)
    }

    /// Returns the path of a replica's folder.
    func folder(of record: ReplicaRecord) -> String {
        "\(opening.tabletsDirectory)/\(record.folderName)"
    }

    /// Deletes a folder that is no longer in use. An earlier store job may still write to the
    /// folder, in the urgent lane or in the bulk lane. So the deletion passes through both lanes.
    func removeFolder(_ path: String, of tablet: TabletID) {
        loop.start(.slicesEnded(folder: path, of: tablet), lane: .urgent) { .done }
    }

    /// Deletes a folder to which no job of the urgent lane writes.
    func removeFolderInBulkLane(_ path: String, of tablet: TabletID) {
        let fileSystem = loop.fileSystem
        loop.start(
            .deleteFolder(path, of: tablet), lane: .bulk,
            perform: BackgroundJob.changingFiles { () throws(FileError) in
                try fileSystem.removeTree(path)
            })
    }

    /// Deletes the damaged store that was set aside from the folder `directory`, if there is one.
    func removeDamagedStore(beside directory: String, of tablet: TabletID) {
        let aside = directory + ReplicaOpening.damagedSuffix
        let fileSystem = loop.fileSystem
        loop.start(
            .cleanUp(tablet), lane: .bulk,
            perform: BackgroundJob.changingFiles { () throws(FileError) in
                try fileSystem.removeTree(aside)
            })
    }
}
