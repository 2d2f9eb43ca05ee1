import TenonControl
import TenonCore
import TenonNodeLoop
import TenonPeerWire
import TenonPeers
import TenonRaft
import TenonReplica
import TenonReplicaHost
import TenonRequestGate
import TenonWire

/// Passes each message of a node to the component that it concerns.
final class MessageRouter {
    private let loop: NodeLoop
    private let peers: Peers
    private let gate: RequestGate
    private let host: ReplicaHost
    private let control: Control
    private let monitor: NodeMonitor
    private let transactions: TransactionRouter
    private let visits: TabletVisits

    init(
        _ loop: NodeLoop, _ peers: Peers, _ gate: RequestGate, _ host: ReplicaHost,
        _ control: Control, _ monitor: NodeMonitor, _ transactions: TransactionRouter,
        _ visits: TabletVisits
    ) {
        self.loop = loop
        self.peers = peers
        self.gate = gate
        self.host = host
        self.control = control
        self.monitor = monitor
        self.transactions = transactions
        self.visits = visits
    }

    /// Handles the messages that this node has sent to itself in this turn.
    func takeOwnMessages(now: Instant) {
        while let messages = peers.takeOwnMessages() {
            for message in messages { handle(message, from: loop.id, now: now) }
        }
    }

    /// Handles a message about the cluster, from another node or from this node itself.
    func handle(_ message: ClusterMessage, from node: NodeID, now: Instant) {
        guard peers.isFormed else { return }
        switch message {
        case .directoryVersion(let version):
            control.directory.announced(version, by: node, now: now)
        case .haveDirectory(let version): control.directory.fetch(version, from: node, now: now)
        case .wantDirectory(let version, let offset):
            peers.tell(
                .directory(loop.cluster.piece(of: version, from: offset, now: now)), to: node)
        case .directory(let piece): control.directory.take(piece, from: node, now: now)
        case .wantDirectoryChanges(let version):
            peers.tell(loop.cluster.changes(after: version, now: now), to: node)
        case .directoryDelta(let delta): control.directory.take(delta, from: node, now: now)
        case .removedNode(let version):
            if version > loop.cluster.directory.version { peers.endAsRemoved() }
        case .report, .load, .copies, .vacated, .locality, .otherAddresses, .logicSaved,
            .requestSplit, .replicaRemoved, .catchingUp:
            control.plane.take(message, from: node, now: now)
        case .disk(let report): control.health.take(report, from: node, now: now)
        case .vitals(let vitals): control.health.take(vitals, from: node, now: now)
        case .quotaUse(let use): gate.admission.note(use, of: node, now: now)
        case .setMembers(let tablet, let voters, let learners, let rule):
            let target = MemberTarget(voters: voters, learners: learners, acknowledgement: rule)
            host.members.setTarget(target, of: tablet)
        case .setLeader(let tablet, let node):
            control.leadership.handOver(tablet, to: node, now: now)
        case .createReplica(let record, let configuration):
            host.replicas.create(record, provedBy: configuration, now: now)
        case .merge(let message):
            host.merges.handle(message, from: node, now: now)
            control.plane.take(message, from: node, now: now)
        case .mergeBan: break
        case .comparison(let message) where message.isAnswer: control.plane.take(message, now: now)
        case .comparison(let question): host.comparisons.answer(question, from: node, now: now)
        case .splitTablet(let order): host.splits.split(order, now: now)
        case .removeReplica(let tablet, let replica, let configuration):
            host.removals.take(
                removalOf: replica, from: tablet, provedBy: configuration, saidBy: node, now: now)
        case .askMembership(let tablet, let replica, let newest):
            let member = Member(replica: replica, node: node)
            host.removals.answerMembership(of: member, in: tablet, newest: newest, now: now)
            control.plane.answerMembership(of: member, in: tablet, newest: newest)
        case .access(let message): control.rules.handle(message, from: node, now: now)
        case .backupKeys(let message): control.keys.handle(message, from: node, now: now)
        }
    }
}

extension MessageRouter: PeerListener {
    func received(_ message: NodeMessage, from node: NodeID, now: Instant) {
        switch message {
        case .clockQuestion(let askedAt): control.time.asked(by: node, askedAt: askedAt, now: now)
        case .clockAnswer(let answer): control.time.heard(answer, by: node, now: now)
        // No replica may change while a migration waits (Rule U3).
        case _ where peers.isMigrating: break
        case .raft(let message): visits.step(message, from: node, now: now)
        case .cluster(let message):
            loop.schedule.wantRounds()
            handle(message, from: node, now: now)
        case .transaction(let message): transactions.received(message, from: node, now: now)
        case .logDigest(let report, let isQuestion):
            host.comparisons.compareDigest(report, isQuestion: isQuestion, from: node)
        case .contentDigest(let id, let version, let digest):
            guard let tablet = host.tablets.prepare(id) else { return }
            let report = ContentReport(version: version, digest: digest)
            host.comparisons.count(report, from: node, for: tablet)
        case .diverged(let id, let index):
            guard let tablet = host.tablets.prepare(id) else { return }
            host.comparisons.diverged(tablet, at: index, .rebuild)
        case .undecided(let id, let index):
            guard let tablet = host.tablets.prepare(id) else { return }
            host.comparisons.diverged(tablet, at: index, .operatorDecides)
        case .historyHold(let id, let version):
            host.tablets.peek(id)?.perform(.holds(.note(version, of: node, now: now)))
        case .historyRemembered(let id, let version, let lasts):
            host.tablets.peek(id)?.perform(.holds(.remember(version, for: lasts, now: now)))
        case .snapshotProgress(let progress):
            host.snapshots.outgoing.progressed(progress, from: node, now: now)
        case .snapshotRequest(let id): host.repairs.snapshotRequested(of: id, by: node, now: now)
        case .repairQuestion(let id, let range): host.repairs.asked(id, range, by: node)
        case .repairAnswer(let answer): host.repairs.answered(answer, by: node, now: now)
        case .nodeHeartbeat(let beat):
            if peers.isFormed { host.idle.heard(beat, from: node, now: now) }
        case .nodeHeartbeatAnswer(let answer):
            guard peers.isFormed, host.idle.heard(answer, from: node, now: now) else { return }
            monitor.observe(roundTrip: now.since(answer.sentAt), to: node, now: now)
        case .quietChange(let change):
            if peers.isFormed { host.idle.apply(change, from: node, now: now) }
        case .readRound(let round): host.readRounds.answer(round, of: node, now: now)
        case .readRoundAnswer(let answer): host.readRounds.heard(answer, from: node)
        case .proposeCluster, .acknowledgeCluster, .announceCluster, .relayed, .peerQuestion,
            .peerAnswer, .flow:
            break  // `Peers` handles these itself.
        }
    }

    func receivedBulk(_ body: Bytes, from node: NodeID, now: Instant) throws(DecodingError) {
        guard !peers.isMigrating else { return }
        try host.snapshots.incoming.read(body, from: node, now: now)
    }

    func received(_ news: PeerNews, now: Instant) {
        switch news {
        case .welcomed(let node): host.holds.keep(of: node, now: now)
        case .clusterFormed: host.elections.spreadAll(now: now)
        }
    }
}
