internal import TenonCore

/// The last key and version of consecutive data blocks: of a whole table, or of one section.
///
/// Layout of an index block, little-endian:
///
///     4       number of data blocks; for each block:
///     16      place
///     8       version of the last entry
///     4 + …   prefixed key of the last entry
///
/// In memory, a block takes 24 bytes and its key. All keys lie in a single array.
struct BlockIndex: Sendable {
    /// A block and its key begin at the ends of the previous block and key.
    private struct Row {
        var end: Int
        var version: Timestamp
        var keyEnd: UInt32
        var checksum: CRC32C
    }

    /// The size of an encoded row without its key.
    static let rowBytes = BlockPlace.encodedBytes + 12

    private var keys: [UInt8] = []
    private var rows: [Row] = []
    /// The number and the position of the first block.
    private let (first, start): (Int, Int)

    init(first: Int = 0, at start: Int = 0) { (self.first, self.start) = (first, start) }

    /// The numbers of the data blocks in their table.
    var blocks: Range<Int> { first..<first + rows.count }
    /// Memory in use, in bytes.
    var bytes: Int { keys.count + rows.count * MemoryLayout<Row>.stride }
    /// The position behind the last block.
    var end: Int { rows.last?.end ?? start }

    /// The position of a block in the file. Behind the last block, the result is ``end``.
    func offset(of block: Int) -> Int { block == first ? start : rows[block - first - 1].end }

    /// Size of consecutive blocks on disk, in bytes.
    func bytes(of part: Range<Int>) -> Int {
        offset(of: part.upperBound) - offset(of: part.lowerBound)
    }

    /// The position, size and checksum of a block.
    func place(of block: Int) -> BlockPlace {
        let (offset, row) = (offset(of: block), rows[block - first])
        return BlockPlace(offset: offset, bytes: row.end - offset, checksum: row.checksum)
    }

    /// The block with the byte at `offset`, which lies before ``end``.
    func block(at offset: Int) -> Int { firstBlock { rows[$0].end > offset } }

    /// Returns the first or the last blocks of `wanted`, as far as this index has them and they fit
    /// into `bytesMax` on disk. The result has at least one block.
    func part(of wanted: Range<Int>, bytesMax: Int, backward: Bool = false) -> Range<Int> {
        let own = wanted.clamped(to: blocks)
        var count = 1
        func part(_ count: Int) -> Range<Int> { backward ? own.suffix(count) : own.prefix(count) }
        while count < own.count, bytes(of: part(count + 1)) <= bytesMax { count += 1 }
        return part(count)
    }

    /// Adds a block, which must directly follow the last block.
    mutating func append(_ place: BlockPlace, lastKey: [UInt8], lastVersion: Timestamp) {
        precondition(place.offset == end, "a block at \(place.offset), not at \(end)")
        keys.append(contentsOf: lastKey)
        rows.append(
            Row(
                end: end + place.bytes, version: lastVersion, keyEnd: UInt32(keys.count),
                checksum: place.checksum))
    }

    /// Reads an index. Checks that the data blocks are sorted, and lie without gaps from `start` on
    /// in a table file of `fileBytes` bytes.
    init(
        from reader: inout ByteReader, first: Int = 0, at start: Int = 0, fileBytes: Int
    ) throws(DecodingError) {
        self.init(first: first, at: start)
        let count = try reader.count("blocks", itemBytes: BlockIndex.rowBytes)
        rows.reserveCapacity(count)
        var key: [UInt8] = []
        for row in 0..<count {
            let place = try BlockPlace(from: &reader, fileBytes: fileBytes)
            let version = try reader.identifier(Timestamp.self)
            unsafe try reader.lengthPrefixedBytes("key", atMost: StoreKey.prefixedBytesMax)
                .withUnsafeBytes { unsafe key.replaceTail(after: 0, with: $0) }
            guard place.offset == end, StoreKey.isPrefixedKey(key) else {
                throw .malformed("block \(row) at \(place.offset), not at \(end)")
            }
            if row > 0, order(of: row - 1, to: key, version) >= 0 {
                throw .malformed("block \(row) out of order")
            }
            append(place, lastKey: key, lastVersion: version)
        }
        // The array has grown in steps, and may stay in memory for long.
        if keys.capacity > keys.count + 64 { keys = keys.map(\.self) }
    }

    /// Writes the index of some of the blocks.
    func encode(_ part: Range<Int>, to writer: inout ByteWriter) {
        writer.uint32(UInt32(part.count))
        for block in part {
            place(of: block).encode(to: &writer)
            writer.identifier(lastVersion(of: block))
            writer.lengthPrefixed(Bytes(sharing: keys, in: keyRange(block - first)))
        }
    }

    /// The last key of a block.
    func lastKey(of block: Int) -> [UInt8] { Array(keys[keyRange(block - first)]) }

    /// The version of the last entry of a block.
    func lastVersion(of block: Int) -> Timestamp { rows[block - first].version }

    /// The first block with an entry at or after (`key`, `version`); the upper bound of ``blocks``
    /// when there is none.
    /// - Complexity: O(log blocks).
    func firstBlock(atOrAfter key: [UInt8], _ version: Timestamp) -> Int {
        firstBlock { order(of: $0, to: key, version) >= 0 }
    }

    @inline(__always)
    private func firstBlock(whereRow isLate: (Int) -> Bool) -> Int {
        var (low, high) = (0, rows.count)
        while low < high {
            let middle = (low + high) / 2
            if isLate(middle) { high = middle } else { low = middle + 1 }
        }
        return first + low
    }

    /// Compares the last entry of a row with (`key`, `version`).
    @inline(__always)
    private func order(of row: Int, to key: [UInt8], _ version: Timestamp) -> Int {
        let range = keyRange(row)
        let order = unsafe keys.withUnsafeBytes { all in
            unsafe key.withUnsafeBytes { probe in
                unsafe compareKeyBytes(UnsafeRawBufferPointer(rebasing: all[range]), probe)
            }
        }
        if order != 0 { return order }
        if rows[row].version == version { return 0 }
        return rows[row].version > version ? -1 : 1
    }

    private func keyRange(_ row: Int) -> Range<Int> {
        (row == 0 ? 0 : Int(rows[row - 1].keyEnd))..<Int(rows[row].keyEnd)
    }
}
