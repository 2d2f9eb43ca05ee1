import TenonCore
import TenonKV
import TenonLog
import TenonPlacement
import TenonRaft
import TenonStore
import TenonWire

/// The work of a node for tablets that were split.
struct SplitWork {
    /// Time between two rounds over the new tablets.
    static let interval = TimeSpan.milliseconds(50)
    /// Time between two attempts to elect the first leader of a new tablet.
    static let campaignPause = TimeSpan.milliseconds(100)
    /// Time between two attempts to create a missing replica of a new tablet.
    static let makingPause = TimeSpan.milliseconds(500)

    /// Tablets with a recent split: the new tablet has not yet committed an entry on this node.
    var watched: Set<TabletID> = []
    /// Records of new replicas that are on their way to the log, by the tablet that was split.
    var recording: [TabletID: ReplicaRecord] = [:]
    var earlyPreVotes = EarlyPreVotes()
    var nextRound = Instant.zero
    /// The time at which this node next measures the tablets that it leads.
    var nextSizes = Instant.zero
}

/// Creates this node's replica of a new tablet after a split, and watches the new tablet until it
/// works by itself.
///
/// Each node for which the split plans a replica of the new tablet takes these steps:
///
/// 1. The replica flushes everything before the split's entry.
/// 2. A job links the tables of the store into the folder of the new replica.
/// 3. The node writes the record of the new replica to the log.
/// 4. The node starts to open the new replica, and the split tablet applies the entry without
///    waiting.
///
/// Each step is durable before the next step begins. After a crash, the node repeats the steps that
/// are missing.
extension Node {
    // MARK: Before the entry is applied

    /// Continues the creation of a new tablet's replica. The split is the next entry that `tablet`
    /// applies, or the store of the new replica is complete.
    func continueNewTablet(of tablet: Tablet) {
        wantTurn()
        tablets.touch(tablet)
        switch tablet.split.newReplica {
        case .due(let committed): prepareNewTablet(of: tablet, committed)
        case .made(let committed, let folder): recordNewTablet(of: tablet, committed, folder)
        case .none, .wanted, .making, .resolved: break
        }
    }

    private func prepareNewTablet(of tablet: Tablet, _ committed: CommittedSplit) {
        guard let record = tablet.newReplicaRecord(committed, on: id), isAbsent(record) else {
            reached(.newReplicaNotNeeded)
            return tablet.split.newReplica = .resolved
        }
        // A job is opening the replica, which is empty or has a record. This method runs again, and
        // then finds the open replica.
        guard !replicas.isOpening(record.tablet), !isNewTabletUnderWay(record.tablet) else {
            return
        }
        let folder = "\(opening.tabletsDirectory)/\(record.folderName)"
        guard !isPlanted(.splitRecordBeforeCheckpoint) else {
            tablet.split.newReplica = .made(committed, folder: folder)
            return recordNewTablet(of: tablet, committed, folder)
        }
        tablet.split.newReplica = .wanted(committed, folder: folder)
    }

    /// Whether this node is making the store of a new replica, or is writing its record. Meanwhile,
    /// no other code may use the replica's folder.
    func isNewTabletUnderWay(_ newTablet: TabletID) -> Bool {
        splits.recording.values.contains { $0.tablet == newTablet }
            || tablets.all.contains { $0.split.newReplica.usesFolder(of: newTablet) }
    }

    /// Whether the replica is neither open, damaged nor removed here. False for a voter that this
    /// node may have forgotten.
    private func isAbsent(_ record: ReplicaRecord) -> Bool {
        tablets.peek(record.tablet) == nil && replicas.isNeitherDamagedNorRemoved(record)
            && !replicas.mayBeForgotten(record)
    }

    private func recordNewTablet(of tablet: Tablet, _ committed: CommittedSplit, _ folder: String) {
        guard splits.recording[tablet.id] == nil else { return }
        guard let record = tablet.newReplicaRecord(committed, on: id), isAbsent(record) else {
            tablet.split.newReplica = .resolved
            // The replica was removed while its store was being made. If a replica of the new
            // tablet is open, the folder may belong to this replica, and stays.
            let newTablet = committed.split.newTablet
            if tablets.peek(newTablet) == nil { removeFolder(folder, of: newTablet) }
            return
        }
        splits.recording[tablet.id] = record
        write(record, completing: [(tablet.id, .newTabletRecorded)])
    }

