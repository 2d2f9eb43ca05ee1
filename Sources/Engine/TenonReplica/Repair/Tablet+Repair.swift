package import TenonCore
import TenonKV
package import TenonNodeLoop
package import TenonPeerWire
package import TenonRaft

/// The repair of a replica that has lost log entries or its store (Rule L7).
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

    /// Begins the repair of lost entries. Returns the note for the log; nil if the log is whole.
    package func beginRepair() -> RepairNote? {
        guard let lost = raft.lost else { return nil }
        reached(.repairBegun)
        health.beginRepair()
        return RepairNote(replica: replica, last: lost.last, term: lost.term)
    }

    /// Adds the entries that another replica has sent. Returns whether they have helped.
    func restoreEntries(from answer: RepairAnswer, now: Instant) -> Bool {
        guard raft.lostRange == answer.range else { return false }
        raft.restore(answer.entries, for: answer.range, now: now)
        guard raft.lostRange != answer.range else { return false }
        reached(.repairedFromPeer)
        health.repairProgressed(now: now)
        times.lastCheck = .zero
        return true
    }

    /// Ends a complete repair, or asks for what is missing. Runs at each upkeep.
    func continueRepair(
        among node: some HostFacts, now: Instant, into output: inout TabletOutput
    ) {
        if health.isRepairing, raft.lostRange == nil, raft.isWhole {
            reached(.repairEnded)
            health.endRepair()
            output.repair = .ended
        } else if health.isRepairing, let range = raft.lostRange, raft.leader == nil,
            health.isRepairRequestDue(now: now)
        {
            // A leader would send the entries without a request, and has every committed entry.
            output.repair = .lacks(range)
        }
        // Raft cannot know that the store is lost, because the log is whole.
        guard health.isRebuilding, !node.isReceivingSnapshot(of: id), !isLeader,
            leaderNode != NodeID(0), health.isRebuildRequestDue(now: now)
        else { return }
        output.needsSnapshot = true
    }
}

/// The part of a replica in the comparison of digests (Rule S5).
extension Tablet {
    /// Returns this replica's digest for the question of the leader on `node`; nil if it has none.
    package func answer(digestQuestion question: DigestReport, of node: NodeID) -> DigestReport? {
        if let digest = digests.digest(at: question.index) {
            return DigestReport(tablet: id, index: question.index, digest: digest)
        }
        // The question often arrives before the entry is applied here, in the same frame as the
        // commit index. The replica answers when the entry is applied.
        if question.index > machine.appliedIndex {
            reached(.digestAskedAhead)
            digests.ask(at: question.index, from: node)
        }
        return nil
    }
}

/// The facts that repairs and comparisons need.
extension TabletStatus {
    /// The number of lost entries and their range; nil if the log is whole.
    package var loss: (count: Int, after: LogIndex, through: LogIndex)? {
        guard let lost = tablet.raft.lost else { return nil }
        let last = tablet.raft.lastPosition.index
        return (last.distance(to: lost.last.index) - lost.aside.count, last, lost.last.index)
    }

    /// Returns the answer to another replica that has lost `range`.
    package func answer(lost range: Raft.LostRange) -> RepairAnswer {
        var answer = RepairAnswer(tablet: tablet.id, range: range, state: .notHeld)
        if let entries = tablet.raft.entries(for: range, bytesMax: RepairAnswer.bytesMax) {
            answer.state = entries.isEmpty ? .trimmed : .entries
            answer.entries = entries
        }
        return answer
    }

    /// The last content digest of this replica.
    package var contentReport: ContentReport {
        ContentReport(
            version: tablet.digests.content.version, digest: tablet.digests.content.digest)
    }

    /// The entry at which no majority agreed, while the replica waits for an operator.
    package var undecidedIndex: LogIndex? {
        tablet.health.divergence.flatMap { $0.remedy == .operatorDecides ? $0.index : nil }
    }
}
