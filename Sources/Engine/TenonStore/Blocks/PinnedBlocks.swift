/// The blocks that a read, or all reads of a log entry, keep in memory until they are done.
///
/// Loaded blocks stay pinned, so a repeated read makes progress. Only the thread that uses the
/// store uses this type.
package final class PinnedBlocks {
    private var blocks = BlockMap<CachedBlock>()
    /// Loaded blocks that the block cache has not received yet.
    private var fresh: [(key: BlockKey, block: CachedBlock)] = []
    /// Bytes of pinned blocks.
    package private(set) var bytes = 0
    /// Number of loads so far. Each load doubles the readahead of a scan.
    private(set) var rounds = 0

    /// Number of data blocks, and of pages, that the event loop decoded for the owner.
    private(set) var decodedOnLoop = (blocks: 0, pages: 0)

    private let isKeeping: Bool

    /// - Parameter isKeeping: Whether the object pins blocks. Reads that have loaded nothing share
    ///   an object that pins none.
    package init(keeping isKeeping: Bool = true) { self.isKeeping = isKeeping }

    /// Pins the blocks that a ``BlockRead`` has loaded.
    package func add(_ loaded: LoadedBlocks) {
        rounds += 1
        for (key, block) in loaded.blocks {
            pin(key, block)
            fresh.append((key, block))
        }
    }

    /// Also pins all blocks of `other`.
    package func formUnion(_ other: PinnedBlocks) {
        for (key, block) in other.blocks.elements { pin(key, block) }
        fresh += other.fresh
        other.fresh = []
    }

    func pin(_ key: BlockKey, _ block: CachedBlock) {
        guard isKeeping else { return }
        if blocks.insert(key, block) { bytes += block.bytes }
    }

    func noteDecodedOnLoop(blocks: Int, pages: Int) {
        guard isKeeping else { return }
        decodedOnLoop.blocks += blocks
        decodedOnLoop.pages += pages
    }

    func block(_ key: BlockKey) -> CachedBlock? { isKeeping ? blocks[key] : nil }

    /// Adds the blocks that were loaded since the last call of this method to `cache`.
    func moveFresh(to cache: CacheAccess) {
        guard !fresh.isEmpty else { return }
        // The order decides which blocks the cache evicts, and so which blocks are read again. A
        // fixed order makes simulations repeatable.
        let inOrder = fresh.sorted { left, right in
            (left.key.table.rawValue, left.key.block) < (right.key.table.rawValue, right.key.block)
        }
        for (key, block) in inOrder { cache.insert(key, block) }
        fresh.removeAll()
    }
}
