import TenonCore
import TenonLog
import TenonRaft
import TenonWire

/// Repair of replicas that have lost log entries or their store (Rule L7).
final class Repairs: NodeComponent {
    /// Records the lost entries of this node's replicas in the log. The node calls this method at
    /// its start, before any replica writes to the log.
    func recordLosses() {
        for tablet in tablets.all {
            guard let note = tablet.beginRepair() else { continue }
            loop.log.append([.metadata(key: RepairNote.key(of: tablet.id), value: note.encoded())])
        }
    }

    /// Asks the other nodes for lost entries, or the leader for a snapshot. Ends the repair when no
    /// entry is missing. The node calls this method at each upkeep of the tablet.
    func runUpkeep(of tablet: Tablet, now: Instant) {
        if tablet.endRepairIfWhole() {
            loop.counters.tabletsRepaired += 1
            loop.log.append([.metadata(key: RepairNote.key(of: tablet.id), value: Bytes())])
            notice(
                .info, .logRepaired, tablet: tablet.id,
                "tablet \(tablet.id): what its log had lost is there again")
            wantTurn()
        } else if let range = tablet.takeRepairQuestion(now: now) {
            peers.sendToAll(.repairQuestion(tablet: tablet.id, range))
        }
        guard tablet.isRebuilding, owner.snapshots.incoming.transfer(of: tablet.id) == nil,
            tablet.beginSnapshotRequest(now: now)
        else { return }
        peers.send(.snapshotRequest(tablet.id), to: tablet.leaderNode)
    }

    /// Sends a snapshot to a follower whose store is lost. Raft cannot know of this loss, because
    /// the follower's log is whole.
    func snapshotRequested(of id: TabletID, by node: NodeID, now: Instant) {
        guard let tablet = tablets.prepare(id), tablet.servesAsLeader,
            let member = tablet.membership.members.first(where: { $0.node == node })
        else { return }
        owner.snapshots.outgoing.wanted(tablet, by: member.replica, now: now)
    }

    /// Answers another node's request for lost entries.
    func asked(_ id: TabletID, _ range: Raft.LostRange, by node: NodeID) {
        guard isFormed, let tablet = tablets.prepare(id) else { return }
        peers.send(.repairAnswer(tablet.answer(lost: range)), to: node)
    }

    /// Adds the entries that another node has sent for a repair.
    func answered(_ answer: RepairAnswer, by node: NodeID, now: Instant) {
        guard let tablet = tablets.prepare(answer.tablet),
            tablet.restoreEntries(from: answer, now: now)
        else { return }
        loop.counters.entriesRepaired += UInt64(answer.entries.count)
        wantTurn()
        notice(
            .info, .logRepaired, tablet: tablet.id,
            "tablet \(tablet.id): lost entries from \(answer.range.first) on came from node \(node)"
        )
    }
}
