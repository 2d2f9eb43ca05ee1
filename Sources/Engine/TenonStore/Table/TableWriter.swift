internal import TenonCore

/// Writes a table file, block by block. ``TableFooter`` describes the layout.
///
/// Until a manifest names the file, the file belongs to the job that writes it. If the job fails,
/// the job removes the file.
struct TableWriter {
    private let file: any File
    private let fileKey: FileKey?
    private let number: TableNumber
    private let cell: UInt16
    private let blockBytes: Int
    private let logic: ClusterVersion

    private var block = BlockBuilder()
    private var index: IndexBuilder
    private var properties = TableProperties()
    private var lastKey: [UInt8] = []
    private var lastVersion = Timestamp.newest

    /// Framed blocks that are not in the file yet.
    private var pending = ByteWriter()
    private var writtenBytes = 0
    private var checksum = CRC32C([])

    /// Bytes to collect before a write to the file.
    private static let writeBytes = 256 << 10
    private var writeback = Writeback()
    private var compression = CompressionTrials()

    /// Creates the file of table `number`, in a format that `logic` allows (Rule U1).
    ///
    /// - Throws: `noSpace`, `file`, `key`.
    init(
        _ number: TableNumber, in folder: StoreFolder, configuration: StoreConfiguration,
        logic: ClusterVersion
    ) throws(StoreError) {
        fileKey = try folder.withKeys(for: number.fileName) { keyring throws(KeyError) in
            try FileKey.fresh(from: keyring)
        }
        file = try folder.createFile(number.fileName)
        self.number = number
        cell = configuration.cellNumber
        blockBytes = configuration.blockBytes
        self.logic = logic
        index = IndexBuilder(configuration)
    }

    /// Whether the table has no entries yet.
    var isEmpty: Bool { properties.entryCount == 0 }

    /// Adds an entry, which must come after all entries added before.
    ///
    /// - Returns: The new size of the file in bytes, including the unfinished block.
    /// - Throws: `damaged` if the entry is out of order. Then an input table of the merge has
    ///   blocks in the wrong order. For example, a peer with bad memory may have written this
    ///   table. Also `noSpace` and `file`.
    @discardableResult
    mutating func add(
        _ key: [UInt8], _ version: Timestamp, isTombstone: Bool, _ value: UnsafeRawBufferPointer
    ) throws(StoreError) -> Int {
        let order = isEmpty ? -1 : compareKeys(lastKey, key)
        let isNewKey = order < 0
        guard isNewKey || (order == 0 && version < lastVersion) else {
            throw .damaged(
                file: file.path,
                reason: "it would get an entry at \(version) after one at \(lastVersion)")
        }
        let fullBytes = bytesOfBlock(endingWith: key)
        if !block.isEmpty, key.count + value.count >= fullBytes { try endBlock() }
        if block.isEmpty, !isEmpty { index.beginBlock(with: key, after: lastKey) }
        if isNewKey { index.add(newKey: key) }
        unsafe block.add(key, version, isTombstone: isTombstone, value)
        if isEmpty { properties.lower = key }
        if isNewKey { lastKey.copy(from: key) }
        lastVersion = version
        properties.entryCount += 1
        properties.tombstoneCount += isTombstone ? 1 : 0
        properties.includeVersion(version)
        if block.bytes >= fullBytes { try endBlock() }
        return writtenBytes + pending.count + block.bytes
    }

    /// The size at which a block ends. The index has the last key of each block, so
    /// keys of more than 32 bytes get larger blocks, up to four times the usual size.
    private func bytesOfBlock(endingWith key: [UInt8]) -> Int {
        blockBytes * min(max(key.count, 32), 128) / 32
    }

    private mutating func endBlock() throws(StoreError) {
        block.end()
        let place = append(.data, block.content, compress: compression.isWorthTrying)
        compression.note(bytes: block.content.count, stored: place.bytes)
        block.beginNext()
        index.endBlock(at: place, lastKey: lastKey, lastVersion: lastVersion)
        if pending.count >= TableWriter.writeBytes { try writePending() }
    }

