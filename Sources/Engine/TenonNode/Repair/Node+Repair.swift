import TenonCore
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
