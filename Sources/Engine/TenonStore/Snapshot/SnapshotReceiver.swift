package import TenonCore

/// Writes the chunks of a snapshot to the folder `incoming` of a store, in order.
///
/// The receiver checks the length and the checksum of each file against the snapshot's manifest.
/// When all files are complete, ``Store/installSnapshotJob(_:)`` makes them the content of the
/// store.
///
/// The tables of an interrupted transfer stay, also after a restart. A later checkpoint of the same
/// store begins with its oldest tables, so the next transfer continues behind them (Rule C11).
///
/// Unchecked: only one thread at a time uses the receiver. Its calls block the thread.
package final class SnapshotReceiver: @unchecked Sendable {
    /// The list of files to receive.
    package let manifest: SnapshotManifest
    /// The position at which the next chunk must begin; nil when all chunks are written.
    package private(set) var expected: SnapshotPosition?
    /// The number of first files that an earlier transfer has brought. The sender may skip them.
    package let keptFiles: Int

    let folder: StoreFolder
    private var file: (any File)?
    private var writeback = Writeback()

    /// Begins to receive `manifest` for the store in `directory`. Removes the files of an earlier
    /// transfer, except for the ``keptFiles``.
    ///
    /// - Throws: `noSpace` if the disk lacks space for the other files; `file`.
    package init(
        _ manifest: SnapshotManifest, fileSystem: any FileSystem, storeDirectory directory: String
    ) throws(StoreError) {
        self.manifest = manifest
        let folder = StoreFolder(fileSystem: fileSystem, path: directory).incoming
        self.folder = folder
        let (kept, free) = try folder.unreferenced { fileSystem throws(FileError) in
            let kept = try SnapshotReceiver.keepFirstFiles(of: manifest, in: folder)
            return (kept, try fileSystem.freeBytes(at: folder.path))
        }
        keptFiles = kept
        expected = manifest.files.isEmpty ? nil : SnapshotPosition(file: kept, offset: 0)
        guard free >= manifest.files[kept...].reduce(0, { $0 + $1.bytes }) else {
            throw .noSpace(path: folder.path)
        }
    }

    /// Leaves only the first tables of `manifest` in `folder`, and returns their number.
    private static func keepFirstFiles(of manifest: SnapshotManifest, in folder: StoreFolder)
        throws(FileError) -> Int
    {
        try folder.fileSystem.createDirectory(folder.path)
        var others = Set(try folder.fileSystem.list(folder.path))
        var count = 0
        for file in manifest.files.dropLast() {
            guard others.remove(file.receivedName) != nil else { break }
            count += 1
        }
        for name in others.sorted() { try folder.fileSystem.remove(folder.path(of: name)) }
        return count
    }

    /// Whether all files are written, verified and synced.
    package var isComplete: Bool { expected == nil }

    /// Writes the next chunk. After the last chunk, the whole snapshot is durable. Ignores the
    /// chunks of ``keptFiles``.
    ///
    /// - Throws: `badChunk` if the chunk is not the next chunk, has wrong content, or ends a file
    ///   with a wrong checksum. The transfer must then begin again with a new receiver. Also
    ///   `noSpace` and `file`.
    package func receive(_ chunk: SnapshotChunk) throws(StoreError) {
        guard chunk.file >= keptFiles else { return }
        guard let expected, chunk.file == expected.file, chunk.offset == expected.offset else {
            throw .badChunk("at \(chunk.file)/\(chunk.offset), not the expected one")
        }
        let described = manifest.files[chunk.file]
        guard !chunk.bytes.isEmpty, chunk.bytes.count <= SnapshotChunk.bytesMax,
            chunk.bytes.count <= described.bytes - chunk.offset,
            CRC32C(chunk.bytes) == chunk.checksum
        else { throw .badChunk("at \(chunk.file)/\(chunk.offset): length or checksum") }
        let bytes = chunk.bytes.array
        try write(bytes, at: chunk.offset, of: described)
        let next = SnapshotPosition(
            file: chunk.file, offset: chunk.offset + bytes.count,
            checksum: CRC32C(bytes, continuing: expected.checksum))
        self.expected = next
        if next.offset == described.bytes { try endFile(described, at: next) }
    }

    private func write(
        _ bytes: [UInt8], at offset: Int, of described: SnapshotFile
    ) throws(StoreError) {
        let target: any File
        if let file { target = file } else { target = try folder.createFile(described.name) }
        file = target
        try folder.unreferenced { _ throws(FileError) in
            try target.write(bytes, at: offset)
            try writeback.wrote(upTo: offset + bytes.count, of: target)
        }
    }

    private func endFile(
        _ described: SnapshotFile, at end: SnapshotPosition
    ) throws(StoreError) {
        guard end.checksum == described.checksum else {
            throw .badChunk("\(described.name) has another checksum than the sender's")
        }
        let ended = file
        try folder.unreferenced { fileSystem throws(FileError) in
            try ended?.sync()
            guard described.receivedName != described.name else { return }
            try fileSystem.rename(
                folder.path(of: described.name), to: folder.path(of: described.receivedName))
        }
        file = nil
        writeback = Writeback()
        let next = end.file + 1
        if next < manifest.files.count {
            expected = SnapshotPosition(file: next, offset: 0)
        } else {
            try folder.unreferenced { fileSystem throws(FileError) in
                try fileSystem.syncDirectory(folder.path)
            }
            expected = nil
        }
    }
}
