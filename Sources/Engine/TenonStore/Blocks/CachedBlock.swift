/// Identifies a decoded block or page among all tablets of a node.
struct BlockKey: Hashable, Sendable {
    /// Number of the store, from ``BlockCache/makeStoreNumber()``.
    var store: UInt32
    /// The number of a data block. The numbers of the pages follow those of all data blocks.
    var block: UInt32
    var table: TableNumber
}

extension BlockKey {
    init(block: Int, of table: Table, in store: UInt32) {
        self.init(store: store, block: UInt32(block), table: table.number)
    }

    init(filterOf section: Int, of table: Table, in store: UInt32) {
        self.init(block: table.index.blockCount + 2 * section, of: table, in: store)
    }

    init(indexOf section: Int, of table: Table, in store: UInt32) {
        self.init(block: table.index.blockCount + 2 * section + 1, of: table, in: store)
    }
}

/// A decoded part of a table, which reads pin and the block cache keeps.
enum CachedBlock: Sendable {
    case data(Block)
    case index(BlockIndex)
    case filter(BloomFilter)

    /// Memory in use, in bytes.
    var bytes: Int {
        switch self {
        case .data(let block): block.bytes.count
        case .index(let index): index.bytes
        case .filter(let filter): filter.bytes
        }
    }
}
