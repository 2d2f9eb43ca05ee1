internal import TenonCore

/// Runs the parts of a ``BlockRead``. It follows the pages of a table to the data blocks, so that a
/// read needs one load for a table, and not three.
struct BlockLoad {
    var result: LoadedBlocks { LoadedBlocks(blocks: loaded.elements) }
    /// The decompressed size of the ``result``.
    private(set) var bytes = 0
    private var loaded = BlockList()

    /// Reads a part. Blocks the thread.
    mutating func read(_ part: BlockRead.Part) throws(StoreError) {
        var wanted = part.blocks
        if let probe = part.probe {
            guard let found = try locate(probe, for: part) else { return }
            let first = part.isBackward ? found + 1 - wanted.count : found
            wanted = (first..<first + wanted.count).clamped(to: 0..<part.table.index.blockCount)
            if wanted.count == 1, loaded[part.key(of: wanted.lowerBound)] != nil { return }
        }
        let bytesMax = bytes + BlockRead.partBytesMax
        var known = part.index
        while let next = part.isBackward ? wanted.last : wanted.first {
            let index: BlockIndex
            if let own = known.take() {
                index = own
            } else {
                index = try self.index(of: part.table.index.section(of: next), for: part)
            }
            let piece = index.part(
                of: wanted, bytesMax: bytesMax - bytes, backward: part.isBackward)
            let blocks = try part.table.readBlocks(piece, of: index, backward: part.isBackward)
            for (step, block) in blocks.enumerated() {
                keep(.data(block), as: part.key(of: part.isBackward ? next - step : next + step))
            }
            guard blocks.count == wanted.clamped(to: index.blocks).count, bytes < bytesMax else {
                return
            }
            wanted =
                part.isBackward ? wanted.dropLast(blocks.count) : wanted.dropFirst(blocks.count)
        }
    }

    /// Returns the first block at or after a probe; nil if the table lacks its key.
    private mutating func locate(
        _ probe: BlockRead.Probe, for part: BlockRead.Part
    ) throws(StoreError) -> Int? {
        let table = part.table
        if let hash = probe.hash, let section = table.index.filterSection(for: probe.key) {
            guard try filter(of: section, for: part).mayContain(hash) else { return nil }
        }
        guard let section = table.index.section(atOrAfter: probe.key, probe.version) else {
            return nil
        }
        return try index(of: section, for: part).firstBlock(atOrAfter: probe.key, probe.version)
    }

    private mutating func index(
        of section: Int, for part: BlockRead.Part
    ) throws(StoreError) -> BlockIndex {
        let key = BlockKey(indexOf: section, of: part.table, in: part.store)
        if case .index(let index)? = loaded[key] { return index }
        let index = try part.table.readIndex(of: section)
        keep(.index(index), as: key)
        // A reversed scan looks up each of its keys.
        if part.isBackward { _ = try filter(of: section, for: part) }
        return index
    }

    private mutating func filter(
        of section: Int, for part: BlockRead.Part
    ) throws(StoreError) -> BloomFilter {
        let key = BlockKey(filterOf: section, of: part.table, in: part.store)
        if case .filter(let filter)? = loaded[key] { return filter }
        let filter = try part.table.readFilter(of: section)
        keep(.filter(filter), as: key)
        return filter
    }

    private mutating func keep(_ block: CachedBlock, as key: BlockKey) {
        if loaded.insert(key, block) { bytes += block.bytes }
    }
}
