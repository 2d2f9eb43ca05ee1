package import TenonCore
import TenonKV
package import TenonPlacement
import TenonRaft
import TenonStore

/// The node's steps in a split, as the replica of the split tablet records them.
extension Tablet {
    /// The split whose entry is next, if the node has not yet decided about the new replica.
    package var dueSplit: CommittedSplit? {
        if case .due(let committed) = split.newReplica { committed } else { nil }
    }

    /// The new tablet and the folder of its store, while a job fills the folder.
    package var storeInMaking: (tablet: TabletID, folder: String)? {
        guard case .making(let committed, let folder) = split.newReplica else { return nil }
        return (committed.split.newTablet, folder)
    }

    /// The split and the folder of the new store, once the store is durable.
    package var madeStore: (split: CommittedSplit, folder: String)? {
        if case .made(let committed, let folder) = split.newReplica {
            (committed, folder)
        } else {
            nil
        }
    }

    /// Whether this replica fills the folder of `newTablet`, or has filled it for the next entry.
    package func usesFolder(of newTablet: TabletID) -> Bool {
        split.newReplica.usesFolder(of: newTablet)
    }

    /// Lets the store make a copy for the new replica of ``dueSplit`` in `folder`.
    package func makeStore(in folder: String) {
        guard let committed = dueSplit else { preconditionFailure("tablet \(id) has no due split") }
        split.newReplica =
            isPlanted(.splitRecordBeforeCheckpoint)
            ? .made(committed, folder: folder) : .wanted(committed, folder: folder)
    }

    /// Lets the replica apply the split: the new replica is recorded, or must not exist here.
    package func resolveSplit() { split.newReplica = .resolved }

    /// Whether this leader has proposed a split that is not applied yet.
    package var isSplitProposed: Bool { split.proposed != nil }
    /// The last applied split; nil if there was none.
    package var lastSplit: CommittedSplit? { machine.lastSplit }
    /// Whether the log keeps the entry of ``lastSplit``, because the new tablet may not work yet.
    package var keepsSplitEntry: Bool { split.trimBound != nil }

    /// Lets the log drop the entry of ``lastSplit``.
    package func releaseSplitEntry() { split.trimBound = nil }

    /// Whether this replica knows of a committed entry after `index`.
    package func hasCommitted(after index: LogIndex) -> Bool { raft.commit > index }

    /// Time between two attempts to elect the first leader of a new tablet.
    private static let campaignPause = TimeSpan.milliseconds(100)
    /// Time between two attempts to create a missing replica of a new tablet.
    private static let makingPause = TimeSpan.milliseconds(500)

    /// Whether the node may try again to create the replica of the new tablet. Returning true
    /// starts a pause.
    package func beginMakingNewTablet(now: Instant) -> Bool {
        guard now >= split.nextMaking else { return false }
        split.nextMaking = now + Tablet.makingPause
        return true
    }

    /// Lets `newTablet` stand for election at once if this replica leads. So clients need not wait
    /// for an election timeout. Returns whether it stands.
    package func campaign(for newTablet: Tablet, now: Instant) -> Bool {
        guard isLeader, newTablet.problem == nil, !newTablet.knowsLeader,
            newTablet.raft.role != .candidate, now >= split.nextCampaign
        else { return false }
        split.nextCampaign = now + Tablet.campaignPause
        newTablet.raft.campaign(now: now)
        return true
    }

    /// Whether this replica leads a tablet whose keyspace has a size limit.
    package var splitsBySize: Bool { settings.splitAboveBytes > 0 && servesAsLeader }

    /// Returns a request to split this tablet; nil if the tablet is small enough, or cannot be
    /// split. While the store cannot write its files, the tablet cannot be split (Rule L6).
    ///
    /// Also returns whether a flush is due, because data in memory cannot be measured by key. This
    /// is so if more than half of the size limit is in memory.
    ///
    /// - Complexity: O(tables) while the tablet is small enough.
    package func splitRequest() -> (request: SplitRequest?, isFlushDue: Bool) {
        guard problem == nil, !storeWork.isFailing, split.proposed == nil, split.trimBound == nil
        else { return (nil, false) }
        let onDisk = UInt64(store.diskBytes)
        let inMemory = UInt64(store.memtableBytes)
        guard onDisk + inMemory > settings.splitAboveBytes else { return (nil, false) }
        let isFlushDue = inMemory > settings.splitAboveBytes / 2
        let bounds = machine.bounds
        // Until a compaction, the files can still contain keys that a split has moved to a new
        // tablet. So this check counts only the keys within the tablet's bounds.
        guard
            store.bytesOnDisk(from: bounds.lower, upTo: bounds.upper)
                > Int(settings.splitAboveBytes),
            let middle = store.middleKey(from: bounds.lower, upTo: bounds.upper),
            middle.key.count <= Limits.borderBytesMax
        else { return (nil, isFlushDue) }
        let request = SplitRequest(
            tablet: id, generation: generation, at: middle.key,
            bytesBelow: UInt64(middle.bytesBelow), bytesFrom: UInt64(middle.bytesFrom))
        return (request, isFlushDue)
    }
}
