import TenonCore
import TenonRaft
import TenonWire

/// Passes each message of a node to the component that it concerns.
final class MessageRouter: NodeComponent {
    /// Passes a message from a replica on `node` to the replica of the same tablet here.
    func step(_ message: RaftMessage, from node: NodeID, now: Instant) {
        // Before the cluster is formed, no replica votes (Rule I1).
        guard isFormed else { return }
        guard let tablet = tablets.peek(message.tablet) else {
            return owner.splits.keepEarlyPreVote(message, from: node)
        }
        var (isCopy, isAppend) = (false, false)
        switch message.body {
        case .appendAccepted where !tablet.isResting: isCopy = true
        case .append(let append):
            isAppend = true
            space.note(append, for: tablet)
        default: tablets.prepare(tablet)
        }
        let removal = tablet.step(message, from: node, in: loop, now: now) {
            owner.idle.wake(tablet, now: now)
        }
        if let removal {
            let stranger = Member(replica: message.from, node: node)
            owner.removals.tellRemoved(tablet.id, stranger, provedBy: removal)
        }
        if isCopy { tablets.noteCopy(of: tablet, now: now) }
        if isAppend { owner.visits.appended(to: tablet, now: now) }
    }

    /// Handles the messages that this node has sent to itself in this turn.
    func takeOwnMessages(now: Instant) {
        while let messages = peers.takeOwnMessages() {
            for message in messages { handle(message, from: id, now: now) }
        }
    }

    /// Handles a message about the cluster, from another node or from this node itself.
    func handle(_ message: ClusterMessage, from node: NodeID, now: Instant) {
        guard isFormed else { return }
        switch message {
        case .directoryVersion(let version): owner.directory.announced(version, by: node, now: now)
        case .haveDirectory(let version): owner.directory.fetch(version, from: node, now: now)
        case .wantDirectory(let version, let offset):
            peers.tell(.directory(cluster.piece(of: version, from: offset, now: now)), to: node)
        case .directory(let piece): owner.directory.take(piece, from: node, now: now)
        case .wantDirectoryChanges(let version):
            peers.tell(cluster.changes(after: version, now: now), to: node)
        case .directoryDelta(let delta): owner.directory.take(delta, from: node, now: now)
        case .removedNode(let version):
            if version > cluster.directory.version { peers.endAsRemoved() }
        case .report, .load, .copies, .vacated, .locality, .otherAddresses, .logicSaved,
            .requestSplit, .replicaRemoved:
            owner.control.take(message, from: node, now: now)
        case .disk(let report): owner.health.take(report, from: node, now: now)
        case .vitals(let vitals): owner.health.take(vitals, from: node, now: now)
        case .quotaUse(let use): gate.admission.note(use, of: node, now: now)
        case .setMembers(let tablet, let voters, let learners, let rule):
            let target = MemberTarget(voters: voters, learners: learners, acknowledgement: rule)
            owner.members.setTarget(target, of: tablet)
        case .setLeader(let tablet, let node): owner.leadership.handOver(tablet, to: node, now: now)
        case .createReplica(let record, let configuration):
            owner.replicas.create(record, provedBy: configuration, now: now)
        case .merge(let message): owner.merges.handle(message, from: node, now: now)
        case .mergeBan(let ban): owner.merges.heard(ban, now: now)
        case .comparison(let message): owner.comparisons.handle(message, from: node, now: now)
        case .splitTablet(let order): owner.splits.split(order, now: now)
        case .removeReplica(let tablet, let replica, let configuration):
            owner.removals.take(
                removalOf: replica, from: tablet, provedBy: configuration, saidBy: node, now: now)
        case .askMembership(let tablet, let replica, let newest):
            owner.removals.answerMembership(
                of: replica, in: tablet, newest: newest, on: node, now: now)
        case .access(let message): owner.rules.handle(message, from: node, now: now)
        case .backupKeys(let message): owner.keys.handle(message, from: node, now: now)
        }
    }
}

extension MessageRouter: PeerListener {
    func received(_ message: NodeMessage, from node: NodeID, now: Instant) {
        switch message {
        case .raft(let message): step(message, from: node, now: now)
        case .cluster(let message):
            loop.schedule.wantRounds()
            handle(message, from: node, now: now)
        case .transaction(let message): owner.transactions.received(message, from: node, now: now)
        case .logDigest(let report, let isQuestion):
            owner.comparisons.compareDigest(report, isQuestion: isQuestion, from: node)
        case .contentDigest(let id, let version, let digest):
            guard let tablet = tablets.prepare(id) else { return }
            let report = ContentReport(version: version, digest: digest)
            owner.comparisons.count(report, from: node, for: tablet)
        case .diverged(let id, let index):
            guard let tablet = tablets.prepare(id) else { return }
            owner.comparisons.diverged(tablet, at: index, .rebuild)
        case .undecided(let id, let index):
            guard let tablet = tablets.prepare(id) else { return }
            owner.comparisons.diverged(tablet, at: index, .operatorDecides)
        case .historyHold(let id, let version):
            tablets.peek(id)?.heard(hold: version, of: node, now: now)
        case .historyRemembered(let id, let version, let lasts):
            tablets.peek(id)?.heard(remembered: version, for: lasts, now: now)
        case .snapshotProgress(let progress):
            owner.snapshots.outgoing.progressed(progress, from: node, now: now)
        case .snapshotRequest(let id): owner.repairs.snapshotRequested(of: id, by: node, now: now)
        case .repairQuestion(let id, let range): owner.repairs.asked(id, range, by: node)
        case .repairAnswer(let answer): owner.repairs.answered(answer, by: node, now: now)
        case .clockQuestion(let askedAt): owner.time.asked(by: node, askedAt: askedAt, now: now)
        case .clockAnswer(let answer): owner.time.heard(answer, by: node, now: now)
        case .nodeHeartbeat(let beat): if isFormed { owner.idle.heard(beat, from: node, now: now) }
        case .nodeHeartbeatAnswer(let answer):
            if isFormed { owner.idle.heard(answer, from: node, now: now) }
        case .quietChange(let change):
            if isFormed { owner.idle.apply(change, from: node, now: now) }
        case .readRound(let round): owner.readRounds.answer(round, of: node)
        case .readRoundAnswer(let answer): owner.readRounds.heard(answer, from: node)
        case .proposeCluster, .acknowledgeCluster, .announceCluster, .relayed, .peerQuestion,
            .peerAnswer, .flow:
            break  // `Peers` handles these itself.
        }
    }

    func receivedBulk(_ body: Bytes, from node: NodeID, now: Instant) throws(DecodingError) {
        try owner.snapshots.incoming.read(body, from: node, now: now)
    }

    func welcomed(_ node: NodeID, now: Instant) { owner.holds.keep(of: node, now: now) }

    func clusterFormed(now: Instant) { elections.spreadAll(now: now) }
}
