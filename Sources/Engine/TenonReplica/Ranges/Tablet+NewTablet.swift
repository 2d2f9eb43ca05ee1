package import TenonCore
import TenonKV
package import TenonPlacement
import TenonRaft
import TenonStore

extension TabletCommand {
    /// The node's steps in a split or a merge.
    package enum Range {
        /// Lets the store make a copy for the new replica of the due split.
        case makeStore(in: String)
        /// Lets the replica apply the split: the new replica is recorded, or must not exist here.
        case resolveSplit
        /// Lets the log drop the entry of the last split.
        case releaseSplitEntry
        /// Succeeds if the node may try again to create the replica of the new tablet.
        case beginMakingNewTablet(now: Instant)
        /// Succeeds if the replica of the new tablet stands for election.
        case campaign(for: Tablet, now: Instant)
        /// Takes what reads need from the tablet that was split.
        case inherit(from: Tablet)
        /// Drops all data behind the tablet's end. Succeeds if none is left (Rule M1).
        case shedForeignKeys
    }
}

/// The node's steps in a split, as the replica of the split tablet records them.
extension Tablet {
    func perform(range step: TabletCommand.Range) -> Bool {
        switch step {
        case .makeStore(let folder): makeStore(in: folder)
        case .resolveSplit: split.newReplica = .resolved
        case .releaseSplitEntry: split.trimBound = nil
        case .beginMakingNewTablet(let now): return beginMakingNewTablet(now: now)
        case .campaign(let newTablet, let now): return campaign(for: newTablet, now: now)
        case .inherit(let parent): inheritReadState(of: parent)
        case .shedForeignKeys: return shedForeignKeys()
        }
        return true
    }

    private func makeStore(in folder: String) {
        guard case .due(let committed) = split.newReplica else {
            preconditionFailure("tablet \(id) has no due split")
        }
        split.newReplica =
            isPlanted(.splitRecordBeforeCheckpoint)
            ? .made(committed, folder: folder) : .wanted(committed, folder: folder)
    }

    /// Time between two attempts to elect the first leader of a new tablet.
    private static let campaignPause = TimeSpan.milliseconds(100)
    /// Time between two attempts to create a missing replica of a new tablet.
    private static let makingPause = TimeSpan.milliseconds(500)

    /// Whether the node may try again to create the replica of the new tablet. Returning true
    /// starts a pause.
    private func beginMakingNewTablet(now: Instant) -> Bool {
        guard now >= split.nextMaking else { return false }
        split.nextMaking = now + Tablet.makingPause
        return true
    }

    /// Lets `newTablet` stand for election at once if this replica leads. So clients need not wait
    /// for an election timeout. Returns whether it stands.
    private func campaign(for newTablet: Tablet, now: Instant) -> Bool {
        guard isLeader, newTablet.problem == nil, !newTablet.status.knowsLeader,
            newTablet.raft.role != .candidate, now >= split.nextCampaign
        else { return false }
        split.nextCampaign = now + Tablet.campaignPause
        newTablet.raft.campaign(now: now)
        return true
    }
}

/// The facts that the node needs for splits.
extension TabletStatus {
    /// The last applied split; nil if there was none.
    package var lastSplit: CommittedSplit? { tablet.machine.lastSplit }

    /// Whether the log keeps the entry of ``lastSplit``, because the new tablet may not work yet.
    package var keepsSplitEntry: Bool { tablet.split.trimBound != nil }

    /// Whether this replica knows of a committed entry after `index`.
    package func hasCommitted(after index: LogIndex) -> Bool { tablet.raft.commit > index }

    /// Returns a request to split this tablet; nil if the tablet is small enough, is not led
    /// here, or cannot be split.
    /// While the store cannot write its files, the tablet cannot be split (Rule L6).
    ///
    /// Also returns whether a flush is due, because data in memory cannot be measured by key. This
    /// is so if more than half of the size limit is in memory.
    ///
    /// - Complexity: O(tables) while the tablet is small enough.
    package func splitRequest() -> (request: SplitRequest?, isFlushDue: Bool) {
        guard tablet.settings.splitAboveBytes > 0, tablet.servesAsLeader,
            !tablet.storeWork.isFailing,
            tablet.split.proposed == nil, tablet.split.trimBound == nil
        else { return (nil, false) }
        let onDisk = UInt64(tablet.store.diskBytes)
        let inMemory = UInt64(tablet.store.memtableBytes)
        guard onDisk + inMemory > tablet.settings.splitAboveBytes else { return (nil, false) }
        let isFlushDue = inMemory > tablet.settings.splitAboveBytes / 2
        let bounds = tablet.machine.bounds
        // Until a compaction, the files can still contain keys that a split has moved to a new
        // tablet. So this check counts only the keys within the tablet's bounds.
        guard
            tablet.store.bytesOnDisk(from: bounds.lower, upTo: bounds.upper)
                > Int(tablet.settings.splitAboveBytes),
            let middle = tablet.store.middleKey(from: bounds.lower, upTo: bounds.upper),
            middle.key.count <= Limits.borderBytesMax
        else { return (nil, isFlushDue) }
        let request = SplitRequest(
            tablet: tablet.id, generation: tablet.generation, at: middle.key,
            bytesBelow: UInt64(middle.bytesBelow), bytesFrom: UInt64(middle.bytesFrom))
        return (request, isFlushDue)
    }

    /// The progress of the replica that this node makes for the next split.
    package var newReplica: NewReplica { tablet.split.newReplica }
}
