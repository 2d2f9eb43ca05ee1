import TenonCore
import TenonKV
import TenonRaft
import TenonWire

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
        act(on: round, of: "content digest", tablet)
    }
}
