internal import TenonCore

/// The index of a table: the last key and version of each data block. The index stays in memory
/// while the table is open.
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

    private var keys: [UInt8] = []
    private var rows: [Row] = []

    init() {}

    /// Number of data blocks.
    var count: Int { rows.count }
    /// Memory in use, in bytes.
    var bytes: Int { keys.count + count * MemoryLayout<Row>.stride }

    /// The position of a block in the file. For ``count``, the end of the last block.
    func offset(of block: Int) -> Int { block == 0 ? 0 : rows[block - 1].end }

    /// The position, size and checksum of a block.
    func place(of block: Int) -> BlockPlace {
        let (offset, row) = (offset(of: block), rows[block])
        return BlockPlace(offset: offset, bytes: row.end - offset, checksum: row.checksum)
    }

    /// Adds a block, which must directly follow the last block.
    mutating func append(_ place: BlockPlace, lastKey: [UInt8], lastVersion: Timestamp) {
        let end = offset(of: count)
        precondition(place.offset == end, "a block at \(place.offset), not at \(end)")
        keys.append(contentsOf: lastKey)
        rows.append(
            Row(
                end: end + place.bytes, version: lastVersion, keyEnd: UInt32(keys.count),
                checksum: place.checksum))
    }

    /// Reads the content of an index block. Checks that the data blocks are sorted and lie without
    /// gaps in a table file of `fileBytes` bytes.
    init(_ content: [UInt8], fileBytes: Int) throws(DecodingError) {
        var reader = ByteReader(content)
        let rowBytes = BlockPlace.encodedBytes + 12
        let count = try reader.count("blocks", itemBytes: rowBytes)
        rows.reserveCapacity(count)
        keys.reserveCapacity(content.count - count * rowBytes)
        var end = 0
        for block in 0..<count {
            let place = try BlockPlace(from: &reader, fileBytes: fileBytes)
            let version = try reader.identifier(Timestamp.self)
            let key = try reader.lengthPrefixedBytes("key", atMost: StoreKey.prefixedBytesMax)
                .array
            guard place.offset == end, StoreKey.isPrefixedKey(key) else {
                throw .malformed("block \(block) at \(place.offset), not at \(end)")
            }
            if block > 0, order(of: block - 1, to: key, version) >= 0 {
                throw .malformed("block \(block) out of order")
            }
            end = place.offset + place.bytes
            append(place, lastKey: key, lastVersion: version)
        }
        try reader.finish()
    }

    /// The content of an index block.
    var content: [UInt8] {
        var writer = ByteWriter()
        writer.uint32(UInt32(count))
        for block in 0..<count {
            place(of: block).encode(to: &writer)
            writer.identifier(rows[block].version)
            writer.lengthPrefixed(lastKey(of: block))
        }
        return writer.take()
    }

    /// The last key of a block.
    func lastKey(of block: Int) -> [UInt8] { Array(keys[keyRange(block)]) }

    /// The version of the last entry of a block.
    func lastVersion(of block: Int) -> Timestamp { rows[block].version }

    /// The first block with an entry at or after (`key`, `version`); ``count`` when there is none.
    /// - Complexity: O(log blocks).
    func firstBlock(atOrAfter key: [UInt8], _ version: Timestamp) -> Int {
        var low = 0
        var high = count
        while low < high {
            let middle = (low + high) / 2
            if order(of: middle, to: key, version) >= 0 { high = middle } else { low = middle + 1 }
        }
        return low
    }

    /// Compares the last entry of a block with (`key`, `version`).
    @inline(__always)
    private func order(of block: Int, to key: [UInt8], _ version: Timestamp) -> Int {
        let range = keyRange(block)
        let order = unsafe keys.withUnsafeBytes { all in
            unsafe key.withUnsafeBytes { probe in
                unsafe compareKeyBytes(UnsafeRawBufferPointer(rebasing: all[range]), probe)
            }
        }
        if order != 0 { return order }
        if rows[block].version == version { return 0 }
        return rows[block].version > version ? -1 : 1
    }

    private func keyRange(_ block: Int) -> Range<Int> {
        (block == 0 ? 0 : Int(rows[block - 1].keyEnd))..<Int(rows[block].keyEnd)
    }
}
