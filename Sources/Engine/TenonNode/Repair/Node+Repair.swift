import TenonCore
import TenonKV
import TenonLog
import TenonRaft
import TenonStore
import TenonWire

/// Repair of replicas that have lost log entries or their store (Rule L7).
extension Node {
    /// Records the lost entries of this node's replicas in the log. The node calls this method at
    /// its start, before any replica writes to the log.
    func recordLosses() {
        for tablet in tablets.all {
            guard let lost = tablet.raft.lost else { continue }
            reached(.repairBegun)
            tablet.health.beginRepair()
            let note = RepairNote(
                replica: tablet.replica, last: lost.last, term: lost.term)
            log.append([
                .metadata(key: RepairNote.key(of: tablet.id), value: note.encoded())
            ])
        }
    }

    /// Asks the other nodes for lost entries, or ends the repair when no entry is missing. The node
    /// calls this method at each upkeep of the tablet.
    func requestLostEntries(of tablet: Tablet, now: Instant) {
        guard tablet.health.isRepairing else { return }
        guard let range = tablet.raft.lostRange else {
            if tablet.raft.isWhole { endRepair(of: tablet) }
            return
        }
        // A leader sends the missing entries without a request, and has every committed entry.
        guard tablet.raft.leader == nil, tablet.health.isRepairRequestDue(now: now) else { return }
        for link in peers.links {
            peers.send(.repairQuestion(tablet: tablet.id, range), to: link.node)
        }
    }

    /// Asks the leader for a snapshot if the tablet rebuilds its store. The node calls this method
    /// at each upkeep of the tablet.
    func requestSnapshot(of tablet: Tablet, now: Instant) {
        guard tablet.health.isRebuilding else { return }
        let isReceiving = snapshots.incoming.contains { $0.key.tablet == tablet.id }
        guard !isReceiving, tablet.raft.role != .leader, tablet.leaderNode != NodeID(0),
            tablet.health.isRebuildRequestDue(now: now)
        else { return }
        peers.send(.snapshotRequest(tablet.id), to: tablet.leaderNode)
    }

    /// Deletes the damaged store that was set aside from the folder `directory`, if there is one.
    func removeDamagedStore(beside directory: String, of tablet: TabletID) {
        let aside = directory + NodeStart.damagedSuffix
        let fileSystem = opening.fileSystem
        start(.cleanUp(tablet), lane: .bulk) {
            do throws(FileError) {
                try fileSystem.removeTree(aside)
                return .done
            } catch {
                return .fileFailure(error)
            }
        }
    }

    /// Sends a snapshot to a follower whose store is lost. Raft cannot know of this loss, because
    /// the follower's log is whole.
    func snapshotRequested(of id: TabletID, by node: NodeID, now: Instant) {
        guard let tablet = scheduleTablet(id), tablet.servesAsLeader,
            let member = tablet.raft.membership.members.first(where: { $0.node == node })
        else { return }
        snapshotWanted(tablet, by: member.replica, now: now)
    }

    private func endRepair(of tablet: Tablet) {
        reached(.repairEnded)
        tablet.health.endRepair()
        counters.tabletsRepaired += 1
        log.append([.metadata(key: RepairNote.key(of: tablet.id), value: Bytes())])
        notice(
            .info, .logRepaired, tablet: tablet.id,
            "tablet \(tablet.id): what its log had lost is there again")
        wantTurn()
    }

    /// Answers another node's request for lost entries.
    func repairAsked(_ id: TabletID, _ range: Raft.LostRange, by node: NodeID) {
        guard isFormed, let tablet = scheduleTablet(id) else { return }
        var answer = RepairAnswer(tablet: id, range: range, state: .notHeld)
        if let entries = tablet.raft.entries(for: range, bytesMax: RepairAnswer.bytesMax) {
            answer.state = entries.isEmpty ? .trimmed : .entries
            answer.entries = entries
        }
        peers.send(.repairAnswer(answer), to: node)
    }

    /// Adds the entries that another node has sent for a repair.
    func repairAnswered(_ answer: RepairAnswer, by node: NodeID, now: Instant) {
        guard let tablet = scheduleTablet(answer.tablet), let before = tablet.raft.lostRange,
            before == answer.range
        else { return }
        tablet.raft.restore(answer.entries, for: answer.range, now: now)
        guard tablet.raft.lostRange != before else { return }
        reached(.repairedFromPeer)
        counters.entriesRepaired += UInt64(answer.entries.count)
        tablet.health.repairProgressed(now: now)
        tablet.times.lastCheck = .zero
        wantTurn()
        notice(
            .info, .logRepaired, tablet: tablet.id,
            "tablet \(tablet.id): lost entries from \(before.first) on came from node \(node)")
    }
}

extension Tablet {
    /// `whole`, or the problem of this replica.
    var healthText: String {
        if let problem { return problem }
        if let risk = witnessRisk { return risk }
        guard let lost = raft.lost else { return "whole" }
        guard let range = raft.lostRange else {
            return "repairing: what its log had lost is being written"
        }
        let source = leaderNode == NodeID(0) ? "from any other node" : "from node \(leaderNode)"
        return "repairing: its log lost entries between \(range.first) and "
            + "\(lost.last.index); it waits for them \(source), and does not vote"
    }
}

