package import TenonCore
import TenonKV
import TenonRaft
import TenonStore
package import TenonWire

/// The part of every replica in a merge of tablets, and the facts that the leaders need.
extension Tablet {
    /// The refusal of a frozen source. Clients of all releases then ask for the directory again.
    package static let beingMerged = Refusal(
        .staleDescriptor, "the tablet is being merged into its neighbour: ask for the directory")

    /// Proposes a step. Returns the index of its entry; nil if no entry can be proposed now.
    func propose(_ step: MergeStep) -> LogIndex? {
        var (version, logic) = (Timestamp.zero, LogicVersion.aging)
        if case .page(let page) = step.action { (version, logic) = (page.version, page.logic) }
        // Voters accept only versions that are near their clocks (Rule S2).
        guard version <= max(clock.last, times.newestAcceptable.earlier(by: .milliseconds(1))),
            proposalLogic >= logic, split.proposed == nil
        else { return nil }
        return proposeUpkeep(encoded: [step.command], above: version)
    }

    /// Whether the store and the logs can take a page. Pages yield to the writes of clients.
    var hasRoomForPage: Bool {
        store.memtableBytes - store.frozenBytes < store.configuration.memtableBytesMax
            && store.mayWrite() && raft.logSpace == .here && !logShare.isMemoryFull
    }

    /// The merge that this replica has begun, and not ended.
    package var mergePlan: TabletMerge? { machine.merge.plan }
    /// Whether this is the source of a merge, and takes no requests.
    package var isFrozen: Bool { machine.merge.isFrozen }
    /// Whether the next entry to apply is a step of a merge.
    package var awaitsMergeStep: Bool { applying.first?.mergeStep != nil }

    /// Whether the tablet has the range and the state that a merge expects.
    package func canBegin(_ plan: TabletMerge) -> Bool { machine.canBegin(plan) }

    /// Whether a merge has ended here, or a later one has begun.
    package func isPast(_ plan: TabletMerge) -> Bool { machine.merge.isPast(plan) }

    /// Returns the reason for which this receiver has cancelled a merge; nil if it has not.
    package func cancellation(of plan: TabletMerge) -> MergeObstacle? {
        machine.hasCancelled(plan) ? machine.merge.obstacle : nil
    }

    /// The size up to which an idle source removes all garbage to become small enough, in bytes.
    /// Larger amounts leave by themselves (Rule S13).
    private static let purgedBytesMax = 16 << 20

    /// Whether a full purge is cheap, and could make this source small enough.
    package var mayShrinkByPurge: Bool {
        store.hasUnpurgedHistory && machine.bytesToCopy <= Tablet.purgedBytesMax
            && !history.isBehind(machine.historyFloor, last: machine.lastVersion)
    }

    /// Whether the source of a merge has no more data than the plan allows.
    package func isSmallEnough(for plan: TabletMerge) -> Bool {
        machine.bytesToCopy <= plan.bytesMax
    }

    /// Whether this leader knows that all members have its last merge on disk (Rule M6).
    package var isMergeEverywhere: Bool {
        let index = machine.merge.lastIndex
        return raft.durableIndex >= index && raft.followers.allSatisfy { $0.match >= index }
            || isPlanted(.sourceRemovedEarly)
    }

    /// Drops all data behind the tablet's end. Returns whether none is left (Rule M1).
    @discardableResult
    package func shedForeignKeys() -> Bool {
        guard let border = machine.bounds.upper, !isPlanted(.mergeKeepsForeignKeys) else {
            return true
        }
        let progress = store.shed(from: border)
        if progress == .needsFlush, store.canFreeze { storeWork.wantFlush() }
        return progress == .done
    }

    /// Prepares the store for the step in `entry`. Returns whether the entry may be applied now.
    func prepareMergeStep(in entry: Entry) -> Bool {
        guard machine.merge.plan == nil, let step = MergeStep(entry), step.action == .open,
            machine.canBegin(step.plan)
        else { return true }
        return shedForeignKeys()
    }

    /// Updates the replica after a step. `before` is the merge that was unfinished until then.
    func mergeStepApplied(after before: TabletMerge?, into output: inout TabletOutput) {
        output.commands += Tablet.commandsAppliedPerTurn / 2
        output.wantsTurn = true
        guard machine.merge.plan != before else { return }
        // The look-ups for later entries have left out the keys of the source.
        applying.fetched.removeAll()
        if machine.refusesClients { return refuseMisrouted(into: &output) }
        guard let plan = before, plan.receiver.tablet == id else { return }
        // The copy of a cancelled merge is garbage only after a flush has recorded the key range.
        guard generation == plan.newGeneration else { return storeWork.wantFlush() }
        reached(.tabletMerged)
        // Older programs can report the new keys under the version of the last digest.
        digests.content.restart()
        history.noteWrite(machine.lastVersion)
        restartWatches()
        forgetPartners()
        refuseMisrouted(into: &output)
        output.isReportDue = true
        // Older programs refuse a list of events with an unknown kind.
        output.notices.append(
            Notice(
                .info, .replicaRemoved, tablet: plan.source.tablet,
                "tablet \(plan.source.tablet) is merged into tablet \(id)"))
    }
}
