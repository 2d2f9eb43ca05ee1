internal import TenonCore

/// Iterates over a run, which is a list of tables in key order without overlaps. A run is either a
/// table of level 0, or a whole deeper level.
struct RunCursor {
    private let tables: ArraySlice<Table>
    /// The number of the run for the supply.
    private let number: Int
    private var table = 0
    private var blockIndex = 0
    /// The block with the current entry.
    private(set) var block = Block()

    init(_ tables: ArraySlice<Table>, number: Int) {
        self.tables = tables
        self.number = number
    }

    /// Reads the first entry at or after (`key`, `version`) into `entry`.
    mutating func seek(
        _ entry: inout CursorEntry, to key: [UInt8], _ version: Timestamp,
        _ supply: inout some BlockSupply
    ) -> CursorState {
        table = Levels.firstTable(endingAfter: key, among: tables)
        guard table < tables.endIndex else { return .end }
        guard
            let first = supply.firstBlock(atOrAfter: key, version, of: tables[table], inRun: number)
        else { return .blocked }
        let state = load(first, &supply)
        guard state == .entry else { return state }
        guard let found = block.firstEntry(atOrAfter: key, version, key: &entry.key) else {
            return enterNextBlock(&entry, &supply)
        }
        return entry.stand(on: found)
    }

    /// Replaces `entry`, which is the current entry, by the next one.
    @inline(__always)
    mutating func advance(
        _ entry: inout CursorEntry, _ supply: inout some BlockSupply
    ) -> CursorState {
        let next = entry.place + entry.valueCount
        if block.isEnd(next) { return enterNextBlock(&entry, &supply) }
        return entry.stand(on: block.entry(at: next, key: &entry.key))
    }

    private mutating func enterNextBlock(
        _ entry: inout CursorEntry, _ supply: inout some BlockSupply
    ) -> CursorState {
        let state = load(blockIndex + 1, &supply)
        return state == .entry ? entry.stand(on: block.entry(at: 0, key: &entry.key)) : state
    }

    /// Loads a block. The first block of the next table follows the last block of a table.
    private mutating func load(_ index: Int, _ supply: inout some BlockSupply) -> CursorState {
        blockIndex = index
        while table < tables.endIndex, blockIndex >= tables[table].index.blockCount {
            table += 1
            blockIndex = 0
        }
        guard table < tables.endIndex else { return .end }
        guard let loaded = supply.block(blockIndex, of: tables[table], inRun: number) else {
            return .blocked
        }
        block = loaded
        return .entry
    }
}

extension CursorEntry {
    fileprivate mutating func stand(on entry: BlockEntry) -> CursorState {
        version = entry.version
        isTombstone = entry.isTombstone
        place = entry.value.lowerBound
        valueCount = entry.value.count
        return .entry
    }
}
