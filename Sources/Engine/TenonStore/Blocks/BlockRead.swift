internal import TenonCore

/// A list of blocks to load. The event loop creates the list, and another thread loads the blocks.
package struct BlockRead: Sendable {
    /// An entry that a read looks for, but whose block it cannot name without a missing page.
    struct Probe: Sendable {
        let key: [UInt8]
        let version: Timestamp
        /// The key's hash, if the load begins with the filter. It ends if the filter lacks the key.
        var hash: UInt64?
    }

    /// Consecutive blocks of one table, and the pages that lead to them.
    struct Part: Sendable {
        var store: UInt32
        var table: Table
        /// With a ``probe``, only the count matters.
        var blocks: Range<Int>
        /// Whether the read needs the last block, and the earlier blocks are its readahead.
        var isBackward = false
        /// The index of the needed block; nil if the load must read it.
        var index: BlockIndex?
        var probe: Probe?
        /// The size of the part on disk. It is an estimate if pages are missing.
        var bytes = 0

        func key(of block: Int) -> BlockKey { BlockKey(block: block, of: table, in: store) }
    }

    private(set) var parts: [Part] = []
    /// The blocks of all parts, filled only if there are more than `partsComparedMax` parts. A read
    /// of thousands of keys then does not compare each part with all others.
    private var known: Set<BlockKey> = []
    private static let partsComparedMax = 16

    /// Bytes on disk after which the readahead of a part ends.
    static let partBytesMax = 1 << 20

    /// Creates an empty list.
    package init() {}

    /// Whether there is nothing to read.
    package var isEmpty: Bool { parts.isEmpty }

    /// Bytes to read from the disk.
    package var bytes: Int { parts.reduce(0) { $0 + $1.bytes } }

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

    /// Only parts that need no page are compared. ``BlockLoad`` spares the other repetitions.
    private func contains(_ part: Part) -> Bool {
        guard part.index != nil else { return false }
        if parts.count > BlockRead.partsComparedMax {
            return part.blocks.allSatisfy { known.contains(part.key(of: $0)) }
        }
        return parts.contains {
            $0.table === part.table && $0.index != nil
                && $0.blocks.lowerBound <= part.blocks.lowerBound
                && part.blocks.upperBound <= $0.blocks.upperBound
        }
    }

    private mutating func note(_ part: Part) {
        guard part.index != nil else { return }
        for block in part.blocks { known.insert(part.key(of: block)) }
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
        var load = BlockLoad()
        for part in parts where load.bytes < BlockRead.runBytesMax { try load.read(part) }
        return load.result
    }
}

/// The blocks that a ``BlockRead`` has loaded.
package struct LoadedBlocks: Sendable {
    var blocks: [BlockList.Element] = []
}
