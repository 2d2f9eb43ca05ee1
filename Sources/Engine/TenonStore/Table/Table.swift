internal import TenonCore

/// The number of a table file. A store never gives the same number to two of its tables.
struct TableNumber: NumericIdentifier {
    let rawValue: UInt64
    init(_ rawValue: UInt64) { self.rawValue = rawValue }

    /// Name of the table's file: twenty digits, so that names sort by number.
    var fileName: String {
        let digits = String(rawValue)
        return String(repeating: "0", count: max(0, 20 - digits.utf8.count)) + digits
            + TableNumber.fileSuffix
    }
    static let fileSuffix = ".table"

    /// Reads the number from a file name; nil if `name` is not the name of a table file.
    init?(fileName name: String) {
        guard name.hasSuffix(TableNumber.fileSuffix),
            let value = UInt64(name.dropLast(TableNumber.fileSuffix.utf8.count))
        else { return nil }
        self.init(value)
        guard fileName == name else { return nil }
    }
}

/// The description of a table in the manifest.
struct TableDescription: Sendable, Hashable {
    var number: TableNumber
    /// Size of the file, in bytes.
    var bytes: Int
    /// The checksum of the whole file.
    var checksum: CRC32C
    /// The checksum of the whole footer, including its checksum field.
    var footerChecksum: CRC32C
    /// The key of the file; nil if the file is not encrypted.
    var keyStamp: KeyStamp?
}

/// An open table file. Its ``TableIndex`` and its range tombstones are in memory. Pages and data
/// blocks are read from the file.
final class Table: Sendable {
    let entry: TableDescription
    let properties: TableProperties
    let index: TableIndex
    let tombstones: RangeTombstones
    private let file: any File
    private let fileKey: FileKey?

    var number: TableNumber { entry.number }
    var keyID: KeyID { entry.keyStamp?.key ?? .plain }
    /// The first prefixed key that the table may contain or hide.
    var lower: [UInt8] { properties.lower }
    /// The first prefixed key behind the table's range.
    var upper: [UInt8] { properties.upper }
    /// Whether the table has range tombstones, or more than half of its entries are tombstones. A
    /// merge with older tables then usually frees more space than the table takes.
    var isMostlyDeletions: Bool {
        !tombstones.isEmpty || properties.tombstoneCount * 2 > properties.entryCount
    }
    /// Memory that the open table takes, in bytes.
    var pinnedBytes: Int { index.bytes + tombstones.bytes }

    /// Opens the table file `entry` of `folder`. Blocks the thread.
    ///
    /// - Throws: `damaged` if the file is missing, differs from `entry` in size or checksum, or
    ///   breaks the format. `unknownFormat` if newer software wrote the file. `file` if a file call
    ///   fails. `key` if the keyring lacks its key.
    init(_ entry: TableDescription, in folder: StoreFolder) throws(StoreError) {
        let name = entry.number.fileName
        self.entry = entry
        file = try folder.openForReading(name)
        let key = try folder.withKeys(for: name) { keyring throws(KeyError) -> FileKey? in
            guard let stamp = entry.keyStamp else { return nil }
            return try FileKey(stamp, from: keyring)
        }
        fileKey = key
        let footer = try Table.readFooter(of: file, entry, key)
        var filter: BloomFilter?
        if footer.format != .paged {
            filter = try Table.decode(.filter, footer.filter, file, key, BloomFilter.init)
        }
        index = try Table.decode(.index, footer.index, file, key) { content throws(DecodingError) in
            var reader = ByteReader(content)
            let index =
                if let filter {
                    TableIndex(
                        try BlockIndex(from: &reader, fileBytes: entry.bytes), filter: filter)
                } else { try TableIndex(from: &reader, fileBytes: entry.bytes) }
            try reader.finish()
            return index
        }
        tombstones = try Table.decode(.tombstones, footer.tombstones, file, key) {
            content throws(DecodingError) in RangeTombstones(try footer.format.decode(content))
        }
        properties = try Table.decode(.properties, footer.properties, file, key) {
            content throws(DecodingError) in try TableProperties(content)
        }
    }

