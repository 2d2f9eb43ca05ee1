/// The access of one store to the node's ``BlockCache``.
///
/// Even a hit changes the cache. Between ``deferChanges()`` and ``settleChanges()``, the store only
/// reads the cache and notes its changes here. Several stores can then work on different threads,
/// and their results do not depend on the order of the threads.
final class CacheAccess {
    private struct Journal {
        /// The blocks that the store has found or added, in this order.
        var used: [BlockKey] = []
        var added = BlockMap<CachedBlock>()
        var addedBytes = 0
        var hits = 0
        var misses = 0

        /// The bounds of a journal. The cache does not learn of further blocks.
        static let usesMax = 16 << 10
        static let addedBytesMax = 4 << 20

        mutating func block(_ key: BlockKey, in cache: BlockCache) -> CachedBlock? {
            guard let block = cache.peek(key) ?? added[key] else {
                misses += 1
                return nil
            }
            hits += 1
            if used.count < Journal.usesMax, used.last != key { used.append(key) }
            return block
        }

        mutating func insert(_ key: BlockKey, _ block: CachedBlock) {
            guard used.count < Journal.usesMax, addedBytes < Journal.addedBytesMax,
                added.insert(key, block)
            else { return }
            addedBytes += block.bytes
            used.append(key)
        }
    }

    /// The number of the store in the cache.
    let store: UInt32
    /// The cache of all stores.
    let shared: BlockCache
    private var isDeferring = false
    private var journal = Journal()

    init(_ cache: BlockCache) {
        shared = cache
        store = cache.makeStoreNumber()
    }

    /// Returns a cached block, and notes its use.
    func block(_ key: BlockKey) -> CachedBlock? {
        isDeferring ? journal.block(key, in: shared) : shared.block(key)
    }

    /// Offers a block to the cache.
    func insert(_ key: BlockKey, _ block: CachedBlock) {
        if isDeferring { journal.insert(key, block) } else { shared.insert(key, block) }
    }

    /// Leaves the cache unchanged until ``settleChanges()``.
    func deferChanges() {
        precondition(!isDeferring, "store \(store) defers its changes of the cache twice")
        isDeferring = true
    }

    /// Makes the deferred changes, in their order.
    func settleChanges() {
        precondition(isDeferring, "store \(store) has deferred no changes of the cache")
        isDeferring = false
        let settled = journal
        journal = Journal()
        shared.count(hits: settled.hits, misses: settled.misses)
        for key in settled.used where !shared.touch(key) {
            if let block = settled.added[key] { shared.insert(key, block) }
        }
    }
}
