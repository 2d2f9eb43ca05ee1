import TenonCore
import TenonWaiting

/// The memory of a read, which counts as memory for the answers of its client (Rule Q7).
///
/// A read keeps the memory that is counted for it. If the read needs more while the memory is full,
/// it releases its blocks and waits, because reads that wait for each other would never end. Its
/// next attempt reserves the larger size at once. So a read starts again only a few times.
extension PendingRead {
    /// Whether the read has loaded blocks that are counted for it.
    var hasCountedBlocks: Bool {
        blocks != nil && waiter.loadingBytes > 0 && !isPlanted(.countedReadDropsBlocks)
    }

    /// Whether the read may look up its answer, whose size is not known yet.
    var mayLookUp: Bool {
        hasCountedBlocks ? waiter.client.isOpen : waiter.client.takesAnswer(to: waiter)
    }

    /// Returns whether the read may have `bytes` in all. If not, the caller must hold the read.
    mutating func claimMemory(_ bytes: Int) -> Bool {
        let isCounted = waiter.client.isOpen && max(bytes, 1) <= waiter.loadingBytes
        if isCounted || waiter.client.takesAnswer(to: waiter) { return true }
        if bytes > reservedBytes { reservedBytes = max(bytes, 2 * reservedBytes) }
        return false
    }

    /// Counts `bytes` for the read, or its reservation if that is larger.
    mutating func countMemory(_ bytes: Int) {
        waiter.client.countLoading(upTo: max(bytes, reservedBytes), for: &waiter)
    }
}
