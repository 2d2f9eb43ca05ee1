import TenonCore
import TenonDirectory
import TenonKV
import TenonRaft
import TenonWire

/// Carries out the decisions of ``ComparisonSchedule`` and ``ComparisonRun``.
extension Node {
    /// Sends the schedule's next question. Returns the change that stores its progress, if due.
    func continueComparison(leading tablet: Tablet, now: Instant) -> DirectoryChange? {
        guard logicInForce >= .combining, let time = clock.time else { return nil }
        let directory = controller.state.directory
        if digests.schedule?.term != tablet.raft.term {
            digests.schedule = ComparisonSchedule(
                continuing: directory.comparison, interval: configuration.comparisonInterval,
                term: tablet.raft.term, now: now)
        }
        let step = digests.schedule?.step(in: directory, at: time, now: now)
        if let (asked, ticket) = step?.question {
            let question = ComparisonMessage(tablet: asked.id, ticket: ticket)
            for voter in asked.voters { tell(.comparison(question), to: voter.node) }
        }
        return step?.record.map { controller.state.change(storing: $0) }
    }

    func handle(_ message: ComparisonMessage, from node: NodeID, now: Instant) {
        guard logicInForce >= .combining else { return }
        guard !message.isAnswer else {
            return digests.schedule?.heard(message, at: clock.eventTime, now: now) ?? ()
        }
        var run = digests.run ?? ComparisonRun(message)
        if (run.answer.tablet, run.answer.ticket) != (message.tablet, message.ticket) {
            run = ComparisonRun(message)
        }
        if tablets.peek(message.tablet)?.servesAsLeader == true,
            let tablet = scheduleTablet(message.tablet)
        {
            run.advance(
                on: tablet, digests.reports(of: tablet.id),
                isAlive: { isAnswering($0) || heartbeats.via($0) != nil }, now: now)
            wantTurn()
        } else if run.answer.finding == nil {
            return
        }
        // A leader that differs no longer serves, but must still report the difference.
        digests.run = run
        tell(.comparison(run.answer), to: node)
    }
}
