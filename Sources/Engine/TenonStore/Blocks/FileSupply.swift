internal import TenonCore

/// Reads blocks from table files, for jobs. Each read also loads the following blocks. Every cursor
/// has a supply of its own, which keeps the blocks and pages until its next read.
///
/// All methods throw `damaged` if a block is wrong or cannot be read.
final class FileSupply {
    private var table: Table?
    private var first = 0
    private var blocks: [Block] = []
    private var index: (section: Int, page: BlockIndex)?
    private var filter: (section: Int, page: BloomFilter)?
    /// The error of a failed read for a cursor; nil if all reads succeeded.
    private(set) var failure: StoreError?
    /// Bytes of data blocks read from table files so far.
    private(set) var bytesRead = 0
    /// The size of these blocks after decompression, and of the pages.
    private(set) var bytesDecoded = 0
    private let readsAhead: Bool

    /// - Parameter readsAhead: false for look-ups, which need only single blocks.
    init(readsAhead: Bool = true) { self.readsAhead = readsAhead }

    /// Maximum bytes of a read from a file. A larger block is read alone.
    private static let readBytes = 256 << 10

    /// Returns a block.
    func load(_ block: Int, of table: Table) throws(StoreError) -> Block {
        turn(to: table)
        if block >= first, block < first + blocks.count { return blocks[block - first] }
        let index = try index(ofBlock: block, of: table)
        let wanted = index.part(
            of: block..<index.blocks.upperBound, bytesMax: readsAhead ? FileSupply.readBytes : 0)
        blocks = try FileSupply.read(table) { () throws(StoreError) in
            try table.readBlocks(wanted, of: index)
        }
        first = block
        bytesDecoded += blocks.reduce(0) { $0 + $1.bytes.count }
        bytesRead += index.bytes(of: block..<block + blocks.count)
        return blocks[0]
    }

    /// Returns an index that has a block.
    func index(ofBlock block: Int, of table: Table) throws(StoreError) -> BlockIndex {
        try index(ofSection: table.index.section(of: block), of: table)
    }

    /// Returns the index of a section.
    func index(ofSection section: Int, of table: Table) throws(StoreError) -> BlockIndex {
        guard !table.index.isResident else { return table.index.outline }
        turn(to: table)
        if let index, index.section == section { return index.page }
        let page = try FileSupply.read(table) { () throws(StoreError) in
            try table.readIndex(of: section)
        }
        index = (section, page)
        bytesDecoded += page.bytes
        return page
    }

    /// Returns the first block with an entry at or after (`key`, `version`), or the number of blocks
    /// if there is none.
    func firstBlock(
        atOrAfter key: [UInt8], _ version: Timestamp, of table: Table
    ) throws(StoreError) -> Int {
        guard let section = table.index.section(atOrAfter: key, version) else {
            return table.index.blockCount
        }
        return try index(ofSection: section, of: table).firstBlock(atOrAfter: key, version)
    }

    /// Whether the filter of `table` claims `key`, whose hash is `hash`.
    func mayContain(_ key: [UInt8], _ hash: UInt64, in table: Table) throws(StoreError) -> Bool {
        if let answer = table.index.filter?.mayContain(hash) { return answer }
        guard let section = table.index.filterSection(for: key) else { return false }
        turn(to: table)
        if let filter, filter.section == section { return filter.page.mayContain(hash) }
        let page = try FileSupply.read(table) { () throws(StoreError) in
            try table.readFilter(of: section)
        }
        filter = (section, page)
        bytesDecoded += page.bytes
        return page.mayContain(hash)
    }

    private func turn(to next: Table) {
        if next !== table { (table, blocks, index, filter) = (next, [], nil, nil) }
    }

    /// Returns the result of `body`; nil after a ``failure``.
    fileprivate func noting<Value>(_ body: (FileSupply) throws(StoreError) -> Value) -> Value? {
        do throws(StoreError) {
            return try body(self)
        } catch {
            failure = error
            return nil
        }
    }

    /// The number of attempts to read blocks. Rebuilding a store is too expensive after a single
    /// failed call.
    private static let readAttemptsMax = 3

    /// Runs a read. Blocks that no attempt can read count as damaged. Otherwise, the job would fail
    /// at the same blocks again and again.
    private static func read<Value>(
        _ table: Table, _ attempt: () throws(StoreError) -> Value
    ) throws(StoreError) -> Value {
        var attempts = 1
        while true {
            do throws(StoreError) {
                return try attempt()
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
    func block(_ block: Int, of table: Table, inRun run: Int) -> Block? {
        self[run].noting { supply throws(StoreError) in try supply.load(block, of: table) }
    }

    func firstBlock(
        atOrAfter key: [UInt8], _ version: Timestamp, of table: Table, inRun run: Int
    ) -> Int? {
        self[run].noting { supply throws(StoreError) in
            try supply.firstBlock(atOrAfter: key, version, of: table)
        }
    }
}
