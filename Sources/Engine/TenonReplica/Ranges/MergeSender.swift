package import TenonCore
package import TenonKV
import TenonNodeLoop
package import TenonPeerWire
package import TenonStore

/// The work of a source's leader: it answers the receiver's requests for pages, and proposes the
/// freeze and the thaw.
package final class MergeSender {
    /// The longest time for which a frozen source waits for its transactions to end.
    private static let drainMax = TimeSpan.seconds(2)

    package let plan: TabletMerge
    package let term: Term
    private var request: (position: MergePosition, node: NodeID, since: Instant)?
    private var reader: MergeReader
    private var blocks = PinnedBlocks()
    private var isLoading = false
    private var proposed = LogIndex.zero
    private var lastHeard: Instant

    package init(of plan: TabletMerge, in term: Term, reader: MergeReader, now: Instant) {
        self.plan = plan
        self.term = term
        self.reader = reader
        lastHeard = now
    }

    /// Whether the receiver has been silent for so long that this object may be dropped.
    package func isForsaken(now: Instant) -> Bool { now.since(lastHeard) > MergeReceiver.patience }

    package func want(_ position: MergePosition, by node: NodeID, now: Instant) {
        lastHeard = now
        if request?.position != position { request = (position, node, now) }
    }

    package func resume(with loaded: LoadedBlocks) {
        blocks.add(loaded)
        isLoading = false
    }

    /// Proposes the thaw. The caller knows that the receiver will never finish (Rule M3).
    package func thaw(_ tablet: Tablet) {
        request = nil
        if tablet.machine.appliedIndex >= proposed { propose(.thaw, to: tablet) }
    }

    /// Continues the requested page. Returns the answer when it is complete.
    package func advance(_ tablet: Tablet, now: Instant, into output: inout TabletOutput)
        -> (answer: MergeMessage.Body, to: NodeID)?
    {
        guard let (position, node, since) = request, !isLoading,
            tablet.machine.appliedIndex >= proposed, !tablet.machine.isInsideEntry
        else { return nil }
        tablet.history.pausedUntil = now + MergeReceiver.patience
        let answer: MergeMessage.Body?
        if let obstacle = obstacle(at: position, of: tablet) {
            answer = .refuse(obstacle)
        } else if position.stage.needsFreeze, !settle(tablet) {
            answer = now.since(since) > MergeSender.drainMax ? .refuse(.interrupted) : nil
        } else {
            answer = read(position, of: tablet, now: now, into: &output)
        }
        if answer != nil { request = nil }
        return answer.map { ($0, node) }
    }

    private func obstacle(at position: MergePosition, of tablet: Tablet) -> MergeObstacle? {
        guard tablet.machine.merge.plan != plan else { return nil }
        // A freeze would be in vain while another participant of a transaction is down.
        guard tablet.machine.canBegin(plan), tablet.transactions.lead?.votes.silent.isEmpty ?? true
        else { return .interrupted }
        return position == .start && !tablet.isSmallEnough(for: plan) ? .tooLarge : nil
    }

    /// Freezes the tablet. Returns whether it is frozen, and no transaction needs it (Rule M4).
    private func settle(_ tablet: Tablet) -> Bool {
        guard tablet.machine.merge.isFrozen else {
            propose(.freeze, to: tablet)
            return false
        }
        tablet.transactions.lead?.votes.forgetSettled()
        return tablet.machine.transactionCounts == (0, 0) || isPlanted(.mergeWhileOpen)
    }

    private func propose(_ action: MergeStep.Action, to tablet: Tablet) {
        proposed = tablet.propose(MergeStep(action, of: plan)) ?? proposed
    }

    private func read(
        _ position: MergePosition, of tablet: Tablet, now: Instant, into output: inout TabletOutput
    ) -> MergeMessage.Body? {
        let pinned = exchange(&blocks, with: PinnedBlocks())
        do throws(KVError) {
            switch try reader.step(at: position, of: tablet.machine, blocks: pinned) {
            case .needs(let read):
                blocks = pinned
                isLoading = true
                output.jobs.append((.mergeBlocks, .read, BackgroundJob.loading(read)))
            case .more: output.wantsTurn = true
            case .page(let page):
                let hold = tablet.history.holds.oldest(now: now) ?? .newest
                return .page(page, at: position, hold: hold)
            case .refused(let obstacle): return .refuse(obstacle)
            }
        } catch {
            tablet.rebuild(because: "\(error)", into: &output)
        }
        return nil
    }
}
