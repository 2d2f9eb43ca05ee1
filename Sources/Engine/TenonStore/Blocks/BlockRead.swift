internal import TenonCore

/// Identifies a decoded block among all tablets of a node.
struct BlockKey: Hashable, Sendable {
    /// Number of the store, from ``BlockCache/makeStoreNumber()``.
    var store: UInt32
    var block: UInt32
    var table: TableNumber
}

/// A list of blocks to load. The event loop creates the list, and another thread loads the blocks.
package struct BlockRead: Sendable {
    /// Consecutive blocks of one table.
    struct Part: Sendable {
        var store: UInt32
        var table: Table
        var blocks: Range<Int>
        /// Whether the read needs the last block, and the earlier blocks are its readahead.
        var isBackward = false

        func key(of index: Int) -> BlockKey {
            BlockKey(store: store, block: UInt32(index), table: table.number)
        }
    }

    private(set) var parts: [Part] = []
    /// The blocks of all parts, filled only if there are more than `partsComparedMax` parts. A read
    /// of thousands of keys then does not compare each part with all others.
    private var known: Set<BlockKey> = []
    private static let partsComparedMax = 16

    /// Creates an empty list.
    package init() {}

    /// Whether there is nothing to read.
    package var isEmpty: Bool { parts.isEmpty }

    /// Bytes to read from the disk.
    package var bytes: Int { parts.reduce(0) { $0 + $1.table.bytes(of: $1.blocks) } }

    /// Adds the blocks of `other`, so that a single job can serve several reads.
    package mutating func merge(_ other: BlockRead) {
        for part in other.parts { add(part) }
    }

    mutating func add(_ part: Part) {
        guard !contains(part) else { return }
        parts.append(part)
        if parts.count == BlockRead.partsComparedMax + 1 {
            for part in parts { note(part) }
        } else if parts.count > BlockRead.partsComparedMax {
            note(part)
        }
    }

    private func contains(_ part: Part) -> Bool {
        if parts.count > BlockRead.partsComparedMax {
            return part.blocks.allSatisfy { known.contains(part.key(of: $0)) }
        }
        return parts.contains {
            $0.table === part.table && $0.blocks.lowerBound <= part.blocks.lowerBound
                && part.blocks.upperBound <= $0.blocks.upperBound
        }
    }

    private mutating func note(_ part: Part) {
        for index in part.blocks { known.insert(part.key(of: index)) }
    }

    /// Decompressed bytes after which ``run()`` ends. A read of thousands of large values then
    /// notices that it exceeds its limit before all values are in memory.
    static let runBytesMax = 32 << 20

    /// Reads, verifies and decompresses the blocks. Ends early after ``runBytesMax`` bytes: the
    /// repeated read then asks for the rest. Blocks the thread; several threads may run this method
    /// at the same time.
    ///
    /// - Throws: `damaged` if a block is wrong, `file` if a file call fails.
    package func run() throws(StoreError) -> LoadedBlocks {
        var loaded = LoadedBlocks()
        var bytes = 0
        for part in parts where bytes < BlockRead.runBytesMax {
            let blocks = try part.table.readBlocks(part.blocks, backward: part.isBackward)
            let indexes = part.isBackward ? part.blocks.reversed() : Array(part.blocks)
            for (index, block) in zip(indexes, blocks) {
                loaded.blocks.append((part.key(of: index), block))
                bytes += block.bytes.count
            }
        }
        return loaded
    }
}

/// The blocks that a ``BlockRead`` has loaded.
package struct LoadedBlocks: Sendable {
    var blocks: [(key: BlockKey, block: Block)] = []
}
