package import TenonCore
import TenonDirectory
import TenonKV
import TenonLog
import TenonRaft
import TenonStore
import TenonWire

/// A node, which hosts the replicas of many tablets. All replicas share one log.
///
/// The node takes events and fills ``Effects``. It has no thread, no socket and no clock. The
/// server drives one node on an event loop, and the simulator drives many nodes under virtual time.
///
///     received(frame) … logFinished(result) … jobFinished(job)    events of one turn
///     let effects = node.turn(now: now, wallTime: wall)           log write, jobs, frames to send
///
/// Most events only change state, and ``turn(now:wallTime:)`` then does the work. So all requests
/// that arrived together share one entry for each tablet, one log write, and one frame for each
/// peer.
package final class Node {
    package let configuration: NodeConfiguration
    /// Opens replicas in the data folder.
    var opening: ReplicaOpening
    package internal(set) var identity: FolderIdentity
    var generator: SeededGenerator

    // Replicas and their shared log.

    var tablets = TabletTable()
    var replicas: ReplicaInventory
    var log: LogQueue
    var allowance: LogAllowance
    var disk: DiskSpace
    /// Nil if the node has no master key.
    var vault: KeyVault?
    var backupKeys: BackupKeyCopies
    var jobs = JobTable()
    var snapshots = SnapshotTransfers()
    var digests = DigestComparisons()

    // Other nodes.

    var peers: PeerLinks
    var registry: PeerRegistry
    /// Inquiries about peers. Until an inquiry ends, this node does not handle the peer's messages.
    var inquiries = PeerInquiries()
    /// The history of this node's folder, which peers compare with their memories.
    var standing: FolderStanding
    package internal(set) var formation: Formation
    /// Heartbeats with other nodes, the routes to them, and the idle groups (Rule C9).
    var heartbeats: NodeHeartbeats
    /// Consensus messages of this turn that pass through a third node (Rule C8).
    var relays = RelayOutbox()
    var rests = RestChecks()

    // The cluster.

    package internal(set) var cluster: ClusterView
    /// The control plane, which works while this node leads tablet 1.
    var controller = DirectoryController()
    /// Changes of members in tablets that are led here.
    var members = MemberWork()
    var splits = SplitWork()
    var merges = MergeWork()
    /// The load of the tablets that are led here, by which the directory balances (Rule D1).
    var loads = LoadReporter()
    var clock: NodeClock

    // Clients, and the turn.

    var clients: ClientTable
    let admission: RequestAdmission
    var access: NodeAccess
    let audit: AuditQueue
    package internal(set) var effects = Effects()
    var schedule: TurnSchedule
    /// Nil if the event loop does all work of a turn.
    let workers: TabletWorkers?
    var stopping = GracefulStop()
    var monitor: NodeMonitor

    /// Creates a node from the state of its data folder.
    ///
    /// - Parameter workers: nil if the caller's thread does all work of a turn.
    package init(start: NodeStart, now: Instant, workers: (any Workers)? = nil) {
        configuration = start.configuration
        identity = start.identity
        generator = start.generator
        schedule = TurnSchedule(started: now)
        self.workers = workers.map {
            TabletWorkers($0, threshold: start.configuration.workerThreshold)
        }
        opening = start.opening
        replicas = start.replicas
        log = LogQueue(status: start.logStatus, hasRecords: start.hasEntries)
        log.rekeying = LogRekeying(start.opening.folderKeys?.logKeyring)
        allowance = LogAllowance(memoryBytesMax: start.configuration.writeMemoryBytesMax)
        disk = DiskSpace(start, now: now)
        vault = configuration.keyProvider.map { KeyVault($0, found: start.opening.folderKeys) }
        backupKeys = BackupKeyCopies(start.opening.folderKeys?.ledger.backupKeys ?? [])
        clients = ClientTable(start.configuration)
        admission = RequestAdmission(
            waitMax: configuration.queueWait, windowMin: configuration.admissionWindowMin)
        access = NodeAccess(start)
        audit = AuditQueue(of: start.identity.node, start.configuration)
        monitor = NodeMonitor(
            requests: RequestMeter(slowBound: start.configuration.slowBound),
            replicasAtStart: start.tablets.count,
            vitals: VitalsMeter(freezeMin: start.configuration.timers.electionMin))
        for tablet in start.tablets {
            tablet.tally.isBehindSinceStart = true
            tablets.insert(tablet)
        }
        let me = start.identity.node
        cluster = ClusterView(start)
        let members = start.identity.withoutLost(cluster.directory.nodes).map(\.id)
        registry = PeerRegistry(
            me: me, members: members, memberListDigest: start.identity.memberListDigest)
        for (key, memory) in start.peerMemories { registry.restore(memory, underKey: key) }
        standing = start.standing
        clock = NodeClock(
            AgreedClock(
                me: me, members: members,
                floor: start.tablets.map {
                    $0.lastTimestamp(before: $0.raft.lastPosition.index.next).wallTime
                }.max() ?? WallTime(milliseconds: 0)))
        let others = members.filter { $0 != me }
        peers = PeerLinks(
            others: others, nonce: start.identity.nonce,
            compresses: start.configuration.compressesLinks)
        heartbeats = NodeHeartbeats(
            boot: identity.boot, others: others, timers: configuration.timers)
        let founders = start.founders
        formation = Formation(
            me: me, members: founders?.map(\.id) ?? [me],
            cluster: start.identity.cluster, hasEntries: start.hasEntries || founders == nil,
            wait: start.configuration.foundingWait ?? .zero)
        resume(from: start, now: now)
    }

    /// Records the findings of the start, and begins the work of the replicas.
    private func resume(from start: NodeStart, now: Instant) {
        log.append(
            start.newRecords.map {
                .metadata(key: ReplicaRecord.metadataKey(of: $0.tablet), value: $0.encoded())
            })
        for record in start.forgottenReplicas {
            let note = RepairNote(replica: record.replica, last: .zero, term: .zero)
            log.append([.metadata(key: RepairNote.key(of: record.tablet), value: note.encoded())])
        }
        rememberLoss()
        for tablet in tablets.all where tablet.split.trimBound != nil {
            splits.watched.insert(tablet.id)
        }
        recordLosses()
        shareTabletBudgets()
        applyKeyspaces()
        if isFormed { spreadElections(now: now) }
        perform(formation.start(), now: now)
    }

    package var id: NodeID { identity.node }
    /// The disk space that deletes may need, in bytes (Rule L6).
    package var diskReserveBytes: Int { disk.reserve.bytes }
    /// The path of the data folder.
    var dataFolder: String { disk.folder }

    /// Whether the cluster is formed, so that this node votes and serves.
    package var isFormed: Bool { formation.cluster != nil }

    /// Whether another turn should follow at once, because work is left.
    package var wantsAnotherTurn: Bool {
        schedule.wantsTurn || clients.memory.canServeHeldReads || admission.wantsTurn
    }

    func wantTurn() { schedule.wantsTurn = true }

    func notice(
        _ level: Notice.Level, _ event: Notice.Event, tablet: TabletID? = nil, _ text: String
    ) {
        effects.notices.append(Notice(level, event, tablet: tablet, text))
    }

    // MARK: Tablets

    /// Returns the replica of a tablet for a change, and schedules the tablet for the next turn.
    /// - Complexity: O(1).
    func scheduleTablet(_ id: TabletID) -> Tablet? {
        guard let tablet = tablets.peek(id) else { return nil }
        visitSoon(tablet)
        return tablet
    }

    /// Prepares a tablet for a change, and schedules it for the next turn.
    func visitSoon(_ tablet: Tablet) {
        tablets.touch(tablet)
        tablet.times.agreed = clock.time
        tablet.times.newestAcceptable = clock.newestAcceptable
    }

    /// Follows the news that a disk has written entries of a tablet. Of the disks of a group, only
    /// the one that completes the quorum costs the leader a visit.
    func noteCopy(of tablet: Tablet, now: Instant) {
        guard !tablet.agenda.isTouched, tablet.onlyAwaitsCopies else { return visitSoon(tablet) }
        tablet.proposals.note(
            durable: tablet.raft.durableIndex, commit: tablet.raft.commit, now: now)
        tablets.setTimer(of: tablet)
    }

    /// Lets `body` change a tablet, and takes the tablet's output.
    func with(_ tablet: Tablet, _ body: (inout TabletOutput) -> Void) {
        var output = TabletOutput()
        body(&output)
        tablets.touch(tablet)
        take(output, of: tablet)
    }

    /// Takes the output of a tablet: records, messages, jobs and requests to the node.
    func take(_ output: TabletOutput, of tablet: Tablet) {
        if !output.records.isEmpty || !output.tickets.isEmpty {
            log.append(output.records, completing: output.tickets)
        }
        for message in output.messages {
            guard let node = tablet.node(of: message.to) else { continue }
            if case .voteAnswer(granted: true) = message.body {
                tellHistoryHolds(of: tablet, toCandidate: node)
            }
            send(message, to: node)
        }
        for (node, message) in output.nodeMessages { peers.send(message, to: node) }
        for job in output.jobs {
            start(
                .tablet(tablet.id, tablet.replica, job.purpose), lane: job.lane,
                perform: job.perform)
        }
        if !output.touched.isEmpty { clients.touch(output.touched) }
        if !output.notices.isEmpty { effects.notices += output.notices }
        snapshots.take(output, of: tablet.id)
        if output.isSnapshotInstallFailed { snapshotInstallFailed(tablet) }
        if output.isReportDue { reportDue(of: tablet) }
        if output.isSplitDone { splitDone(of: tablet) }
        if output.isNewTabletDue { continueNewTablet(of: tablet) }
        for (member, configuration) in output.departed {
            tellRemoved(tablet.id, member, provedBy: configuration)
        }
        if output.isContentDigestDone { contentDigestDone(tablet) }
        if output.wantsTurn {
            wantTurn()
            tablets.touch(tablet)
        }
        if let halt = output.halt { effects.halt = halt }
    }

    // MARK: Stopping

    /// Hands over this node's leaderships, so that the cluster need not wait for elections. This is
    /// the first step of a graceful stop.
    ///
    /// A later call asks again for the tablets that no other node has taken. If a tablet comes back
    /// in a later term, because its new leader stops as well, this node keeps the leadership.
    package func prepareToStop(now: Instant) {
        stopping.begin()
        for tablet in tablets.all
        where tablet.raft.role == .leader
            && stopping.mayHandOver(tablet.id, ledIn: tablet.raft.term)
        {
            wake(tablet, now: now)
            tablet.handOver(now: now)
            tablets.touch(tablet)
        }
        wantTurn()
    }

    /// Whether this node leads no tablet.
    package var leadsNothing: Bool { !tablets.all.contains { $0.raft.role == .leader } }
}

/// The progress of a graceful stop.
struct GracefulStop {
    private(set) var isUnderWay = false
    /// The term in which this node led each tablet that it tries to hand over.
    private var terms: [TabletID: Term] = [:]

    mutating func begin() { isUnderWay = true }

    /// Whether this node should hand over a tablet that it leads in `term`.
    mutating func mayHandOver(_ tablet: TabletID, ledIn term: Term) -> Bool {
        precondition(isUnderWay, "tablet \(tablet) is handed over before the node stops")
        let first = terms[tablet] ?? term
        terms[tablet] = first
        return first == term
    }
}
