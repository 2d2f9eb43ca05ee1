package import TenonCore
import TenonLog
import TenonNodeLoop
import TenonPeerWire
import TenonPeers
package import TenonRaft
package import TenonReplica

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
package final class Splits {
    private let loop: NodeLoop
    private let peers: Peers
    private let tablets: TabletTable
    private let outputs: TabletOutputs
    private let folders: ReplicaFolders
    private let replicas: ReplicaLifeCycle
    private let members: MemberChanges

    /// Time between two rounds over the new tablets.
    private static let interval = TimeSpan.milliseconds(50)

    /// Tablets with a recent split: the new tablet has not yet committed an entry on this node.
    private var watched: Set<TabletID> = []
    private var earlyPreVotes = EarlyPreVotes()
    private var nextRound = Instant.zero
    /// The time at which this node next measures the tablets that it leads.
    private var nextSizes = Instant.zero

    init(
        _ loop: NodeLoop, _ peers: Peers, _ tablets: TabletTable, _ outputs: TabletOutputs,
        _ folders: ReplicaFolders, _ replicas: ReplicaLifeCycle, _ members: MemberChanges
    ) {
        self.loop = loop
        self.peers = peers
        self.tablets = tablets
        self.outputs = outputs
        self.folders = folders
        self.replicas = replicas
        self.members = members
    }

    // MARK: Before the entry is applied

    /// Continues the creation of a new tablet's replica. The split is the next entry that `tablet`
    /// applies, or the store of the new replica is complete.
    package func continueNewTablet(of tablet: Tablet) {
        loop.wantTurn()
        tablets.touch(tablet)
        if case .due(let committed) = tablet.status.newReplica {
            prepareNewTablet(of: tablet, committed)
        }
        if case .made(let committed, let folder) = tablet.status.newReplica {
            recordNewTablet(of: tablet, committed, folder)
        }
    }

    private func prepareNewTablet(of tablet: Tablet, _ committed: CommittedSplit) {
        guard let record = ReplicaRecord(splitting: tablet, by: committed, on: loop.id),
            isAbsent(record)
        else {
            reached(.newReplicaNotNeeded)
            tablet.perform(.range(.resolveSplit))
            return
        }
        // A job is opening the replica, which is empty or has a record. This method runs again, and
        // then finds the open replica.
        guard !replicas.inventory.isOpening(record.tablet), !replicas.isBeingSplitOff(record.tablet)
        else {
            return
        }
        tablet.perform(.range(.makeStore(in: folders.path(of: record))))
    }

    /// Whether the replica is neither open, damaged nor removed here. False for a voter that this
    /// node may have forgotten.
    private func isAbsent(_ record: ReplicaRecord) -> Bool {
        tablets.peek(record.tablet) == nil
            && replicas.inventory.isNeitherDamagedNorRemoved(record)
            && !replicas.inventory.mayBeForgotten(record)
    }

    private func recordNewTablet(of tablet: Tablet, _ committed: CommittedSplit, _ folder: String) {
        guard replicas.recording[tablet.id] == nil else { return }
        guard let record = ReplicaRecord(splitting: tablet, by: committed, on: loop.id),
            isAbsent(record)
        else {
            tablet.perform(.range(.resolveSplit))
            // The replica was removed while its store was being made. If a replica of the new
            // tablet is open, the folder may belong to this replica, and stays.
            let newTablet = committed.split.newTablet
            if tablets.peek(newTablet) == nil { folders.remove(folder, of: newTablet) }
            return
        }
        replicas.record(record, splitFrom: tablet.id)
    }

    /// Opens the new replica, whose record is now durable. Later starts of the node open the
    /// replica because of this record.
    package func newTabletRecorded(of parent: TabletID) {
        guard let record = replicas.takeRecorded(splitFrom: parent) else { return }
        reached(.newTabletMade)
        if isAbsent(record), !replicas.inventory.isOpening(record.tablet) {
            replicas.open(record, isRecorded: true)
        }
        guard let tablet = tablets.prepare(parent), case .made = tablet.status.newReplica else {
            return
        }
        tablet.perform(.range(.resolveSplit))
        loop.wantTurn()
    }

    // MARK: After the entry is applied

    /// Reports a split at once, because clients wait until the directory knows both tablets.
    package func splitDone(of tablet: Tablet) {
        watched.insert(tablet.id)
        nextRound = .zero
        members.scheduleRound(at: .zero)
        loop.schedule.wantRounds()
        loop.wantTurn()
    }

    /// Lets the replica that a split has made take part in its first election at once.
    ///
    /// - Returns: a request for its vote that has arrived too early.
    package func newTabletOpened(_ id: TabletID) -> (message: RaftMessage, sender: NodeID)? {
        nextRound = .zero
        loop.schedule.wantRounds()
        guard let request = earlyPreVotes.take(for: id) else { return nil }
        reached(.earlyPreVoteAnswered)
        return request
    }

    /// Keeps a request for a vote whose tablet has no replica here yet.
    package func keepEarlyPreVote(_ message: RaftMessage, from node: NodeID) {
        earlyPreVotes.keep(message, from: node)
    }

    /// Watches the new tablet of a split that a replica has applied before its start, or skipped by
    /// a snapshot.
    package func watch(_ tablet: Tablet) {
        if tablet.status.keepsSplitEntry { watched.insert(tablet.id) }
    }

    /// Watches the new tablets on this node. When a new tablet works by itself, the split tablet
    /// may trim its log again.
    package func update(now: Instant) {
        guard now >= nextRound else { return }
        nextRound = now + Self.interval
        for id in watched.sorted() where !helpNewTablet(of: id, now: now) {
            watched.remove(id)
            tablets.peek(id)?.perform(.range(.releaseSplitEntry))
        }
    }

    /// Helps the tablet that was last split from `id` to elect its first leader, or creates its
    /// missing replica.
    ///
    /// - Returns: whether the new tablet still needs this help, because it has committed no entry
    ///   on this node. Until then, the log of `id` keeps the split's entry.
    private func helpNewTablet(of id: TabletID, now: Instant) -> Bool {
        guard let tablet = tablets.peek(id), tablet.problem == nil,
            let committed = tablet.status.lastSplit,
            let record = ReplicaRecord(splitting: tablet, by: committed, on: loop.id)
        else { return tablets.peek(id)?.status.isRebuilding ?? false }
        if let newTablet = tablets.peek(record.tablet) {
            guard !newTablet.status.hasCommitted(after: committed.index),
                newTablet.replica == record.replica
            else {
                return false
            }
            if tablet.perform(.range(.campaign(for: newTablet, now: now))) {
                tablets.touch(newTablet)
                loop.wantTurn()
            }
            return true
        }
        guard isAbsent(record) else { return false }
        guard !replicas.inventory.isOpening(record.tablet),
            tablet.perform(.range(.beginMakingNewTablet(now: now)))
        else { return true }
        // A snapshot moved the tablet past the split, or the new replica could not be opened.
        reached(.newTabletCreatedEmpty)
        replicas.create(record, provedBy: .none, now: now)
        return true
    }

    // MARK: Orders

    /// Handles the directory's order to split a tablet. The leader proposes the split. The
    /// followers flush in advance.
    package func split(_ order: TabletSplit, now: Instant) {
        // Once the new tablet exists, the directory waits for a report from its leader.
        if let newTablet = tablets.peek(order.newTablet), newTablet.isLeader {
            members.reportDue(of: newTablet)
        }
        guard let tablet = tablets.prepare(order.tablet), members.targets[order.tablet] == nil
        else {
            return
        }
        if let output = tablet.start(.split(order)) {
            outputs.carryOut(output, of: tablet)
            if output.isReportDue { members.reportDue(of: tablet) }
        }
        loop.wantTurn()
    }

    // MARK: Large tablets

    /// Time between two measurements of the tablets that are led here.
    static let sizeInterval = TimeSpan.seconds(5)

    /// Sends split requests for the tablets that this node leads and that exceed their keyspace's
    /// limit.
    package func requestBySize(now: Instant) {
        guard now >= nextSizes, loop.cluster.leader != NodeID(0) else { return }
        nextSizes = now + Self.sizeInterval
        for tablet in tablets.all {
            let size = tablet.status.splitRequest()
            if size.isFlushDue {
                tablet.perform(.flush)
                tablets.touch(tablet)
                loop.wantTurn()
            }
            if let request = size.request {
                peers.tell(.requestSplit(request), to: loop.cluster.leader)
            }
        }
    }
}
