package import TenonCore
import TenonLog
import TenonNodeLoop
package import TenonPeerWire
import TenonPeers
package import TenonRaft
package import TenonReplica
import TenonWire

/// Repair of replicas that have lost log entries or their store (Rule L7).
package final class Repairs {
    private let loop: NodeLoop
    private let peers: Peers
    private let tablets: TabletTable
    private let outgoing: OutgoingSnapshots

    init(_ loop: NodeLoop, _ peers: Peers, _ tablets: TabletTable, _ outgoing: OutgoingSnapshots) {
        self.loop = loop
        self.peers = peers
        self.tablets = tablets
        self.outgoing = outgoing
    }

    /// Records the lost entries of this node's replicas in the log. The node calls this method at
    /// its start, before any replica writes to the log.
    package func recordLosses() {
        for tablet in tablets.all {
            guard let note = tablet.beginRepair() else { continue }
            loop.log.append([.metadata(key: RepairNote.key(of: tablet.id), value: note.encoded())])
        }
    }

    /// Carries out the steps of a repair that a replica has returned from its upkeep.
    package func take(_ output: TabletOutput, of tablet: Tablet) {
        switch output.repair {
        case .ended:
            loop.counters.tabletsRepaired += 1
            loop.log.append([.metadata(key: RepairNote.key(of: tablet.id), value: Bytes())])
            loop.notice(
                .info, .logRepaired, tablet: tablet.id,
                "tablet \(tablet.id): what its log had lost is there again")
            loop.wantTurn()
        case .lacks(let range): peers.sendToAll(.repairQuestion(tablet: tablet.id, range))
        case nil: break
        }
        if output.needsSnapshot { peers.send(.snapshotRequest(tablet.id), to: tablet.leaderNode) }
    }

    /// Sends a snapshot to a follower whose store is lost. Raft cannot know of this loss, because
    /// the follower's log is whole.
    package func snapshotRequested(of id: TabletID, by node: NodeID, now: Instant) {
        guard let tablet = tablets.prepare(id), tablet.servesAsLeader,
            let member = tablet.membership.members.first(where: { $0.node == node })
        else { return }
        outgoing.wanted(tablet, by: member.replica, now: now)
    }

    /// Answers another node's request for lost entries.
    package func asked(_ id: TabletID, _ range: Raft.LostRange, by node: NodeID) {
        guard peers.isFormed, let tablet = tablets.prepare(id) else { return }
        peers.send(.repairAnswer(tablet.status.answer(lost: range)), to: node)
    }

    /// Adds the entries that another node has sent for a repair.
    package func answered(_ answer: RepairAnswer, by node: NodeID, now: Instant) {
        guard let tablet = tablets.prepare(answer.tablet),
            tablet.perform(.restoreEntries(answer, now: now))
        else { return }
        loop.counters.entriesRepaired += UInt64(answer.entries.count)
        loop.wantTurn()
        loop.notice(
            .info, .logRepaired, tablet: tablet.id,
            "tablet \(tablet.id): lost entries from \(answer.range.first) on came from node \(node)"
        )
    }
}
