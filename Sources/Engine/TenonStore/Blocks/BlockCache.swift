/// A cache of decoded blocks and pages, shared by all tablets of a node. The cache evicts the least
/// recently used block first.
///
/// Only the node's event loop changes the cache. While it does not, any thread may call
/// ``peek(_:)`` (``CacheAccess``).
package final class BlockCache {
    /// Maximum bytes of cached blocks.
    package private(set) var bytesMax: Int
    /// Number of lookups that found their block.
    package var hits: Int { ring.hits }
    /// Number of lookups that did not find their block.
    package var misses: Int { ring.misses }

    private var ring = BlockRing()
    private var storeCount: UInt32 = 0

    /// Bytes of cached blocks.
    package var bytes: Int { ring.bytes }

    /// - Parameter bytesMax: Maximum bytes of cached blocks; 0 disables the cache.
    package init(bytesMax: Int) {
        precondition(bytesMax >= 0, "a cache of \(bytesMax) B")
        self.bytesMax = bytesMax
    }

    /// The most bytes that one call of ``resize(towards:)`` evicts (Rule S9).
    private static let shrinkBytesMax = 16 << 20

    /// Changes ``bytesMax``. A large reduction takes several calls.
    package func resize(towards target: Int) {
        bytesMax = max(target, bytes - BlockCache.shrinkBytesMax)
        ring.shrink(to: bytesMax)
    }

    /// Returns a number for a store that begins to use the cache.
    func makeStoreNumber() -> UInt32 {
        storeCount += 1
        return storeCount
    }

    /// Returns a block, and makes it the most recently used block.
    func block(_ key: BlockKey) -> CachedBlock? { ring.lookUp(key) }

    /// Returns a block, and changes nothing.
    func peek(_ key: BlockKey) -> CachedBlock? { ring[key] }

    /// Makes a block the most recently used block. Returns false if the cache lacks the block.
    func touch(_ key: BlockKey) -> Bool { ring.use(key) != nil }

    /// Counts the results of ``peek(_:)``.
    func count(hits: Int, misses: Int) {
        ring.hits += hits
        ring.misses += misses
    }

    /// Adds a block, and evicts the least recently used blocks if the cache is full. Ignores a
    /// block that is larger than the whole cache.
    func insert(_ key: BlockKey, _ block: CachedBlock) {
        ring.insert(key, block, bytesMax: bytesMax)
    }

    /// Checks the order and the size of the blocks.
    ///
    /// - Complexity: O(n).
    func checkInvariants() {
        precondition(bytes <= bytesMax, "\(bytes) B in a cache of \(bytesMax) B")
        ring.checkInvariants()
    }
}

/// Blocks in the order of their use.
///
/// The slots form a ring, most recently used first, and slot 0 is the head of the ring. `next` and
/// `previous` are indexes into the array of slots.
private struct BlockRing {
    private struct Slot {
        var key: BlockKey
        var block: CachedBlock?
        var next = 0
        var previous = 0
    }

    private(set) var bytes = 0
    var (hits, misses) = (0, 0)
    private var slots = [Slot(key: BlockKey(store: 0, block: 0, table: TableNumber(0)))]
    private var freeSlots: [Int] = []
    private var slotOfKey = BlockMap<Int32>()

    /// The approximate memory of a block's slot, its cells in the map and its allocation, in bytes.
    private static let overheadBytes = 192

    private static func bytes(of block: CachedBlock) -> Int { block.bytes + overheadBytes }

    subscript(key: BlockKey) -> CachedBlock? { slotOfKey[key].flatMap { slots[Int($0)].block } }

    mutating func lookUp(_ key: BlockKey) -> CachedBlock? {
        guard let slot = use(key) else {
            misses += 1
            return nil
        }
        hits += 1
        return slots[slot].block
    }

    /// Makes a block the first of the ring, and returns its slot.
    mutating func use(_ key: BlockKey) -> Int? {
        guard let slot = slotOfKey[key].map({ Int($0) }) else { return nil }
        moveFirst(slot)
        return slot
    }

    mutating func insert(_ key: BlockKey, _ block: CachedBlock, bytesMax: Int) {
        let added = BlockRing.bytes(of: block)
        guard added <= bytesMax, slotOfKey[key] == nil else { return }
        shrink(to: bytesMax - added)
        bytes += added
        let slot = freeSlots.popLast() ?? slots.count
        if slot == slots.count { slots.append(Slot(key: key)) }
        slots[slot] = Slot(key: key, block: block, next: slot, previous: slot)
        slotOfKey.insert(key, Int32(slot))
        moveFirst(slot)
    }

    mutating func shrink(to bytesMax: Int) {
        while bytes > bytesMax {
            let slot = slots[0].previous
            precondition(slot != 0, "\(bytes) B of blocks in an empty cache")
            bytes -= slots[slot].block.take().map(BlockRing.bytes) ?? 0
            slotOfKey.remove(slots[slot].key)
            unlink(slot)
            freeSlots.append(slot)
        }
    }

    private mutating func unlink(_ slot: Int) {
        slots[slots[slot].previous].next = slots[slot].next
        slots[slots[slot].next].previous = slots[slot].previous
    }

    /// Moves a slot of the ring, or a new slot that is its own neighbour.
    private mutating func moveFirst(_ slot: Int) {
        var all = slots.mutableSpan
        let (previous, next) = (all[slot].previous, all[slot].next)
        all[previous].next = next
        all[next].previous = previous
        let second = all[0].next
        all[slot].next = second
        all[slot].previous = 0
        all[second].previous = slot
        all[0].next = slot
    }

    /// Checks the ring against the map and the byte count.
    ///
    /// - Complexity: O(n).
    func checkInvariants() {
        #if INVARIANT_CHECKS
            var counted = 0
            var length = 0
            var slot = slots[0].next
            while slot != 0 {
                precondition(
                    slotOfKey[slots[slot].key] == Int32(slot), "slot \(slot) is not its key's slot")
                counted += slots[slot].block.map(BlockRing.bytes) ?? 0
                length += 1
                slot = slots[slot].next
            }
            precondition(length == slotOfKey.count, "\(length) slots, \(slotOfKey.count) keys")
            precondition(counted == bytes, "\(counted) B counted, \(bytes)")
        #endif
    }
}
