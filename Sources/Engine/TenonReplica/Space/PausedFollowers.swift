import TenonCore
import TenonRaft
import TenonStore

/// The followers that take no entries until flushes have freed the ``WriteMemory`` (Rule Q7).
///
/// A leader holds its writes at the bound of this memory, but knows only its own node. So followers
/// pause a quarter above the bound, where the leaders on their node have long stopped.
///
/// Only the memory that *drains* counts: flushes free it without any further entry. So no pause
/// waits for a commit, which could need the paused follower.
struct PausedFollowers {
    /// The paused followers. They continue in this order, so that none starves.
    private var order = FIFO<TabletID>()
    /// The bytes that did not drain at the last review.
    private var stuckBytes = 0

    /// Pauses a follower if `append` would make it a large tablet of a node that is too full.
    mutating func note(
        _ append: RaftMessage.Append, for tablet: Tablet, _ memory: WriteMemory, tabletCount: Int
    ) {
        let isPaused = tablet.raft.dropsEntries
        guard isPaused || freeBytes(in: memory) <= 0 else { return }
        let bytes = append.entries.reduce(0) { $0 + $1.payload.count }
        if isPaused { return tablet.logShare.droppedBytes += bytes }
        // A new leader's no-op costs no memory, and an operator needs the directory.
        guard bytes > 0, tablet.id != .directory, !isPlanted(.fullFollowerTakesEntries),
            memory.isLarge(tablet.logShare.memoryBytes + bytes, among: tabletCount)
        else { return }
        tablet.raft.dropsEntries = true
        tablet.logShare.droppedBytes = bytes
        order.append(tablet.id)
    }

    /// Lets as many followers continue as the memory has space for the entries that they have
    /// dropped. Further followers would only drop their entries again.
    mutating func review(_ tablets: TabletTable, _ memory: WriteMemory) {
        stuckBytes = memory.isFull ? tablets.all.reduce(0) { $0 + $1.stuckBytes } : 0
        var free = freeBytes(in: memory)
        guard free > memory.bytesMax / 8 else { return }
        while free > 0, !order.isEmpty {
            guard let tablet = tablets.peek(order.removeFirst()) else { continue }
            tablet.raft.dropsEntries = false
            free -= exchange(&tablet.logShare.droppedBytes, with: 0)
        }
    }

    private func freeBytes(in memory: WriteMemory) -> Int {
        memory.bytesMax + memory.bytesMax / 4 - (memory.bytes - stuckBytes)
    }
}

extension Tablet {
    /// The bytes in the ``WriteMemory`` that no flush frees without a commit, a repair or disk space.
    fileprivate var stuckBytes: Int {
        let hasWork = needsFlushTurn || !store.canFreeze || !applying.isEmpty
        let isBlocked =
            problem != nil || storeWork.isFailing || store.awaitsSpace || split.waiting != nil
        return hasWork && !isBlocked && !isWitness ? raft.uncommittedBytes : logShare.memoryBytes
    }
}
