import TenonCore
import TenonDirectory
import TenonLog
import TenonRaft
import TenonWire

/// The comparison of digests between the replicas of a tablet (Rule S5).
final class Comparisons: NodeComponent {
    private var digests = DigestComparisons()
    /// The scheduled comparison, if this node has led the directory, or an asked tablet.
    private var schedule: ComparisonSchedule?
    private var run: ComparisonRun?

    /// Answers the question of a tablet's leader, or counts an answer to this node's own question.
    func compareDigest(_ report: DigestReport, isQuestion: Bool, from node: NodeID) {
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
            for member in tablet.membership.members where member.node != id {
                peers.send(.undecided(tablet: tablet.id, index: round.index), to: member.node)
            }
            diverged(tablet, at: round.index, .operatorDecides)
        }
    }

    // MARK: Content

    /// Handles the finished content digest of a replica here. The leader compares the digest, and
    /// any other replica reports the digest to the leader.
    func contentDigestDone(_ tablet: Tablet) {
        let own = tablet.contentReport
        guard tablet.isLeader else {
            return peers.send(
                .contentDigest(tablet: tablet.id, version: own.version, digest: own.digest),
                to: tablet.leaderNode)
        }
        compareContent(of: tablet)
    }

    /// Takes the content digest of a follower.
    func count(_ report: ContentReport, from node: NodeID, for tablet: Tablet) {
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
    func diverged(_ tablet: Tablet, at index: LogIndex, _ remedy: DivergenceNote.Remedy) {
        guard tablet.problem == nil else { return }
        let note = DivergenceNote(
            replica: tablet.replica, epoch: peers.identity.epoch, remedy: remedy, index: index)
        loop.log.append([
            .metadata(key: DivergenceNote.key(of: tablet.id), value: note.encoded())
        ])
        with(tablet) { tablet.take(note, into: &$0) }
    }

    /// Deletes the record, because the replica now has the leader's store.
    func forgetDivergence(of tablet: Tablet) {
        guard tablet.forgetDivergence() else { return }
        reached(.divergedReplicaRebuilt)
        loop.log.append([.metadata(key: DivergenceNote.key(of: tablet.id), value: Bytes())])
    }

    /// Reminds a peer of the tablets whose replicas found no majority. The peer may have missed the
    /// first message, or lost power before its own record was durable. Such a peer would accept
    /// writes.
    func tellUndecided(to node: NodeID) {
        for tablet in tablets.all {
            guard let index = tablet.undecidedIndex,
                tablet.membership.members.contains(where: { $0.node == node })
            else { continue }
            peers.send(.undecided(tablet: tablet.id, index: index), to: node)
        }
    }

    // MARK: The schedule

    /// Sends the schedule's next question. Returns the change that stores its progress, if due.
    func continueSchedule(leading tablet: Tablet, now: Instant) -> DirectoryChange? {
        guard logicInForce >= .combining, let time = clock.time else { return nil }
        let directory = owner.control.controller.state.directory
        if self.schedule?.term != tablet.term {
            self.schedule = ComparisonSchedule(
                continuing: directory.comparison, interval: configuration.comparisonInterval,
                term: tablet.term, now: now)
        }
        let step = self.schedule?.step(in: directory, at: time, now: now)
        if let (asked, ticket) = step?.question {
            let question = ComparisonMessage(tablet: asked.id, ticket: ticket)
            for voter in asked.voters { peers.tell(.comparison(question), to: voter.node) }
        }
        return step?.record.map { owner.control.controller.state.change(storing: $0) }
    }

    /// Answers a question of the schedule, or takes an answer.
    func handle(_ message: ComparisonMessage, from node: NodeID, now: Instant) {
        guard logicInForce >= .combining else { return }
        guard !message.isAnswer else {
            return self.schedule?.heard(message, at: clock.eventTime, now: now) ?? ()
        }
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
            wantTurn()
        } else if run.answer.finding == nil {
            return
        }
        // A leader that differs no longer serves, but must still report the difference.
        self.run = run
        peers.tell(.comparison(run.answer), to: node)
    }
}
