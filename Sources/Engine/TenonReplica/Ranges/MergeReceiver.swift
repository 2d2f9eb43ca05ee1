package import TenonCore
package import TenonKV
import TenonStore

/// The work of a receiver's leader: it asks the source for one page after another, and proposes
/// each page.
///
/// Only this object knows the position of the copy. So a new leader cancels an open merge, and no
/// copy continues across a recovery, which can set the source back.
package final class MergeReceiver {
    /// The time without a step after which the leader cancels the merge.
    static let patience = TimeSpan.seconds(5)
    /// The time after which the leader asks for a page again.
    private static let repetition = TimeSpan.milliseconds(500)
    /// The multiple of the largest source after which the copy ends, because the source's writes
    /// are faster than the copy.
    private static let copiesMax = 8

    package let plan: TabletMerge
    package let term: Term
    /// The next page; nil before the step `open`, and after the last page.
    private var position: MergePosition?
    private var arrived: (page: MergePage, hold: Timestamp)?
    private var obstacle: MergeObstacle?
    private var proposed = LogIndex.zero
    private var nextQuestion = Instant.zero
    private var lastStep: Instant
    private var copiedBytes = 0

    package init(of plan: TabletMerge, in term: Term, now: Instant) {
        self.plan = plan
        self.term = term
        lastStep = now
    }

    /// The stage of the next page; nil if no page is wanted.
    package var stage: MergePosition.Stage? { position?.stage }

    package func take(_ page: MergePage, at index: MergePosition, hold: Timestamp) {
        if index == position { arrived = (page, hold) }
    }

    /// Cancels the merge, unless its last page is in the log.
    package func giveUp(_ reason: MergeObstacle) { obstacle = obstacle ?? reason }

    /// Proposes the next step, if it is due. Returns the page to ask the source for.
    package func advance(_ tablet: Tablet, now: Instant, into output: inout TabletOutput)
        -> MergePosition?
    {
        let machine = tablet.machine
        guard machine.appliedIndex >= proposed else { return nil }
        let canContinue = position == nil ? machine.canBegin(plan) : machine.merge.plan == plan
        if !canContinue || now.since(lastStep) > MergeReceiver.patience { giveUp(.interrupted) }
        if copiedBytes / MergeReceiver.copiesMax > max(plan.bytesMax, TabletMerge.sourceBytesMax) {
            giveUp(.tooLarge)
        }
        if let (page, hold) = arrived, let reason = machine.merge.obstacle(to: page, hold: hold) {
            giveUp(reason)
        }
        if let obstacle {
            _ = propose(.cancel(obstacle), to: tablet, now: now)
        } else if position == nil {
            guard tablet.shedForeignKeys(), propose(.open, to: tablet, now: now) else { return nil }
            position = .start
        } else if let (page, hold) = arrived {
            guard tablet.hasRoomForPage, propose(.page(page), to: tablet, now: now) else {
                return nil
            }
            position = page.next
            arrived = nil
            copiedBytes += page.byteCount
            tablet.store.noteWrite(bytes: page.byteCount)
            if position == nil, hold != .newest { tablet.holdHistory(at: hold, into: &output) }
        } else if now >= nextQuestion {
            nextQuestion = now + MergeReceiver.repetition
            return position
        }
        return nil
    }

    private func propose(_ action: MergeStep.Action, to tablet: Tablet, now: Instant) -> Bool {
        guard let index = tablet.propose(MergeStep(action, of: plan)) else { return false }
        proposed = index
        lastStep = now
        nextQuestion = now
        return true
    }
}
