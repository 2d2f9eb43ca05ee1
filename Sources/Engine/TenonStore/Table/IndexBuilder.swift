internal import TenonCore

/// Collects the index and the filter of a new table, and divides them into pages (``TableIndex``).
struct IndexBuilder {
    /// A section that is ready to be written.
    struct Section {
        let blocks: Range<Int>
        let filter: [UInt8]
        let index: [UInt8]
    }

    /// The number of sections that a paged table has at least, if it has enough blocks. The outline
    /// then suffices to estimate the sizes of key ranges.
    private static let sectionsMin = 32

    private let bitsPerKey: Int
    private let pageBytes: Int
    private(set) var index = BlockIndex()
    private var hashes: [UInt64] = []
    /// For each block, the number of hashes up to its end.
    private var hashCounts: [Int] = []
    /// For each block but the last, a short key between its last key and the next block; empty if
    /// there is none.
    private var separators = (bytes: [UInt8](), ends: [0])

    init(_ configuration: StoreConfiguration) {
        (bitsPerKey, pageBytes) = (configuration.bloomBitsPerKey, configuration.indexPageBytes)
    }

    /// Notes the newest entry of a key.
    mutating func add(newKey key: [UInt8]) { hashes.append(BloomFilter.hash(of: key)) }

    /// Notes the end of a block.
    mutating func endBlock(at place: BlockPlace, lastKey: [UInt8], lastVersion: Timestamp) {
        index.append(place, lastKey: lastKey, lastVersion: lastVersion)
        hashCounts.append(hashes.count)
    }

    /// Notes the first key of a block that follows another block.
    mutating func beginBlock(with key: [UInt8], after lastKey: [UInt8]) {
        let shared = zip(key, lastKey).prefix { $0 == $1 }.count
        if shared + 1 < key.count { separators.bytes += key[...shared] }
        separators.ends.append(separators.bytes.count)
    }

    /// Whether the index and the filter together are too large to stay in memory.
    var needsPages: Bool { index.bytes + filterBytes(of: index.blocks) > pageBytes }

    /// The filter of all keys.
    var wholeFilter: BloomFilter { BloomFilter(hashes: hashes[...], bitsPerKey: bitsPerKey) }

    /// Returns the section that begins with a block; nil behind the last block.
    func section(from first: Int) -> Section? {
        let all = index.blocks
        guard first < all.upperBound else { return nil }
        let countMax = max(1, all.count / IndexBuilder.sectionsMin)
        var (end, bytes) = (first, 0)
        repeat {
            bytes += BlockIndex.rowBytes + index.lastKey(of: end).count
            end += 1
        } while end < all.upperBound && end - first < countMax
            && max(bytes, filterBytes(of: first..<end)) < pageBytes
        var writer = ByteWriter()
        index.encode(first..<end, to: &writer)
        let filter = BloomFilter(hashes: hashes[keys(of: first..<end)], bitsPerKey: bitsPerKey)
        return Section(blocks: first..<end, filter: filter.content, index: writer.take())
    }

    /// Adds the row of a section to an outline.
    func addRow(for blocks: Range<Int>, to outline: inout BlockIndex) {
        let last = blocks.upperBound - 1
        let place = BlockPlace(
            offset: outline.end, bytes: index.bytes(of: blocks), checksum: CRC32C([]))
        let ends = separators.ends
        let short = last + 1 < ends.count ? separators.bytes[ends[last]..<ends[last + 1]] : []
        outline.append(
            place, lastKey: short.isEmpty ? index.lastKey(of: last) : Array(short),
            lastVersion: short.isEmpty ? index.lastVersion(of: last) : .newest)
    }

    private func keys(of blocks: Range<Int>) -> Range<Int> {
        guard let last = blocks.last else { return 0..<0 }
        return (blocks.lowerBound == 0 ? 0 : hashCounts[blocks.lowerBound - 1])..<hashCounts[last]
    }

    private func filterBytes(of blocks: Range<Int>) -> Int {
        keys(of: blocks).count * bitsPerKey / 8
    }
}