    private static func readFooter(
        of file: any File, _ entry: TableDescription, _ key: FileKey?
    ) throws(StoreError) -> TableFooter {
        let count = TableFooter.encodedBytes + (key == nil ? 0 : KeyStamp.tagBytes)
        let offset = max(0, entry.bytes - count)
        let size: Int
        var bytes: [UInt8]
        do throws(FileError) {
            size = try file.size()
            bytes = try file.read(at: offset, count: count)
        } catch {
            throw .file(error)
        }
        guard size == entry.bytes, bytes.count == count else {
            throw .damaged(file: file.path, reason: "\(size) B instead of \(entry.bytes)")
        }
        guard CRC32C(bytes) == entry.footerChecksum else {
            throw .damaged(file: file.path, reason: "footer checksum")
        }
        do throws(KeyError) {
            if let key {
                bytes = try key.sealer.open(
                    Bytes(bytes), nonce: UInt64(offset), authenticating: Bytes())
            }
        } catch {
            throw StoreError(error, in: file.path)
        }
        do throws(DecodingError) {
            return try TableFooter(bytes, fileBytes: entry.bytes)
        } catch {
            throw Table.failure(error, file.path)
        }
    }

    private static func failure(_ error: DecodingError, _ path: String) -> StoreError {
        if case .unknownKind(_, let value) = error {
            return .unknownFormat(file: path, version: Int(clamping: value))
        }
        return .damaged(file: path, reason: "\(error)")
    }

    private static func decode<Content>(
        _ kind: BlockKind, _ place: BlockPlace, _ file: any File, _ key: FileKey?,
        _ make: ([UInt8]) throws(DecodingError) -> Content
    ) throws(StoreError) -> Content {
        let framed = try read(place.offset..<place.offset + place.bytes, of: file)
        let content = try BlockFrame.decode(
            Bytes(framed), as: kind, at: place, file: file.path, key: key)
        do throws(DecodingError) {
            return try make(content)
        } catch {
            throw failure(error, file.path)
        }
    }

    private static func read(
        _ range: Range<Int>, of file: any File
    ) throws(StoreError) -> [UInt8] {
        let bytes: [UInt8]
        do throws(FileError) {
            bytes = try file.read(at: range.lowerBound, count: range.count)
        } catch {
            throw .file(error)
        }
        guard bytes.count == range.count else {
            throw .damaged(file: file.path, reason: "ends at \(range.lowerBound + bytes.count)")
        }
        return bytes
    }

    /// Decompressed bytes after which ``readBlocks(_:of:backward:)`` ends. The size on disk is no
    /// bound, because a block can expand 255 times.
    private static let decodedBytesMax = 1 << 20

    /// Reads, verifies and decompresses consecutive data blocks, or only the first of them if they
    /// are large. Blocks the thread.
    ///
    /// - Parameter backward: whether the result begins with the last block.
    /// - Throws: `damaged` if a block is wrong, `file` if a file call fails.
    func readBlocks(
        _ blocks: Range<Int>, of index: BlockIndex, backward: Bool = false
    ) throws(StoreError) -> [Block] {
        guard !blocks.isEmpty else { return [] }
        let start = index.offset(of: blocks.lowerBound)
        let bytes = Bytes(try Table.read(start..<index.offset(of: blocks.upperBound), of: file))
        var read: [Block] = []
        read.reserveCapacity(blocks.count)
        var decoded = 0
        for step in 0..<blocks.count where decoded < Table.decodedBytesMax {
            let place = index.place(
                of: backward ? blocks.upperBound - 1 - step : blocks.lowerBound + step)
            let framed = bytes[place.offset - start..<place.offset - start + place.bytes]
            let content = try BlockFrame.decode(
                framed, as: .data, at: place, file: file.path, key: fileKey)
            decoded += content.count
            do throws(DecodingError) {
                read.append(try Block(content))
            } catch {
                throw Table.failure(error, file.path)
            }
        }
        return read
    }