    private func write(
        _ record: ReplicaRecord, completing tickets: [(tablet: TabletID, event: DurableEvent)]
    ) {
        log.append(
            [
                .metadata(
                    key: ReplicaRecord.metadataKey(of: record.tablet), value: record.encoded())
            ], completing: tickets)
    }

    /// Opens the new replica, whose record is now durable. Later starts of the node open the
    /// replica because of this record.
    func newTabletRecorded(of parent: TabletID) {
        guard let record = splits.recording.removeValue(forKey: parent) else { return }
        reached(.newTabletMade)
        if isAbsent(record), !replicas.isOpening(record.tablet) {
            open(record, isRecorded: true)
        }
        guard let tablet = scheduleTablet(parent), case .made = tablet.split.newReplica else {
            return
        }
        tablet.split.newReplica = .resolved
        wantTurn()
    }

    // MARK: After the entry is applied

    /// Reports a split at once, because clients wait until the directory knows both tablets.
    func splitDone(of tablet: Tablet) {
        splits.watched.insert(tablet.id)
        tablet.load = nil
        (splits.nextRound, members.nextRound) = (.zero, .zero)
        schedule.wantRounds()
        wantTurn()
    }

    /// Lets the replica that a split has made take part in its first election at once.
    func newTabletOpened(_ id: TabletID, now: Instant) {
        splits.nextRound = .zero
        schedule.wantRounds()
        guard let request = splits.earlyPreVotes.take(for: id) else { return }
        reached(.earlyPreVoteAnswered)
        step(request.message, from: request.sender, now: now)
    }

    /// Watches the new tablets on this node. When a new tablet works by itself, the split tablet
    /// may trim its log again.
    func updateSplits(now: Instant) {
        guard now >= splits.nextRound else { return }
        splits.nextRound = now + SplitWork.interval
        for id in splits.watched.sorted() where !helpNewTablet(of: id, now: now) {
            splits.watched.remove(id)
            tablets.peek(id)?.split.trimBound = nil
        }
    }

    /// Helps the tablet that was last split from `id` to elect its first leader, or creates its
    /// missing replica.
    ///
    /// - Returns: whether the new tablet still needs this help, because it has committed no entry
    ///   on this node. Until then, the log of `id` keeps the split's entry.
    private func helpNewTablet(of id: TabletID, now: Instant) -> Bool {
        guard let tablet = tablets.peek(id), tablet.problem == nil,
            let committed = tablet.machine.lastSplit,
            let record = tablet.newReplicaRecord(committed, on: self.id)
        else { return tablets.peek(id)?.health.isRebuilding ?? false }
        if let newTablet = tablets.peek(record.tablet) {
            guard newTablet.raft.commit <= committed.index, newTablet.replica == record.replica
            else {
                return false
            }
            campaign(newTablet, of: tablet, now: now)
            return true
        }
        guard isAbsent(record) else { return false }
        guard now >= tablet.split.nextMaking, !replicas.isOpening(record.tablet) else {
            return true
        }
        tablet.split.nextMaking = now + SplitWork.makingPause
        // A snapshot moved the tablet past the split, or the new replica could not be opened.
        reached(.newTabletCreatedEmpty)
        create(record, provedBy: .none, now: now)
        return true
    }

    /// Stands for election in the new tablet at once if this node leads the split tablet. So
    /// clients need not wait for an election timeout.
    private func campaign(_ newTablet: Tablet, of tablet: Tablet, now: Instant) {
        guard tablet.raft.role == .leader, newTablet.problem == nil, newTablet.raft.leader == nil,
            newTablet.raft.role != .candidate, now >= tablet.split.nextCampaign
        else { return }
        tablet.split.nextCampaign = now + SplitWork.campaignPause
        newTablet.raft.campaign(now: now)
        tablets.touch(newTablet)
        wantTurn()
    }

    // MARK: Orders and snapshots

    /// Handles the directory's order to split a tablet. The leader proposes the split. The
    /// followers flush in advance.
    func split(_ order: TabletSplit, now: Instant) {
        // Once the new tablet exists, the directory waits for a report from its leader.
        if let newTablet = tablets.peek(order.newTablet), newTablet.raft.role == .leader {
            reportDue(of: newTablet)
        }
        guard let tablet = scheduleTablet(order.tablet), members.targets[order.tablet] == nil else {
            return
        }
        with(tablet) {
            if tablet.beginSplit(order, into: &$0) { $0.isReportDue = true }
        }
        wantTurn()
    }

