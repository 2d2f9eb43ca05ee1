package import TenonCore

/// Reads a checkpoint in chunks, for sending. Holds at most one chunk in memory.
package struct SnapshotReader: Sendable {
    /// The list of files, which the receiver gets before the first chunk.
    package let manifest: SnapshotManifest
    private let folder: StoreFolder

    package init(fileSystem: any FileSystem, directory: String, manifest: SnapshotManifest) {
        self.manifest = manifest
        folder = StoreFolder(fileSystem: fileSystem, path: directory)
    }

    /// Reads the chunk at `position`. Also returns the position of the next chunk; nil after the
    /// last chunk. Blocks the thread.
    ///
    /// The caller reads the chunks in order. Before the reader returns the last chunk of a file, it
    /// verifies the checksum of the whole file. So a sender detects its own damage before any
    /// receiver does.
    ///
    /// - Throws: `damaged` if the file is missing, cannot be read, or has a wrong checksum. `file`
    ///   if the file cannot be opened.
    package func chunk(
        at position: SnapshotPosition, bytesMax: Int = SnapshotChunk.bytesMax
    ) throws(StoreError) -> (chunk: SnapshotChunk, next: SnapshotPosition?) {
        precondition(
            manifest.files.indices.contains(position.file) && position.offset >= 0
                && position.offset < manifest.files[position.file].bytes,
            "a chunk at \(position) of \(manifest.files.count) files")
        let described = manifest.files[position.file]
        let bytes = try read(described, at: position.offset, bytesMax: bytesMax)
        let end = position.offset + bytes.count
        let checksum = CRC32C(bytes, continuing: position.checksum)
        let chunk = SnapshotChunk(
            file: position.file, offset: position.offset, bytes: Bytes(bytes))
        guard end == described.bytes else {
            let next = SnapshotPosition(file: position.file, offset: end, checksum: checksum)
            return (chunk, next)
        }
        guard checksum == described.checksum else {
            throw .damaged(
                file: folder.path(of: described.name), reason: "checksum of the file")
        }
        let next = position.file + 1
        return (
            chunk, next < manifest.files.count ? SnapshotPosition(file: next, offset: 0) : nil
        )
    }

    /// Reads as many bytes as fit into a chunk.
    private func read(_ described: SnapshotFile, at offset: Int, bytesMax: Int) throws(StoreError)
        -> [UInt8]
    {
        let count = min(bytesMax, described.bytes - offset)
        let file = try folder.openForReading(described.name)
        let bytes: [UInt8]
        do throws(FileError) {
            bytes = try file.read(at: offset, count: count)
        } catch {
            throw .damaged(file: file.path, reason: "\(error)")
        }
        guard bytes.count == count else {
            throw .damaged(file: file.path, reason: "ends at \(offset + bytes.count)")
        }
        return bytes
    }
}
