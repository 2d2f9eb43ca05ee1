internal import TenonCore

/// The part of a table's index and filter that stays in memory.
///
/// The data blocks of a *paged* table form *sections*. Each section has two *pages* in the file: a
/// ``BloomFilter`` and a ``BlockIndex``. Pages pass through the block cache, like data blocks.
/// Small tables, and tables from before cluster version 6, are *resident*: they have a single
/// section, whose index and filter stay in memory.
///
/// Layout of the index block of a paged table, little-endian:
///
///     …       the ``outline``, as a ``BlockIndex``; for each of its sections:
///     4       number of data blocks
///     16      place of the filter page
///     16      place of the index page, directly behind the filter page
///
/// The filter of a section has the keys whose newest entry lies in the section.
struct TableIndex: Sendable {
    /// A section of a paged table.
    struct Section {
        fileprivate let filterOffset: Int
        fileprivate let (filterBytes, indexBytes): (UInt32, UInt32)
        fileprivate let (filterChecksum, indexChecksum): (CRC32C, CRC32C)
        /// The number of the first block behind the section.
        fileprivate let endBlock: UInt32

        init(endBlock: Int, filter: BlockPlace, index: BlockPlace) {
            (self.endBlock, filterOffset) = (UInt32(endBlock), filter.offset)
            (filterBytes, filterChecksum) = (UInt32(filter.bytes), filter.checksum)
            (indexBytes, indexChecksum) = (UInt32(index.bytes), index.checksum)
        }

        var filter: BlockPlace {
            BlockPlace(offset: filterOffset, bytes: Int(filterBytes), checksum: filterChecksum)
        }

        var index: BlockPlace {
            BlockPlace(
                offset: filterOffset + Int(filterBytes), bytes: Int(indexBytes),
                checksum: indexChecksum)
        }
    }

    /// The data blocks of a resident table. A paged table has a row for each section instead. Its
    /// key is the section's last key, or a shorter key before the next section.
    let outline: BlockIndex
    /// The filter of a resident table; nil for a paged table.
    let filter: BloomFilter?
    /// Empty for a resident table.
    let sections: [Section]
    /// The number of data blocks.
    let blockCount: Int

    /// Creates the index of a resident table.
    init(_ blocks: BlockIndex, filter: BloomFilter) {
        (outline, self.filter, sections, blockCount) = (blocks, filter, [], blocks.blocks.count)
    }

    /// Creates the index of a paged table.
    init(outline: BlockIndex, sections: [Section]) {
        (self.outline, filter, self.sections) = (outline, nil, sections)
        blockCount = Int(sections.last?.endBlock ?? 0)
    }

    /// Reads the index block of a paged table of `fileBytes` bytes.
    init(from reader: inout ByteReader, fileBytes: Int) throws(DecodingError) {
        let outline = try BlockIndex(from: &reader, fileBytes: fileBytes)
        var (sections, endBlock) = ([Section](), 0)
        sections.reserveCapacity(outline.blocks.count)
        for section in outline.blocks {
            let count = Int(try reader.uint32())
            let filter = try BlockPlace(from: &reader, fileBytes: fileBytes)
            let index = try BlockPlace(from: &reader, fileBytes: fileBytes)
            endBlock += count
            guard count > 0, endBlock < 1 << 30, index.offset == filter.offset + filter.bytes else {
                throw .malformed("section \(section)")
            }
            sections.append(Section(endBlock: endBlock, filter: filter, index: index))
        }
        guard !sections.isEmpty else { throw .malformed("no sections") }
        self.init(outline: outline, sections: sections)
    }

    /// The content of the index block.
    var content: [UInt8] {
        var writer = ByteWriter()
        outline.encode(outline.blocks, to: &writer)
        for section in sections.indices {
            writer.uint32(UInt32(blocks(of: section).count))
            sections[section].filter.encode(to: &writer)
            sections[section].index.encode(to: &writer)
        }
        return writer.take()
    }

    var isResident: Bool { sections.isEmpty }

    /// Memory in use, in bytes.
    var bytes: Int {
        outline.bytes + (filter?.bytes ?? 0) + sections.count * MemoryLayout<Section>.stride
    }

    /// The data blocks of a section.
    func blocks(of section: Int) -> Range<Int> {
        guard !isResident else { return 0..<blockCount }
        let first = section == 0 ? 0 : sections[section - 1].endBlock
        return Int(first)..<Int(sections[section].endBlock)
    }

    /// The section of a data block.
    func section(of block: Int) -> Int {
        var (low, high) = (0, sections.count - 1)
        while low < high {
            let middle = (low + high) / 2
            if sections[middle].endBlock > block { high = middle } else { low = middle + 1 }
        }
        return low
    }

    /// The section in which a search for (`key`, `version`) begins; nil if all entries come before.
    /// If the section has no entry at or after this place, no later section has `key`.
    func section(atOrAfter key: [UInt8], _ version: Timestamp) -> Int? {
        let row = outline.firstBlock(atOrAfter: key, version)
        return row == outline.blocks.upperBound ? nil : isResident ? 0 : row
    }

    /// The section with the byte at `offset` of the data blocks.
    func section(at offset: Int) -> Int { isResident ? 0 : outline.block(at: offset) }

    /// The section whose filter knows `key`; nil if all entries come before the key.
    func filterSection(for key: [UInt8]) -> Int? { section(atOrAfter: key, .newest) }

    /// The mean size on disk of the blocks of a section of a paged table, in bytes.
    func meanBlockBytes(in section: Int) -> Int {
        outline.place(of: section).bytes / blocks(of: section).count
    }
}