    /// Whether a replica must apply a split before it installs a snapshot. This is so if the
    /// snapshot would skip a split whose entry is in the replica's log. If the snapshot's sender
    /// leads the tablet, the method also tells Raft that this entry is committed.
    ///
    /// The acknowledgement of this replica may have committed the entry. So the replica must first
    /// make its replica of the new tablet from its own store: the snapshot has only the lower keys.
    func applySplitFirst(
        _ tablet: Tablet, _ record: FlushRecord, from node: NodeID, now: Instant
    ) -> Bool {
        guard tablet.problem == nil else { return false }
        do throws(KVError) {
            guard let committed = try StateMachine.lastSplit(in: record),
                committed.index > tablet.machine.appliedIndex,
                committed.split.member(on: id) != nil,
                tablet.raft.term(at: committed.index) == committed.term
            else { return false }
            reached(.splitBeforeSnapshot)
            let commit = tablet.raft.commit
            if let leader = tablet.raft.leader, tablet.node(of: leader) == node {
                tablet.raft.learnCommitted(
                    LogPosition(index: committed.index, term: committed.term), from: leader,
                    now: now)
            }
            // Each turn calls this method again. Only a new commit needs a turn at once, because
            // the results of jobs and log writes continue the split.
            if tablet.raft.commit > commit {
                wantTurn()
                tablets.touch(tablet)
            }
            return true
        } catch {
            return false  // The installation reports the error.
        }
    }
}

/// Splits of tablets that have grown too large.
///
/// The leader measures its tablet and sends a split request, because the leader has the store. The
/// directory decides, because the directory has the policy, the numbers (Rule I3) and all splits
/// that are under way. If the directory does not split the tablet, the leader repeats the request
/// in its next round.
extension Node {
    /// Time between two measurements of the tablets that are led here.
    static let sizeInterval = TimeSpan.seconds(5)

    /// Sends split requests for the tablets that this node leads and that exceed their keyspace's
    /// limit.
    func requestSizeSplits(now: Instant) {
        guard now >= splits.nextSizes, cluster.leader != NodeID(0) else { return }
        splits.nextSizes = now + Node.sizeInterval
        for tablet in tablets.all where tablet.settings.splitAboveBytes > 0 && tablet.servesAsLeader
        {
            let size = tablet.splitRequest()
            if size.isFlushDue {
                tablet.storeWork.wantFlush()
                tablets.touch(tablet)
                wantTurn()
            }
            if let request = size.request { tell(.requestSplit(request), to: cluster.leader) }
        }
    }
}

extension Tablet {
    /// Returns a request to split this tablet; nil if the tablet is small enough, or cannot be
    /// split. While the store cannot write its files, the tablet cannot be split (Rule L6).
    ///
    /// Also returns whether a flush is due, because data in memory cannot be measured by key. This
    /// is so if more than half of the size limit is in memory.
    ///
    /// - Complexity: O(tables) while the tablet is small enough.
    func splitRequest() -> (request: SplitRequest?, isFlushDue: Bool) {
        guard problem == nil, !storeWork.isFailing, split.proposed == nil, split.trimBound == nil
        else { return (nil, false) }
        let onDisk = UInt64(store.status.diskBytes)
        let inMemory = UInt64(store.memtableBytes)
        guard onDisk + inMemory > settings.splitAboveBytes else { return (nil, false) }
        let isFlushDue = inMemory > settings.splitAboveBytes / 2
        let bounds = machine.bounds
        // Until a compaction, the files can still contain keys that a split has moved to a new
        // tablet. So this check counts only the keys within the tablet's bounds.
        guard
            store.bytesOnDisk(from: bounds.lower, upTo: bounds.upper)
                > Int(settings.splitAboveBytes),
            let middle = store.middleKey(from: bounds.lower, upTo: bounds.upper),
            middle.key.count <= Limits.borderBytesMax
        else { return (nil, isFlushDue) }
        let request = SplitRequest(
            tablet: id, generation: generation, at: middle.key,
            bytesBelow: UInt64(middle.bytesBelow), bytesFrom: UInt64(middle.bytesFrom))
        return (request, isFlushDue)
    }
}
