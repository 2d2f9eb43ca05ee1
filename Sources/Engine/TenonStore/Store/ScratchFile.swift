internal import TenonCore

/// A temporary file of blocks, with the checksums, the compression and the encryption of a table.
///
/// The file has no name, so it ends with its last copy or with the process. Its methods block the
/// thread. Only the newest copy may append, because the offset of a block is its nonce.
package struct ScratchFile: Sendable {
    /// The position of a block in the file.
    package struct Place: Sendable {
        fileprivate let block: BlockPlace
    }

    /// The name during the creation. If a crash leaves the file, the next open removes it.
    static let name = "scratch"
    /// Bytes to collect before a write to the file.
    private static let writeBytes = 256 << 10

    private let folder: StoreFolder
    /// Nil before the first block.
    private var opened: (file: any File, key: FileKey?)?
    private var writeback = Writeback()
    /// The size of the file.
    package private(set) var bytes = 0

    /// Prepares a file in the folder of `store`, without any access to the disk.
    package init(of store: Store) { folder = store.folder }

    /// Appends blocks, and returns their places. After an error, the caller drops the file.
    ///
    /// - Throws: `noSpace`, `file`, `key`.
    package mutating func append(_ contents: [[UInt8]]) throws(StoreError) -> [Place] {
        let (file, key) = try open()
        var places: [Place] = []
        var pending = ByteWriter()
        for content in contents {
            let start = pending.count
            let checksum = BlockFrame.append(
                .data, content, cell: 0, key: key, offset: bytes + start, to: &pending)
            let block = BlockPlace(
                offset: bytes + start, bytes: pending.count - start, checksum: checksum)
            places.append(Place(block: block))
            guard pending.count >= Self.writeBytes || places.count == contents.count else {
                continue
            }
            do throws(FileError) {
                try file.write(pending.bytes, at: bytes)
                bytes += pending.count
                try writeback.wrote(upTo: bytes, of: file)
            } catch {
                throw StoreError(unreferenced: error)
            }
            pending.removeAll()
        }
        return places
    }

    /// Returns the content of a block.
    ///
    /// - Throws: `damaged`, `unknownFormat`, `file`. The store's own files are not affected.
    package func read(_ place: Place) throws(StoreError) -> [UInt8] {
        guard let (file, key) = opened else { preconditionFailure("a place in an empty file") }
        let framed: [UInt8]
        do throws(FileError) {
            framed = try file.read(at: place.block.offset, count: place.block.bytes)
        } catch {
            throw .file(error)
        }
        return try BlockFrame.decode(
            Bytes(framed), as: .data, at: place.block, file: file.path, key: key)
    }

    private mutating func open() throws(StoreError) -> (file: any File, key: FileKey?) {
        if let opened { return opened }
        let key = try folder.withKeys(for: Self.name) { keyring throws(KeyError) in
            try FileKey.fresh(from: keyring)
        }
        let file = try folder.createFile(Self.name)
        try folder.unreferenced { fileSystem throws(FileError) in
            try fileSystem.remove(file.path)
            // A power cut must not bring the name back, together with later blocks.
            try fileSystem.syncDirectory(folder.path)
        }
        opened = (file, key)
        return (file, key)
    }
}

extension MergeSpace {
    /// The space that the ``ScratchFile``s of all stores may take together (Rule L6).
    package var bytesForScratchFiles: Int { isShort ? 0 : bytesForCompactions / 4 }
}
