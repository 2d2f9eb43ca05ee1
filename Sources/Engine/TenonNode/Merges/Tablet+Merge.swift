import TenonCore
import TenonKV
import TenonRaft
import TenonStore
import TenonWire

/// The part of every replica in a merge of tablets, and the facts that the leaders need.
extension Tablet {
    /// The refusal of a frozen source. Clients of all releases then ask for the directory again.
    static let beingMerged = Refusal(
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

    func isSmallEnough(for plan: TabletMerge) -> Bool {
        machine.bytesToCopy <= plan.bytesMax
    }

    /// Whether this leader knows that all members have its last merge on disk (Rule M6).
    var isMergeEverywhere: Bool {
        let index = machine.merge.lastIndex
        return raft.durableIndex >= index && raft.followers.allSatisfy { $0.match >= index }
            || isPlanted(.sourceRemovedEarly)
    }

    /// Drops all data behind the tablet's end. Returns whether none is left (Rule M1).
    @discardableResult
    func shedForeignKeys() -> Bool {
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
        digests.content.giveUp()
        history.noteWrite(machine.lastVersion)
        restartWatches()
        refuseMisrouted(into: &output)
        output.isReportDue = true
        // Older programs refuse a list of events with an unknown kind.
        output.notices.append(
            Notice(
                .info, .replicaRemoved, tablet: plan.source.tablet,
                "tablet \(plan.source.tablet) is merged into tablet \(id)"))
    }
}
