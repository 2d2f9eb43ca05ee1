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
/// In memory, a block takes 32 bytes and its key. All keys lie in a single array.
struct BlockIndex: Sendable {
    /// A block and its key begin at the ends of the previous block and key.
    private struct Row {
        var end: Int
        var version: Timestamp
        var keyEnd: UInt32
        var checksum: CRC32C
        /// The eight bytes of the key behind the common prefix. They decide most comparisons.
        var head: UInt64 = 0
    }

    /// The size of an encoded row without its key.
    static let rowBytes = BlockPlace.encodedBytes + 12

    private var keys: [UInt8] = []
    private var rows: [Row] = []
    /// The length of a prefix that all keys share.
    private var prefixCount = 0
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
        precondition(prefixCount == 0, "a new key may lack the prefix of \(prefixCount) B")
        keys.append(contentsOf: lastKey)
        rows.append(
            Row(
                end: end + place.bytes, version: lastVersion, keyEnd: UInt32(keys.count),
                checksum: place.checksum, head: BlockIndex.head(of: lastKey.span, from: 0)))
    }

    /// Reads an index. Checks that the data blocks are sorted, and lie without gaps from `start` on
    /// in a table file of `fileBytes` bytes.
    init(
        from reader: inout ByteReader, first: Int = 0, at start: Int = 0, fileBytes: Int
    ) throws(DecodingError) {
        self.init(first: first, at: start)
        let count = try reader.count("blocks", itemBytes: BlockIndex.rowBytes)
        // Each read beyond the cache pays for a page, so the keys are copied in a second pass.
        var ahead = reader
        var keyBytes = 0
        rows = try Array(capacity: count) { rows throws(DecodingError) in
            var end = start
            for row in 0..<count {
                let place = try BlockPlace(from: &ahead, fileBytes: fileBytes)
                let version = try ahead.identifier(Timestamp.self)
                keyBytes += try ahead.lengthPrefixedBytes("key", atMost: StoreKey.prefixedBytesMax)
                    .count
                guard place.offset == end, keyBytes <= Int(UInt32.max) else {
                    throw .malformed("block \(row) at \(place.offset), not at \(end)")
                }
                end += place.bytes
                rows.append(
                    Row(
                        end: end, version: version, keyEnd: UInt32(keyBytes),
                        checksum: place.checksum))
            }
        }
        takeKeys(from: try reader.bytes(ahead.position - reader.position), keyBytes: keyBytes)
        try checkKeys()
    }

    /// Copies the keys out of the encoded rows.
    private mutating func takeKeys(from encoded: Bytes, keyBytes: Int) {
        keys = [UInt8](repeating: 0, count: keyBytes)
        let rows = rows
        unsafe encoded.withUnsafeBytes { source in
            unsafe keys.withUnsafeMutableBytes { target in
                var start = 0
                for row in rows.indices {
                    let (end, skipped) = (Int(rows[row].keyEnd), (row + 1) * BlockIndex.rowBytes)
                    let key = unsafe UnsafeRawBufferPointer(
                        rebasing: source[(start + skipped)..<(end + skipped)])
                    unsafe UnsafeMutableRawBufferPointer(rebasing: target[start..<end]).copyMemory(
                        from: key)
                    start = end
                }
            }
        }
    }

    /// Checks the keys and their order, and finds their common prefix and their heads.
    private mutating func checkKeys() throws(DecodingError) {
        guard !rows.isEmpty else { return }
        let keys = keys
        let shared = zip(keys[keyRange(0)], keys[keyRange(rows.count - 1)]).prefix { $0 == $1 }
        prefixCount = shared.count
        for row in rows.indices {
            let key = keys.span.extracting(keyRange(row))
            guard StoreKey.isPrefixedKey(key),
                row == 0
                    || BlockIndex.order(
                        of: row - 1, in: rows.span, keys.span, to: key, rows[row].version) < 0
            else { throw .malformed("block \(row) has a wrong key, or is out of order") }
            rows[row].head = BlockIndex.head(of: key, from: prefixCount)
        }
    }

    /// The bytes of `key` from `start` on as a number that keeps their order. Zeros fill it up.
    @inline(__always)
    private static func head(of key: Span<UInt8>, from start: Int) -> UInt64 {
        if start + 8 <= key.count {
            return unsafe key.withUnsafeBytes {
                unsafe $0.loadUnaligned(fromByteOffset: start, as: UInt64.self).bigEndian
            }
        }
        var head: UInt64 = 0
        for place in start..<start + 8 {
            head = head << 8 | UInt64(place < key.count ? key[place] : 0)
        }
        return head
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
        let (rows, keys, key) = (rows.span, keys.span, key.span)
        let order = BlockIndex.order(
            keys.extracting(first: prefixCount), key.extracting(first: prefixCount))
        guard order == 0 else { return order > 0 ? blocks.lowerBound : blocks.upperBound }
        let head = BlockIndex.head(of: key, from: prefixCount)
        return firstBlock {
            rows[$0].head != head
                ? rows[$0].head > head
                : BlockIndex.order(of: $0, in: rows, keys, to: key, version) >= 0
        }
    }

    /// Whether a block has an entry at or after (`key`, `version`).
    func reaches(_ block: Int, _ key: [UInt8], _ version: Timestamp) -> Bool {
        BlockIndex.order(
            of: block - first, in: rows.span, keys.span, to: key.span, version) >= 0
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
    private static func order(
        of row: Int, in rows: Span<Row>, _ keys: Span<UInt8>, to key: Span<UInt8>,
        _ version: Timestamp
    ) -> Int {
        let range = (row == 0 ? 0 : Int(rows[row - 1].keyEnd))..<Int(rows[row].keyEnd)
        let order = order(keys.extracting(range), key)
        if order != 0 { return order }
        if rows[row].version == version { return 0 }
        return rows[row].version > version ? -1 : 1
    }

    @inline(__always)
    private static func order(_ left: Span<UInt8>, _ right: Span<UInt8>) -> Int {
        unsafe left.withUnsafeBytes { left in
            unsafe right.withUnsafeBytes { unsafe compareKeyBytes(left, $0) }
        }
    }

    private func keyRange(_ row: Int) -> Range<Int> {
        (row == 0 ? 0 : Int(rows[row - 1].keyEnd))..<Int(rows[row].keyEnd)
    }
}
