internal import TenonCore

/// The source of decoded blocks for cursors.
///
/// If a block is missing or damaged, the supply returns nil and records the reason. So cursors need
/// no error handling for each entry.
protocol BlockSupply {
    /// Returns the block for the cursor of a run; nil if the cursor must stop before the block.
    mutating func block(_ block: Int, of table: Table, inRun run: Int) -> Block?

    /// Returns the first block with an entry at or after (`key`, `version`), or the number of blocks
    /// if there is none. Returns nil if the cursor must stop.
    mutating func firstBlock(
        atOrAfter key: [UInt8], _ version: Timestamp, of table: Table, inRun run: Int
    ) -> Int?
}

/// Returns blocks and pages that are in memory: pinned, in the block cache, or in the kernel's page
/// cache. Records those that are missing (Rule S9).
struct MemorySupply: BlockSupply {
    /// The neighbours to load together with a missing block.
    enum Readahead {
        case none
        case forward
        case backward
    }

    private let pinned: PinnedBlocks
    private let cache: CacheAccess
    private let readahead: Readahead
    /// The missing blocks, which the caller loads.
    var missing: BlockRead { lacking ?? BlockRead() }
    private var lacking: BlockRead?
    /// Number of blocks and pages decoded on the event loop, including those for earlier keys of
    /// the same transaction.
    private var decoded: (blocks: Int, pages: Int)

    init(pinned: PinnedBlocks, cache: CacheAccess, readahead: Readahead = .none) {
        self.pinned = pinned
        self.cache = cache
        self.readahead = readahead
        decoded = pinned.decodedOnLoop
        pinned.moveFresh(to: cache)
    }

    /// Maximum number of blocks that a read decodes on the event loop, at a few microseconds each.
    ///
    /// Further blocks are decoded on another thread. That takes longer for the read itself, but
    /// other requests continue meanwhile. A scan may decode more blocks, because it restarts after
    /// each load and needs a block of every overlapping table.
    private var decodedMax: Int { readahead == .none ? 4 : 96 }
    /// The same for pages. A get needs a filter of every overlapping table.
    private var pagesMax: Int { readahead == .none ? 24 : 96 }

    /// For a scan, a large block counts once for each of these sizes that it contains.
    private static let decodedUnitBytes = 4 << 10

    /// Maximum number of blocks to load for a single miss.
    private static let readaheadBlocksMax = 256

    mutating func block(_ block: Int, of table: Table, inRun _: Int = 0) -> Block? {
        let key = BlockKey(block: block, of: table, in: cache.store)
        if case .data(let found)? = kept(key) { return found }
        let index = index(ofSection: table.index.section(of: block), of: table)
        if decoded.blocks < decodedMax, let index, let found = table.blockAtHand(block, of: index) {
            let units = found.bytes.count / MemorySupply.decodedUnitBytes
            keep(.data(found), as: key, blocks: readahead == .none ? 1 : max(1, units))
            return found
        }
        need(block, of: table, index: index)
        return nil
    }

    mutating func firstBlock(
        atOrAfter key: [UInt8], _ version: Timestamp, of table: Table, inRun _: Int = 0
    ) -> Int? {
        guard !table.index.isResident else {
            return table.index.outline.firstBlock(atOrAfter: key, version)
        }
        return firstBlock(
            atOrAfter: key, version, of: table, in: table.index.section(atOrAfter: key, version))
    }

    /// Does the same for a key that the filter of the section `claimed` has claimed.
    mutating func firstBlock(
        atOrAfter key: [UInt8], _ version: Timestamp, of table: Table, claimed: Int
    ) -> Int? {
        // Only a long history of the key continues in a later section.
        guard !table.index.isResident, table.index.outline.reaches(claimed, key, version) else {
            return firstBlock(atOrAfter: key, version, of: table)
        }
        return firstBlock(atOrAfter: key, version, of: table, in: claimed)
    }

    private mutating func firstBlock(
        atOrAfter key: [UInt8], _ version: Timestamp, of table: Table, in section: Int?
    ) -> Int? {
        guard let section else { return table.index.blockCount }
        guard let index = index(ofSection: section, of: table) else {
            need(BlockRead.Probe(key: key, version: version), in: section, of: table)
            return nil
        }
        return index.firstBlock(atOrAfter: key, version)
    }

    /// Returns the last key of a block; nil if a page is missing.
    mutating func lastKey(of block: Int, of table: Table) -> [UInt8]? {
        let index = index(ofSection: table.index.section(of: block), of: table)
        if index == nil { need(block, of: table, index: nil) }
        return index?.lastKey(of: block)
    }

