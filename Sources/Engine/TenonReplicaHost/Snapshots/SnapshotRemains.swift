import TenonCore
import TenonReplica

/// Removes the files of interrupted snapshots with which no further snapshot continues (Rule C11).
final class SnapshotRemains {
    /// The longest wait for the next snapshot, which can queue behind those of other tablets.
    static let patience = TimeSpan.seconds(600)
    private static let interval = TimeSpan.seconds(1)
    /// The time after which a removal that has not succeeded is repeated.
    private static let removalTime = TimeSpan.seconds(30)

    private let tablets: TabletTable
    private let folders: ReplicaFolders
    /// The start of each wait, and the end of the replica's log at this time.
    private var waits: [TabletID: (since: Instant, index: LogIndex)] = [:]
    /// The start of each removal.
    private var removals: [TabletID: Instant] = [:]
    private var nextReview = Instant.zero

    init(_ tablets: TabletTable, _ folders: ReplicaFolders) {
        self.tablets = tablets
        self.folders = folders
    }

    /// Removes the files of the replicas that have waited too long, or follow their leader's log.
    func removeNeedless(now: Instant) {
        guard now >= nextReview else { return }
        nextReview = now + Self.interval
        let earlier = exchange(&waits, with: [:])
        removals = removals.filter { now < $1 + Self.removalTime }
        for tablet in tablets.all
        where tablet.status.hasSnapshotRemains && removals[tablet.id] == nil {
            if let index = tablet.status.indexBeforeSnapshot {
                let wait = earlier[tablet.id] ?? (now, index)
                if index <= wait.index, now < wait.since + Self.patience {
                    waits[tablet.id] = wait
                    continue
                }
            }
            removals[tablet.id] = now
            folders.removeInBulkLane(
                tablet.status.incomingDirectory, of: tablet.id,
                syncing: tablet.status.storeDirectory)
        }
    }

    /// Notes that a folder is deleted. Until then, the review of keys waits for its files.
    func noteDeleted(_ folder: String, of id: TabletID) {
        guard let tablet = tablets.peek(id), folder == tablet.status.incomingDirectory else {
            return
        }
        removals[id] = nil
        tablet.perform(.snapshot(.noteRemains(false)))
    }
}
