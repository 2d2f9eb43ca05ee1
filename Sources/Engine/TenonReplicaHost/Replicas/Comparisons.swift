package import TenonCore
import TenonDataDirectory
import TenonDirectory
import TenonLog
import TenonNodeLoop
import TenonNodeSettings
package import TenonPeerWire
import TenonPeers
import TenonRaft
package import TenonReplica
import TenonWire

/// The comparison of digests between the replicas of a tablet (Rule S5).
package final class Comparisons {
    private let loop: NodeLoop
    private let peers: Peers
    private let tablets: TabletTable
    private let outputs: TabletOutputs

    private var digests = DigestComparisons()
    /// The scheduled comparison of a tablet that is led here.
    private var run: ComparisonRun?

    init(_ loop: NodeLoop, _ peers: Peers, _ tablets: TabletTable, _ outputs: TabletOutputs) {
        self.loop = loop
        self.peers = peers
        self.tablets = tablets
        self.outputs = outputs
    }

    /// Answers the question of a tablet's leader, or counts an answer to this node's own question.
    package func compareDigest(_ report: DigestReport, isQuestion: Bool, from node: NodeID) {
        guard let tablet = tablets.peek(report.tablet), !tablet.isWitness else { return }
        if isQuestion {
            guard let own = tablet.answer(digestQuestion: report, of: node) else { return }
            peers.send(.logDigest(own, isQuestion: false), to: node)
        } else if let round = digests.count(report, from: node, of: tablet) {
            act(on: round, of: "log digest", tablet)
        }
    }

    /// Forgets the digests of a tablet whose replica is removed.
    func forget(_ tablet: TabletID) { digests.forget(tablet) }

    private func act(on round: DigestRound, of kind: String, _ tablet: Tablet) {
        switch round.verdict {
        case .undecided, .allEqual: break
        case .minority(let nodes):
            for node in nodes {
                loop.notice(
                    .error, .digestsDiffer, tablet: tablet.id,
                    "node \(node) diverged in tablet \(tablet.id) at \(round.index)")
                peers.send(.diverged(tablet: tablet.id, index: round.index), to: node)
            }
        case .leaderDiverged:
            loop.notice(
                .error, .digestsDiffer, tablet: tablet.id,
                "the \(kind) of tablet \(tablet.id) differs from the majority's")
            diverged(tablet, at: round.index, .rebuild)
        case .noMajority:
            loop.notice(
                .error, .digestsDiffer, tablet: tablet.id,
                "no majority agrees on the \(kind) of tablet \(tablet.id)")
            // Without this message, the next leader would continue to write.
            for member in tablet.membership.members where member.node != loop.id {
                peers.send(.undecided(tablet: tablet.id, index: round.index), to: member.node)
            }
            diverged(tablet, at: round.index, .operatorDecides)
        }
    }

    // MARK: Content

    /// Handles the finished content digest of a replica here. The leader compares the digest, and
    /// any other replica reports the digest to the leader.
    package func contentDigestDone(_ tablet: Tablet) {
        let own = tablet.status.contentReport
        guard tablet.isLeader else {
            return peers.send(
                .contentDigest(tablet: tablet.id, version: own.version, digest: own.digest),
                to: tablet.leaderNode)
        }
        compareContent(of: tablet)
    }

    /// Takes the content digest of a follower.
    package func count(_ report: ContentReport, from node: NodeID, for tablet: Tablet) {
        guard tablet.isLeader else { return }
        digests.add(report, from: node, of: tablet.id)
        compareContent(of: tablet)
    }

    private func compareContent(of tablet: Tablet) {
        guard let round = digests.contentRound(of: tablet) else { return }
        self.run?.note(round.verdict, of: tablet.id)
        act(on: round, of: "content digest", tablet)
    }

    // MARK: Divergence

    /// Records that this node's replica of a tablet differs from other replicas. The replica serves
    /// no requests until the remedy is complete, also after a restart.
    package func diverged(_ tablet: Tablet, at index: LogIndex, _ remedy: DivergenceNote.Remedy) {
        guard tablet.problem == nil else { return }
        let note = DivergenceNote(
            replica: tablet.replica, epoch: peers.identity.epoch, remedy: remedy, index: index)
        loop.log.append([
            .metadata(key: DivergenceNote.key(of: tablet.id), value: note.encoded())
        ])
        outputs.start(.diverge(note), on: tablet)
    }

    /// Deletes the record, because the replica now has the leader's store.
    func forgetDivergence(of tablet: Tablet) {
        guard tablet.perform(.forgetDivergence) else { return }
        reached(.divergedReplicaRebuilt)
        loop.log.append([.metadata(key: DivergenceNote.key(of: tablet.id), value: Bytes())])
    }

    /// Reminds a peer of the tablets whose replicas found no majority. The peer may have missed the
    /// first message, or lost power before its own record was durable. Such a peer would accept
    /// writes.
    package func tellUndecided(to node: NodeID) {
        for tablet in tablets.all {
            guard let index = tablet.status.undecidedIndex,
                tablet.membership.members.contains(where: { $0.node == node })
            else { continue }
            peers.send(.undecided(tablet: tablet.id, index: index), to: node)
        }
    }

    // MARK: The schedule

    /// Answers a question of the directory's leader.
    package func answer(_ message: ComparisonMessage, from node: NodeID, now: Instant) {
        guard loop.cluster.hasLiveDirectory else { return }
        var run = self.run ?? ComparisonRun(message)
        if (run.answer.tablet, run.answer.ticket) != (message.tablet, message.ticket) {
            run = ComparisonRun(message)
        }
        if tablets.peek(message.tablet)?.servesAsLeader == true,
            let tablet = tablets.prepare(message.tablet)
        {
            run.advance(
                on: tablet, digests.reports(of: tablet.id),
                isAlive: peers.isReachable, now: now)
            loop.wantTurn()
        } else if run.answer.finding == nil {
            return
        }
        // A leader that differs no longer serves, but must still report the difference.
        self.run = run
        peers.tell(.comparison(run.answer), to: node)
    }
}
