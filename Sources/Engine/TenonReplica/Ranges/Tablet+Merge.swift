package import TenonCore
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
        var version = Timestamp.zero
        if case .page(let page) = step.action { version = page.version }
        // Voters accept only versions that are near their clocks (Rule S2).
        guard version <= max(clock.last, times.newestAcceptable.earlier(by: .milliseconds(1))),
            split.proposed == nil
        else { return nil }
        return proposeUpkeep(encoded: [step.command], above: version)
    }

    /// Whether the store and the logs can take a page. Pages yield to the writes of clients.
    var hasRoomForPage: Bool {
        store.memtableBytes - store.frozenBytes < store.configuration.memtableBytesMax
            && store.mayWrite() && raft.logSpace == .here && !logShare.isMemoryFull
    }

    /// Whether the source of a merge has no more data than the plan allows.
    func isSmallEnough(for plan: TabletMerge) -> Bool {
        machine.bytesToCopy <= plan.bytesMax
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
        // The previous release can report the new keys under the version of the last digest.
        digests.content.restart()
        history.noteWrite(machine.lastVersion)
        restartWatches()
        forgetPartners()
        refuseMisrouted(into: &output)
        output.isReportDue = true
        // The previous release refuses a list of events with an unknown kind.
        output.notices.append(
            Notice(
                .info, .replicaRemoved, tablet: plan.source.tablet,
                "tablet \(plan.source.tablet) is merged into tablet \(id)"))
    }
}

/// The facts that the leaders of a merge need.
extension TabletStatus {
    /// Whether the next entry to apply is a step of a merge.
    package var awaitsMergeStep: Bool { tablet.applying.first?.mergeStep != nil }

    /// Whether this leader knows that all members have its last merge on disk (Rule M6).
    package var isMergeEverywhere: Bool {
        let index = tablet.machine.merge.lastIndex
        return tablet.raft.durableIndex >= index
            && tablet.raft.followers.allSatisfy { $0.match >= index }
            || isPlanted(.sourceRemovedEarly)
    }

    /// The merge that this replica has begun and not ended, and whether the replica is its frozen
    /// source.
    package var openMerge: (plan: TabletMerge, isFrozen: Bool)? {
        tablet.machine.merge.plan.map { ($0, tablet.machine.merge.isFrozen) }
    }

    /// The state of one merge at a replica.
    package enum MergeStanding: Equatable {
        /// The tablet has the key range and the state that the merge expects.
        case canBegin
        /// The merge is under way, or the tablet does not fit the plan.
        case undecided
        /// The merge has ended here, or a later one has begun. A receiver that has cancelled the
        /// merge knows the reason.
        case past(cancelledBy: MergeObstacle?)

        /// Whether the merge has ended here, or a later one has begun.
        package var isPast: Bool { if case .past = self { true } else { false } }
    }

    /// Returns the state of a merge at this replica.
    package func standing(of plan: TabletMerge) -> MergeStanding {
        if tablet.machine.merge.isPast(plan) {
            return .past(
                cancelledBy: tablet.machine.hasCancelled(plan) ? tablet.machine.merge.obstacle : nil
            )
        }
        return tablet.machine.canBegin(plan) ? .canBegin : .undecided
    }

    /// The size of a merge's source, compared with the bound of the plan.
    package enum SourceSize {
        case small
        /// A full purge is cheap, and could make the source small enough.
        case purgeable
        case large
    }

    /// The size up to which an idle source removes all garbage to become small enough, in bytes.
    /// Larger amounts leave by themselves (Rule S13).
    private static let purgedBytesMax = 16 << 20

    /// Returns the size of this source of a merge.
    package func size(for plan: TabletMerge) -> SourceSize {
        guard !tablet.isSmallEnough(for: plan) else { return .small }
        let mayShrink =
            tablet.store.hasUnpurgedHistory && tablet.machine.bytesToCopy <= Self.purgedBytesMax
            && !tablet.history.isBehind(
                tablet.machine.historyFloor, last: tablet.machine.lastVersion)
        return mayShrink ? .purgeable : .large
    }
}