    private mutating func append(
        _ kind: BlockKind, _ content: [UInt8], compress: Bool = true
    ) -> BlockPlace {
        let start = pending.count
        let checksum = BlockFrame.append(
            kind, content, cell: cell, compress: compress, key: fileKey,
            offset: writtenBytes + start, to: &pending)
        return BlockPlace(
            offset: writtenBytes + start, bytes: pending.count - start, checksum: checksum)
    }

    private mutating func writePending() throws(StoreError) {
        do throws(FileError) {
            try file.write(pending.bytes, at: writtenBytes)
            try writeback.wrote(upTo: writtenBytes + pending.count, of: file)
        } catch {
            throw StoreError(unreferenced: error)
        }
        checksum = CRC32C(pending.bytes, continuing: checksum)
        writtenBytes += pending.count
        pending.removeAll()
    }

    /// Adds the range tombstones of the table's key range and the footer, then syncs the file. The
    /// file's name is durable after a sync of the folder.
    mutating func finish(_ tombstones: [RangeDeletion]) throws(StoreError) -> TableDescription {
        precondition(!isEmpty || !tombstones.isEmpty, "table \(number) has nothing in it")
        if !block.isEmpty { try endBlock() }
        complete(with: tombstones)
        let isPaged = index.needsPages && (logic >= .pagedTables || isPlanted(.pagesBeforeUpgrade))
        let head = isPaged ? try appendPages() : TableIndex(index.index, filter: index.wholeFilter)
        let filterPlace = head.filter.map { append(.filter, $0.content, compress: false) }
        let format = isPaged ? .paged : TableFormat(for: tombstones)
        let tombstonePlace = append(.tombstones, format.encode(tombstones))
        let indexPlace = append(.index, head.content)
        let propertiesPlace = append(.properties, properties.content)
        var places = TableFooter(
            cell: cell, index: indexPlace, filter: filterPlace ?? indexPlace,
            tombstones: tombstonePlace, properties: propertiesPlace)
        places.format = format
        var footer = places.encoded
        if let fileKey {
            footer = fileKey.sealer.seal(
                Bytes(footer), nonce: UInt64(writtenBytes + pending.count), authenticating: Bytes())
        }
        pending.raw(footer)
        try writePending()
        do throws(FileError) {
            try file.sync()
        } catch {
            throw StoreError(unreferenced: error)
        }
        return TableDescription(
            number: number, bytes: writtenBytes, checksum: checksum,
            footerChecksum: CRC32C(footer), keyStamp: fileKey?.stamp)
    }

    /// Adds the pages of all sections. They are not compressed, because the event loop reads them.
    private mutating func appendPages() throws(StoreError) -> TableIndex {
        var (outline, sections, next) = (BlockIndex(), [TableIndex.Section](), 0)
        while let section = index.section(from: next) {
            next = section.blocks.upperBound
            let filter = append(.filter, section.filter, compress: false)
            let page = append(.index, section.index, compress: false)
            sections.append(TableIndex.Section(endBlock: next, filter: filter, index: page))
            index.addRow(for: section.blocks, to: &outline)
            if pending.count >= TableWriter.writeBytes { try writePending() }
        }
        return TableIndex(outline: outline, sections: sections)
    }

    private mutating func complete(with tombstones: [RangeDeletion]) {
        if !isEmpty { properties.upper = lastKey + [0] }
        if isEmpty, let first = tombstones.first { properties.lower = first.lower }
        for range in tombstones {
            if compareKeys(range.lower, properties.lower) < 0 { properties.lower = range.lower }
            if compareKeys(range.upper, properties.upper) > 0 { properties.upper = range.upper }
            properties.includeVersion(range.version)
        }
        properties.rangeTombstoneCount = tombstones.count
    }
}
