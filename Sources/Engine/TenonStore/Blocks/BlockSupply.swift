internal import TenonCore

/// The source of decoded blocks for cursors.
///
/// If a block is missing or damaged, the supply returns nil and records the reason. So cursors need
/// no error handling for each entry.
protocol BlockSupply {
    /// Returns the block for the cursor of a run; nil if the cursor must stop before the block.
    mutating func block(_ index: Int, of table: Table, inRun run: Int) -> Block?
}

/// Returns blocks that are in memory: pinned, in the block cache, or in the kernel's page cache.
/// Records the blocks that are missing (Rule S9).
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
    /// Number of blocks decoded on the event loop, including blocks for earlier keys of the same
    /// transaction.
    private var decoded: Int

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

    /// For a scan, a large block counts once for each of these sizes that it contains.
    private static let decodedUnitBytes = 4 << 10

    /// Maximum number of blocks, and of bytes on disk, to load for a single miss.
    private static let readaheadBlocksMax = 256
    private static let readaheadBytesMax = 1 << 20

    mutating func block(_ index: Int, of table: Table, inRun _: Int = 0) -> Block? {
        let key = BlockKey(store: cache.store, block: UInt32(index), table: table.number)
        if let block = pinned.block(key) { return block }
        if let block = cache.block(key) {
            pinned.pin(key, block)
            return block
        }
        if decoded < decodedMax, let block = table.blockAtHand(index) {
            let units = block.bytes.count / MemorySupply.decodedUnitBytes
            let count = readahead == .none ? 1 : max(1, units)
            decoded += count
            pinned.noteDecodedOnLoop(count)
            cache.insert(key, block)
            pinned.pin(key, block)
            return block
        }
        let part = BlockRead.Part(
            store: cache.store, table: table, blocks: wanted(index, of: table),
            isBackward: readahead == .backward)
        if lacking == nil { lacking = BlockRead() }
        lacking?.add(part)
        return nil
    }

    /// Returns the missing block and its neighbours in the direction of the scan. The number of
    /// blocks doubles with each load for the same read. So a long page needs few loads, and a short
    /// page loads few blocks in vain.
    private func wanted(_ index: Int, of table: Table) -> Range<Int> {
        let count = min(MemorySupply.readaheadBlocksMax, 4 << min(pinned.rounds, 16))
        var range = index..<index + 1
        while range.count < count, readahead != .none {
            let wider =
                readahead == .forward
                ? range.lowerBound..<range.upperBound + 1
                : range.lowerBound - 1..<range.upperBound
            guard wider.lowerBound >= 0, wider.upperBound <= table.index.count,
                table.bytes(of: wider) <= MemorySupply.readaheadBytesMax
            else { break }
            range = wider
        }
        return range
    }
}

/// Reads blocks from table files, for jobs. Each read also loads the following blocks. Every cursor
/// has a supply of its own, which keeps the blocks until its next read.
final class FileSupply {
    private var table: Table?
    private var first = 0
    private var blocks: [Block] = []
    /// The error of a failed read; nil if all reads succeeded.
    private(set) var failure: StoreError?
    /// Bytes read from table files so far.
    private(set) var bytesRead = 0
    /// The size of these blocks after decompression.
    private(set) var bytesDecoded = 0
    private let readsAhead: Bool

    /// - Parameter readsAhead: false for look-ups, which need only single blocks.
    init(readsAhead: Bool = true) { self.readsAhead = readsAhead }

    /// Maximum bytes of a read from a file. A larger block is read alone.
    private static let readBytes = 256 << 10

    /// Returns a block; nil after a ``failure``.
    fileprivate func block(_ index: Int, of table: Table) -> Block? {
        do throws(StoreError) {
            return try load(index, of: table)
        } catch {
            failure = error
            return nil
        }
    }

    /// Returns a block.
    ///
    /// - Throws: `damaged` if the block is wrong or cannot be read.
    func load(_ index: Int, of table: Table) throws(StoreError) -> Block {
        if table === self.table, index >= first, index < first + blocks.count {
            return blocks[index - first]
        }
        var end = index + 1
        while readsAhead, end < table.index.count,
            table.bytes(of: index..<end + 1) <= FileSupply.readBytes
        {
            end += 1
        }
        blocks = try FileSupply.read(index..<end, of: table)
        bytesDecoded += blocks.reduce(0) { $0 + $1.bytes.count }
        self.table = table
        first = index
        bytesRead += table.bytes(of: index..<index + blocks.count)
        return blocks[0]
    }

    /// The number of attempts to read blocks. Rebuilding a store is too expensive after a single
    /// failed call.
    private static let readAttemptsMax = 3

    /// Reads blocks. Blocks that no attempt can read count as damaged. Otherwise, the job would
    /// fail at the same blocks again and again.
    private static func read(
        _ blocks: Range<Int>, of table: Table
    ) throws(StoreError) -> [Block] {
        var attempts = 1
        while true {
            do throws(StoreError) {
                return try table.readBlocks(blocks)
            } catch {
                guard case .file(let cause) = error else { throw error }
                guard attempts < readAttemptsMax else {
                    throw .damaged(file: table.path, reason: "\(cause)")
                }
                reached(.storeReadRepeated)
                attempts += 1
            }
        }
    }
}

/// A supply for each run of a merge.
extension [FileSupply]: BlockSupply {
    func block(_ index: Int, of table: Table, inRun run: Int) -> Block? {
        self[run].block(index, of: table)
    }
}
