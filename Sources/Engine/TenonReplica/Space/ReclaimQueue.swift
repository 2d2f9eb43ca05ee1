import TenonCore
import TenonNodeSettings
import TenonStore

/// Lets the replicas of a node take turns at removing their garbage (Rule S13).
///
/// The queue needs no write and no timer of a tablet, so it also serves resting tablets. A turn is
/// one job. Two tablets that share tables after a split thus give them up at the same pace.
struct ReclaimQueue {
    /// The number of surveys and purges at a time. They share a lane with compactions.
    private static let runningMax = 2
    /// The number of stores that one turn of the loop reviews (Rule S9).
    static let reviewsPerTurn = 4

    private let interval: TimeSpan
    private let fullPurgeInterval: TimeSpan
    private var nextRound: Instant
    private var nextFullPurge: Instant
    private var waiting = FIFO<TabletID>()
    private var queued: Set<TabletID> = []
    private var running: [(id: TabletID, kind: StoreJobKind)] = []
    /// The tablets whose purge has made a compaction due. They continue after it, because a store
    /// would otherwise purge only a few tables in each round.
    private var compacting: [TabletID] = []

    init(_ configuration: NodeConfiguration, now: Instant) {
        interval = min(max(.milliseconds(500), configuration.retention / 2), .seconds(5))
        fullPurgeInterval = configuration.fullPurgeInterval
        nextRound = now + interval
        nextFullPurge = now + fullPurgeInterval
    }

    var isIdle: Bool { waiting.isEmpty && running.isEmpty && compacting.isEmpty }

    /// Whether a tablet waits, and may have its turn now.
    var hasNext: Bool { !waiting.isEmpty && running.count < ReclaimQueue.runningMax }

    /// Adds the tablets whose stores may have work, if a round is due.
    mutating func beginRoundIfDue(of tablets: [Tablet], now: Instant) {
        guard now >= nextRound, !isPlanted(.garbageIgnored) else { return }
        nextRound = now + interval
        if now >= nextFullPurge {
            nextFullPurge = now + fullPurgeInterval
            purgeFully(tablets.filter(\.store.hasUnpurgedHistory))
        }
        for tablet in tablets where tablet.store.wantsReclaiming { add(tablet.id) }
    }

    /// Begins to remove all garbage of `tablets` that lies below their history floors.
    mutating func purgeFully(_ tablets: [Tablet]) {
        for tablet in tablets {
            tablet.store.beginFullPurge()
            add(tablet.id)
        }
    }

    private mutating func add(_ tablet: TabletID) {
        if queued.insert(tablet).inserted { waiting.append(tablet) }
    }

    /// Gives another turn to each tablet whose job has ended. After a failure, the tablet waits
    /// for the next round.
    mutating func noteEnds(in tablets: TabletTable) {
        for (id, kind) in running where tablets.peek(id)?.store.isReclaiming != true {
            running.removeAll { $0.id == id }
            if kind == .purge, tablets.peek(id)?.store.isCompacting == true {
                compacting.append(id)
            } else {
                addUnlessFailing(id, in: tablets)
            }
        }
        for id in compacting where tablets.peek(id)?.store.isCompacting != true {
            compacting.removeAll { $0 == id }
            addUnlessFailing(id, in: tablets)
        }
    }

    private mutating func addUnlessFailing(_ id: TabletID, in tablets: TabletTable) {
        if tablets.peek(id)?.storeWork.isFailing == false { add(id) }
    }

    /// Removes and returns the tablet whose turn has come; nil if there is none.
    mutating func takeNext() -> TabletID? {
        hasNext ? queued.remove(waiting.removeFirst()) : nil
    }

    mutating func jobBegan(_ kind: StoreJobKind, of tablet: TabletID) {
        running.append((tablet, kind))
    }
}
