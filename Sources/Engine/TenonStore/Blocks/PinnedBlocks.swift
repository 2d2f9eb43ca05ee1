/// The blocks that a read, or all reads of a log entry, keep in memory until they are done.
///
/// Loaded blocks stay pinned, so a repeated read makes progress. Only the thread that uses the
/// store uses this type.
package final class PinnedBlocks {
    private var blocks = BlockList()
    /// Loaded blocks that the block cache has not received yet.
    private var fresh: [BlockList.Element] = []
    /// Bytes of pinned blocks.
    package private(set) var bytes = 0
    /// Number of loads so far. Each load doubles the readahead of a scan.
    private(set) var rounds = 0

    /// Number of data blocks, and of pages, that the event loop decoded for the owner.
    private(set) var decodedOnLoop = (blocks: 0, pages: 0)

    /// Whether the object pins blocks.
    let isKeeping: Bool

    /// - Parameter isKeeping: Whether the object pins blocks. Reads that have loaded nothing share
    ///   an object that pins none.
    package init(keeping isKeeping: Bool = true) { self.isKeeping = isKeeping }

    /// Pins the blocks that a ``BlockRead`` has loaded.
    package func add(_ loaded: LoadedBlocks) {
        rounds += 1
        for element in loaded.blocks { pin(element.key, element.block) }
        if fresh.isEmpty { fresh = loaded.blocks } else { fresh += loaded.blocks }
    }

    /// Also pins all blocks of `other`.
    package func formUnion(_ other: PinnedBlocks) {
        for element in other.blocks.elements { pin(element.key, element.block) }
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

    func block(_ key: BlockKey) -> CachedBlock? { blocks[key] }

    /// Adds the blocks that were loaded since the last call of this method to `cache`.
    func moveFresh(to cache: CacheAccess) {
        guard isKeeping, !fresh.isEmpty else { return }
        for element in fresh { cache.insert(element.key, element.block) }
        fresh = []
    }
}