    /// Maximum size of a block that the event loop decodes, before and after decompression. Larger
    /// blocks contain a single large value.
    private static let atHandBytesMax = 64 << 10

    /// Returns a verified and decompressed data block if its bytes are in memory. Never waits for
    /// the disk. Also returns nil if the block is damaged: a read by a job throws the reason.
    func blockAtHand(_ block: Int, of index: BlockIndex) -> Block? {
        contentAtHand(.data, index.place(of: block)).flatMap { try? Block($0) }
    }

    private func contentAtHand(_ kind: BlockKind, _ place: BlockPlace) -> [UInt8]? {
        guard place.bytes <= Table.atHandBytesMax,
            let framed = file.readWithoutWaiting(at: place.offset, count: place.bytes),
            BlockFrame.plainBytes(of: framed) <= Table.atHandBytesMax
        else { return nil }
        return try? BlockFrame.decode(
            Bytes(framed), as: kind, at: place, file: file.path, key: fileKey)
    }

    /// Returns the index of a section. Blocks the thread.
    func readIndex(of section: Int) throws(StoreError) -> BlockIndex {
        guard !index.isResident else { return index.outline }
        return try Table.decode(.index, index.sections[section].index, file, fileKey) {
            content throws(DecodingError) in try page(content, of: section)
        }
    }

    /// Returns the filter of a section. Blocks the thread.
    func readFilter(of section: Int) throws(StoreError) -> BloomFilter {
        if let whole = index.filter { return whole }
        let place = index.sections[section].filter
        return try Table.decode(.filter, place, file, fileKey, BloomFilter.init)
    }

    /// Returns the index page of a section, like ``blockAtHand(_:of:)``.
    func indexAtHand(of section: Int) -> BlockIndex? {
        contentAtHand(.index, index.sections[section].index).flatMap { try? page($0, of: section) }
    }

    /// Returns the filter page of a section, like ``blockAtHand(_:of:)``.
    func filterAtHand(of section: Int) -> BloomFilter? {
        contentAtHand(.filter, index.sections[section].filter).flatMap { try? BloomFilter($0) }
    }

    private func page(_ content: [UInt8], of section: Int) throws(DecodingError) -> BlockIndex {
        var reader = ByteReader(content)
        let (blocks, data) = (index.blocks(of: section), index.outline.place(of: section))
        let page = try BlockIndex(
            from: &reader, first: blocks.lowerBound, at: data.offset, fileBytes: entry.bytes)
        try reader.finish()
        func isInside(_ block: Int) -> Bool {
            index.section(atOrAfter: page.lastKey(of: block), page.lastVersion(of: block))
                == section
        }
        guard page.blocks == blocks, page.end == data.offset + data.bytes,
            isInside(blocks.lowerBound), isInside(blocks.upperBound - 1)
        else {
            throw .malformed("the index of section \(section) has other blocks than the outline")
        }
        return page
    }

    var path: String { file.path }

    /// Reads bytes of the file without verifying them. Returns fewer bytes at the end of the file.
    /// Blocks the thread.
    func readRaw(at offset: Int, count: Int) throws(StoreError) -> [UInt8] {
        do throws(FileError) {
            return try file.read(at: offset, count: count)
        } catch {
            throw .file(error)
        }
    }

    /// Whether the table may contain or hide a key of the half-open range.
    func overlaps(_ lower: [UInt8], _ upper: [UInt8]) -> Bool {
        compareKeys(self.lower, upper) < 0 && compareKeys(lower, self.upper) < 0
    }

    /// Whether `key` lies in the table's key range.
    func covers(_ key: [UInt8]) -> Bool {
        compareKeys(lower, key) <= 0 && compareKeys(key, upper) < 0
    }
}