    /// The answer of a table's filter.
    enum Claim {
        case denied
        case claimed(section: Int)
        /// The filter's page is missing.
        case unknown
    }

    /// Asks the filter of `table` for `key`, whose hash is `hash`. The load of a missing page
    /// continues to the key's entry at `time`.
    mutating func claim(
        _ key: [UInt8], _ hash: UInt64, at time: Timestamp, in table: Table
    ) -> Claim {
        if let isClaimed = table.index.filter?.mayContain(hash) {
            return isClaimed ? .claimed(section: 0) : .denied
        }
        guard let section = table.index.filterSection(for: key) else { return .denied }
        if let filter = filter(ofSection: section, of: table) {
            return filter.mayContain(hash) ? .claimed(section: section) : .denied
        }
        need(BlockRead.Probe(key: key, version: time, hash: hash), in: section, of: table)
        return isPlanted(.missingFilterDenies) ? .denied : .unknown
    }

    private mutating func filter(ofSection section: Int, of table: Table) -> BloomFilter? {
        let page = BlockKey(filterOf: section, of: table, in: cache.store)
        if case .filter(let filter)? = kept(page) { return filter }
        guard decoded.pages < pagesMax, let filter = table.filterAtHand(of: section) else {
            return nil
        }
        keep(.filter(filter), as: page, pages: 1)
        return filter
    }

    private mutating func index(ofSection section: Int, of table: Table) -> BlockIndex? {
        guard !table.index.isResident else { return table.index.outline }
        let page = BlockKey(indexOf: section, of: table, in: cache.store)
        if case .index(let index)? = kept(page) { return index }
        guard decoded.pages < pagesMax, let index = table.indexAtHand(of: section) else {
            return nil
        }
        keep(.index(index), as: page, pages: 1)
        return index
    }

    @inline(__always)
    private func kept(_ key: BlockKey) -> CachedBlock? {
        guard pinned.isKeeping else { return cache.block(key) }
        if let block = pinned.block(key) { return block }
        guard let block = cache.block(key) else { return nil }
        pinned.pin(key, block)
        return block
    }

    private mutating func keep(
        _ block: CachedBlock, as key: BlockKey, blocks: Int = 0, pages: Int = 0
    ) {
        decoded = (decoded.blocks + blocks, decoded.pages + pages)
        pinned.noteDecodedOnLoop(blocks: blocks, pages: pages)
        cache.insert(key, block)
        pinned.pin(key, block)
    }

    // MARK: Loads

    /// The number of a missing block and its neighbours in the direction of the scan. It doubles
    /// with each load for the same read. So a long page needs few loads, and a short page loads few
    /// blocks in vain.
    private var wantedCount: Int {
        readahead == .none ? 1 : min(MemorySupply.readaheadBlocksMax, 4 << min(pinned.rounds, 16))
    }

    private mutating func need(_ block: Int, of table: Table, index: BlockIndex?) {
        let isBackward = readahead == .backward
        let first = isBackward ? block + 1 - wantedCount : block
        var part = BlockRead.Part(
            store: cache.store, table: table,
            blocks: (first..<first + wantedCount).clamped(to: 0..<table.index.blockCount),
            isBackward: isBackward, index: index)
        guard let index else { return add(part, in: table.index.section(of: block)) }
        let own = index.part(
            of: part.blocks, bytesMax: BlockRead.partBytesMax, backward: isBackward)
        if own != part.blocks.clamped(to: index.blocks) { part.blocks = own }
        part.bytes = index.bytes(of: own) * part.blocks.count / own.count
        add(part)
    }

    private mutating func need(_ probe: BlockRead.Probe, in section: Int, of table: Table) {
        // The look-ups of a reversed scan need no neighbours of their own.
        let part = BlockRead.Part(
            store: cache.store, table: table, blocks: 0..<(probe.hash == nil ? wantedCount : 1),
            isBackward: readahead == .backward, probe: probe)
        add(part, in: section)
    }

    /// Adds a part that lacks the pages of `section`.
    private mutating func add(_ part: BlockRead.Part, in section: Int) {
        reached(.pageLoaded)
        var part = part
        let index = part.table.index
        let mean = index.meanBlockBytes(in: section)
        part.bytes =
            index.sections[section].index.bytes
            + min(mean * part.blocks.count, max(mean, BlockRead.partBytesMax))
        add(part)
    }

    private mutating func add(_ part: BlockRead.Part) {
        if lacking == nil { lacking = BlockRead() }
        lacking?.add(part)
    }
}
