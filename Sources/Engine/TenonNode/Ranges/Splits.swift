import TenonCore
import TenonLog
import TenonRaft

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
///
/// The leader of a large tablet sends a split request, because the leader has the store. The
/// directory decides, because the directory has the policy, the numbers (Rule I3) and all splits
/// that are under way. If the directory does not split the tablet, the leader repeats the request
/// in its next round.
final class Splits: NodeComponent {
    /// Time between two rounds over the new tablets.
    private static let interval = TimeSpan.milliseconds(50)

    /// Tablets with a recent split: the new tablet has not yet committed an entry on this node.
    private var watched: Set<TabletID> = []
    /// Records of new replicas that are on their way to the log, by the tablet that was split.
    private(set) var recording: [TabletID: ReplicaRecord] = [:]
    private var earlyPreVotes = EarlyPreVotes()
    private var nextRound = Instant.zero
    /// The time at which this node next measures the tablets that it leads.
    private var nextSizes = Instant.zero

    // MARK: Before the entry is applied

    /// Continues the creation of a new tablet's replica. The split is the next entry that `tablet`
    /// applies, or the store of the new replica is complete.
    func continueNewTablet(of tablet: Tablet) {
        wantTurn()
        tablets.touch(tablet)
        if let committed = tablet.dueSplit { prepareNewTablet(of: tablet, committed) }
        if let (committed, folder) = tablet.madeStore {
            recordNewTablet(of: tablet, committed, folder)
        }
    }

    private func prepareNewTablet(of tablet: Tablet, _ committed: CommittedSplit) {
        guard let record = tablet.newReplicaRecord(committed, on: id), isAbsent(record) else {
            reached(.newReplicaNotNeeded)
            return tablet.resolveSplit()
        }
        // A job is opening the replica, which is empty or has a record. This method runs again, and
        // then finds the open replica.
        guard !owner.replicas.inventory.isOpening(record.tablet), !isUnderWay(record.tablet) else {
            return
        }
        tablet.makeStore(in: owner.replicas.folder(of: record))
    }

    /// Whether this node is making the store of a new replica, or is writing its record. Meanwhile,
    /// no other code may use the replica's folder.
    func isUnderWay(_ newTablet: TabletID) -> Bool {
        recording.values.contains { $0.tablet == newTablet }
            || tablets.all.contains { $0.usesFolder(of: newTablet) }
    }

    /// Whether the replica is neither open, damaged nor removed here. False for a voter that this
    /// node may have forgotten.
    private func isAbsent(_ record: ReplicaRecord) -> Bool {
        tablets.peek(record.tablet) == nil
            && owner.replicas.inventory.isNeitherDamagedNorRemoved(record)
            && !owner.replicas.inventory.mayBeForgotten(record)
    }

    private func recordNewTablet(of tablet: Tablet, _ committed: CommittedSplit, _ folder: String) {
        guard recording[tablet.id] == nil else { return }
        guard let record = tablet.newReplicaRecord(committed, on: id), isAbsent(record) else {
            tablet.resolveSplit()
            // The replica was removed while its store was being made. If a replica of the new
            // tablet is open, the folder may belong to this replica, and stays.
            let newTablet = committed.split.newTablet
            if tablets.peek(newTablet) == nil { owner.replicas.removeFolder(folder, of: newTablet) }
            return
        }
        recording[tablet.id] = record
        write(record, completing: [(tablet.id, .newTabletRecorded)])
    }

    private func write(
        _ record: ReplicaRecord, completing tickets: [(tablet: TabletID, event: DurableEvent)]
    ) {
        loop.log.append(
            [
                .metadata(
                    key: ReplicaRecord.metadataKey(of: record.tablet), value: record.encoded())
            ], completing: tickets)
    }

    /// Opens the new replica, whose record is now durable. Later starts of the node open the
    /// replica because of this record.
    func newTabletRecorded(of parent: TabletID) {
        guard let record = recording.removeValue(forKey: parent) else { return }
        reached(.newTabletMade)
        if isAbsent(record), !owner.replicas.inventory.isOpening(record.tablet) {
            owner.replicas.open(record, isRecorded: true)
        }
        guard let tablet = tablets.prepare(parent), tablet.madeStore != nil else {
            return
        }
        tablet.resolveSplit()
        wantTurn()
    }