/// The comparison of digests between the replicas of a tablet (Rule S5).
extension Node {
    /// Answers the question of a tablet's leader, or counts an answer to this node's own question.
    func compareDigest(_ report: DigestReport, isQuestion: Bool, from node: NodeID) {
        guard let tablet = scheduleTablet(report.tablet), !tablet.isWitness else { return }
        if isQuestion {
            guard let digest = tablet.digests.digest(at: report.index) else {
                // The question often arrives before the entry is applied here, in the same frame as
                // the commit index. The node answers when the entry is applied.
                if report.index > tablet.machine.appliedIndex {
                    reached(.digestAskedAhead)
                    tablet.digests.ask(at: report.index, from: node)
                }
                return
            }
            let own = DigestReport(tablet: report.tablet, index: report.index, digest: digest)
            peers.send(.logDigest(own, isQuestion: false), to: node)
        } else {
            count(report, from: node, for: tablet)
        }
    }

    private func count(_ report: DigestReport, from node: NodeID, for tablet: Tablet) {
        guard tablet.raft.role == .leader, let digest = tablet.digests.digest(at: report.index)
        else { return }
        let round = digests.count(report, from: node, own: digest, of: tablet)
        act(on: round, of: "log digest", tablet)
    }

    private func act(on round: DigestRound, of kind: String, _ tablet: Tablet) {
        switch round.verdict {
        case .undecided, .allEqual: break
        case .minority(let nodes):
            for node in nodes {
                notice(
                    .error, .digestsDiffer, tablet: tablet.id,
                    "node \(node) diverged in tablet \(tablet.id) at \(round.index)")
                peers.send(.diverged(tablet: tablet.id, index: round.index), to: node)
            }
        case .leaderDiverged:
            notice(
                .error, .digestsDiffer, tablet: tablet.id,
                "the \(kind) of tablet \(tablet.id) differs from the majority's")
            diverged(tablet, at: round.index, .rebuild)
        case .noMajority:
            notice(
                .error, .digestsDiffer, tablet: tablet.id,
                "no majority agrees on the \(kind) of tablet \(tablet.id)")
            // Without this message, the next leader would continue to write.
            for member in tablet.raft.membership.members where member.node != id {
                peers.send(.undecided(tablet: tablet.id, index: round.index), to: member.node)
            }
            diverged(tablet, at: round.index, .operatorDecides)
        }
    }

    // MARK: Content

    /// Handles the finished content digest of a replica here. The leader compares the digest, and
    /// any other replica reports the digest to the leader.
    func contentDigestDone(_ tablet: Tablet) {
        let own = ContentReport(
            version: tablet.digests.content.version, digest: tablet.digests.content.digest)
        guard tablet.raft.role == .leader else {
            return peers.send(
                .contentDigest(tablet: tablet.id, version: own.version, digest: own.digest),
                to: tablet.leaderNode)
        }
        compareContent(of: tablet)
    }

    func count(_ report: ContentReport, from node: NodeID, for tablet: Tablet) {
        guard tablet.raft.role == .leader else { return }
        digests.add(report, from: node, of: tablet.id)
        compareContent(of: tablet)
    }

    private func compareContent(of tablet: Tablet) {
        guard let round = digests.contentRound(of: tablet) else { return }
        digests.run?.note(round.verdict, of: tablet.id)
        act(on: round, of: "content digest", tablet)
    }
}

extension Node {
    /// Records that this node's replica of a tablet differs from other replicas. The replica serves
    /// no requests until the remedy is complete, also after a restart.
    func diverged(_ tablet: Tablet, at index: LogIndex, _ remedy: DivergenceNote.Remedy) {
        guard tablet.problem == nil else { return }
        let note = DivergenceNote(
            replica: tablet.replica, epoch: identity.epoch, remedy: remedy, index: index)
        log.append([
            .metadata(key: DivergenceNote.key(of: tablet.id), value: note.encoded())
        ])
        with(tablet) { tablet.take(note, into: &$0) }
    }

    /// Deletes the record, because the replica now has the leader's store.
    func forgetDivergence(of tablet: Tablet) {
        guard tablet.health.forgetDivergence() else { return }
        reached(.divergedReplicaRebuilt)
        log.append([.metadata(key: DivergenceNote.key(of: tablet.id), value: Bytes())])
    }

    /// Reminds a peer of the tablets whose replicas found no majority. The peer may have missed the
    /// first message, or lost power before its own record was durable. Such a peer would accept
    /// writes.
    func tellUndecided(to node: NodeID) {
        for tablet in tablets.all {
            guard let note = tablet.health.divergence, note.remedy == .operatorDecides,
                tablet.raft.membership.members.contains(where: { $0.node == node })
            else { continue }
            peers.send(.undecided(tablet: tablet.id, index: note.index), to: node)
        }
    }
}
