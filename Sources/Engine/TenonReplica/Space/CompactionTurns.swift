import TenonCore
import TenonStore

/// Lets a few tablets at a time compact, in the order of their requests.
///
/// A compaction holds buffers and open files from its first step to its last, and the steps of all
/// compactions alternate. After a change of keys, every tablet wants one at the same moment.
///
/// Tablets with a deep level 0 have further turns, so that their writes do not wait for long
/// compactions of the others.
struct CompactionTurns {
    /// Turns, and the tablets that wait for one.
    private struct Pool {
        var running: [TabletID] = []
        var waiting = FIFO<TabletID>()
        var queued: Set<TabletID> = []

        mutating func add(_ tablet: TabletID) {
            if queued.insert(tablet).inserted { waiting.append(tablet) }
        }

        mutating func takeNext(width: Int, isCompacting: (TabletID) -> Bool) -> TabletID? {
            guard !waiting.isEmpty else { return nil }
            guard running.count < width else {
                reached(.compactionAwaitedTurn)
                return nil
            }
            let tablet = waiting.removeFirst()
            queued.remove(tablet)
            // A tablet can wait in both pools, and get its turn from the other one.
            if !isCompacting(tablet) { running.append(tablet) }
            return tablet
        }
    }

    /// The number of turns of each kind.
    let width: Int
    private var (usual, pressing) = (Pool(), Pool())

    init(width: Int) { self.width = width }

    mutating func add(_ tablet: TabletID, _ urgency: CompactionUrgency) {
        usual.add(tablet)
        if urgency == .pressing { pressing.add(tablet) }
    }

    /// Returns a tablet that may begin a compaction now. Its turn lasts while `isCompacting` holds.
    mutating func takeNext(isCompacting: (TabletID) -> Bool) -> TabletID? {
        guard !usual.waiting.isEmpty || !pressing.waiting.isEmpty else { return nil }
        // Both pools first, so that no new compaction keeps the turn of an earlier one.
        usual.running.removeAll { !isCompacting($0) }
        pressing.running.removeAll { !isCompacting($0) }
        return pressing.takeNext(width: width, isCompacting: isCompacting)
            ?? usual.takeNext(width: width, isCompacting: isCompacting)
    }
}
