internal import TenonCore

extension Store {
    /// The highest number of a table; 0 without tables. Later jobs use higher numbers.
    package var newestTable: UInt64 {
        levels.tables.joined().map(\.number.rawValue).max() ?? 0
    }

    /// Returns a scrub of the first table with a number above `number`, up to `last`; nil if there
    /// is none. A scrub only reads, so it can run beside the store's jobs. The scrub keeps the
    /// table's file open.
    package func scrub(after number: UInt64, through last: UInt64 = .max) -> TableScrub? {
        levels.tables.joined()
            .filter { $0.number.rawValue > number && $0.number.rawValue <= last }
            .min { $0.number < $1.number }
            .map { TableScrub($0) }
    }

    /// Whether `name` is the file name of a table of this store. A checkpoint uses the same names.
    package func hasTable(named name: String) -> Bool {
        TableNumber(fileName: name).map { hasTable($0.rawValue) } ?? false
    }

    /// Whether the store still has the table of `number`.
    package func hasTable(_ number: UInt64) -> Bool {
        levels.tables.joined().contains { $0.number.rawValue == number }
    }
}

/// Verifies a table file in slices, by comparing the checksum of all bytes with the manifest.
/// A change can keep the checksum, so the scrub also checks the tags of encrypted blocks and pages.
///
/// Unchecked: only one thread at a time uses the scrub.
package final class TableScrub: @unchecked Sendable {
    private let table: Table
    private var offset = 0
    private var blocksChecked = 0
    /// The index of the next block to check; nil at the start of a section.
    private var index: BlockIndex?
    private var checksum = CRC32C([])

    init(_ table: Table) { self.table = table }

    /// The table's number.
    package var number: UInt64 { table.number.rawValue }

    /// Reads the next `bytes` bytes. Blocks the thread.
    ///
    /// - Returns: The number of bytes read; 0 when the whole table is verified.
    /// - Throws: `damaged` if the file has a wrong size or checksum, `file` if a file call fails.
    package func runSlice(bytes: Int) throws(StoreError) -> Int {
        let read = try table.readRaw(at: offset, count: bytes)
        checksum = CRC32C(read, continuing: checksum)
        offset += read.count
        if read.isEmpty || offset > table.entry.bytes {
            guard offset == table.entry.bytes, checksum == table.entry.checksum else {
                throw .damaged(file: table.path, reason: "checksum of the file")
            }
            return 0
        }
        if table.keyID != .plain { try checkTags() }
        return read.count
    }

    /// Opens the data blocks that the slices have passed.
    private func checkTags() throws(StoreError) {
        while blocksChecked < table.index.blockCount {
            let page = if let index { index } else { try beginSection() }
            let end = offset < page.end ? page.block(at: offset) : page.blocks.upperBound
            guard blocksChecked < end else { return index = page }
            blocksChecked += try table.readBlocks(blocksChecked..<end, of: page).count
            index = blocksChecked < page.blocks.upperBound ? page : nil
        }
    }

    private func beginSection() throws(StoreError) -> BlockIndex {
        let section = table.index.section(of: blocksChecked)
        _ = try table.readFilter(of: section)
        return try table.readIndex(of: section)
    }
}