    // MARK: After the entry is applied

    /// Reports a split at once, because clients wait until the directory knows both tablets.
    func splitDone(of tablet: Tablet) {
        watched.insert(tablet.id)
        nextRound = .zero
        owner.members.scheduleRound(at: .zero)
        loop.schedule.wantRounds()
        wantTurn()
    }

    /// Lets the replica that a split has made take part in its first election at once.
    func newTabletOpened(_ id: TabletID, now: Instant) {
        nextRound = .zero
        loop.schedule.wantRounds()
        guard let request = earlyPreVotes.take(for: id) else { return }
        reached(.earlyPreVoteAnswered)
        owner.router.step(request.message, from: request.sender, now: now)
    }

    /// Keeps a request for a vote whose tablet has no replica here yet.
    func keepEarlyPreVote(_ message: RaftMessage, from node: NodeID) {
        earlyPreVotes.keep(message, from: node)
    }

    /// Watches the new tablet of a split that a replica has applied before its start, or skipped by
    /// a snapshot.
    func watch(_ tablet: Tablet) { if tablet.keepsSplitEntry { watched.insert(tablet.id) } }

    /// Watches the new tablets on this node. When a new tablet works by itself, the split tablet
    /// may trim its log again.
    func update(now: Instant) {
        guard now >= nextRound else { return }
        nextRound = now + Self.interval
        for id in watched.sorted() where !helpNewTablet(of: id, now: now) {
            watched.remove(id)
            tablets.peek(id)?.releaseSplitEntry()
        }
    }

    /// Helps the tablet that was last split from `id` to elect its first leader, or creates its
    /// missing replica.
    ///
    /// - Returns: whether the new tablet still needs this help, because it has committed no entry
    ///   on this node. Until then, the log of `id` keeps the split's entry.
    private func helpNewTablet(of id: TabletID, now: Instant) -> Bool {
        guard let tablet = tablets.peek(id), tablet.problem == nil,
            let committed = tablet.lastSplit,
            let record = tablet.newReplicaRecord(committed, on: self.id)
        else { return tablets.peek(id)?.isRebuilding ?? false }
        if let newTablet = tablets.peek(record.tablet) {
            guard !newTablet.hasCommitted(after: committed.index),
                newTablet.replica == record.replica
            else {
                return false
            }
            if tablet.campaign(for: newTablet, now: now) {
                tablets.touch(newTablet)
                wantTurn()
            }
            return true
        }
        guard isAbsent(record) else { return false }
        guard !owner.replicas.inventory.isOpening(record.tablet),
            tablet.beginMakingNewTablet(now: now)
        else { return true }
        // A snapshot moved the tablet past the split, or the new replica could not be opened.
        reached(.newTabletCreatedEmpty)
        owner.replicas.create(record, provedBy: .none, now: now)
        return true
    }

    // MARK: Orders

    /// Handles the directory's order to split a tablet. The leader proposes the split. The
    /// followers flush in advance.
    func split(_ order: TabletSplit, now: Instant) {
        // Once the new tablet exists, the directory waits for a report from its leader.
        if let newTablet = tablets.peek(order.newTablet), newTablet.isLeader {
            owner.members.reportDue(of: newTablet)
        }
        guard let tablet = tablets.prepare(order.tablet), owner.members.targets[order.tablet] == nil
        else {
            return
        }
        with(tablet) {
            if tablet.beginSplit(order, into: &$0) { $0.isReportDue = true }
        }
        wantTurn()
    }

    // MARK: Large tablets

    /// Time between two measurements of the tablets that are led here.
    static let sizeInterval = TimeSpan.seconds(5)

    /// Sends split requests for the tablets that this node leads and that exceed their keyspace's
    /// limit.
    func requestBySize(now: Instant) {
        guard now >= nextSizes, cluster.leader != NodeID(0) else { return }
        nextSizes = now + Self.sizeInterval
        for tablet in tablets.all where tablet.splitsBySize {
            let size = tablet.splitRequest()
            if size.isFlushDue {
                tablet.wantFlush()
                tablets.touch(tablet)
                wantTurn()
            }
            if let request = size.request { peers.tell(.requestSplit(request), to: cluster.leader) }
        }
    }
}
