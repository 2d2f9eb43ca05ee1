import TenonCore
import TenonWire

/// Brings a locked data directory from format 1, of release 0.1, to format 3 (Rule U2):
///
/// | Step | If the process crashes after the step |
/// |---|---|
/// | Replace the file `directory` | The folder still has format 1, so both steps run again |
/// | Replace the file `node` | The migration is complete |
///
/// The log and the stores have not changed their formats, and the migration does not touch them.
/// So Raft treats late replicas and uncommitted entries as after any other restart.
struct FolderMigration {
    /// The format that the migration reads.
    static let oldFormat: UInt16 = 1
    /// The session bounds of release 0.1, which had no options for them.
    private static let oldSessionBounds: [UInt64] = [
        600_000_000_000, 60_000_000_000, 100_000, 64 << 20, 64 << 20, 8 << 20,
    ]

    /// The identity of the folder. The caller checks it before ``run()`` changes anything.
    let identity: FolderIdentity
    private let directory: String
    private let fileSystem: any FileSystem

    /// Reads the identity of a folder in the old format. Blocks the thread.
    ///
    /// - Throws: ``FolderError/otherFormat(directory:version:)`` if the folder waits for a
    ///   recovery, because only the old program reads its plan.
    init(of directory: String, _ fileSystem: any FileSystem) throws {
        self.directory = directory
        self.fileSystem = fileSystem
        identity = try FolderIdentity(
            decoding: DataDirectory.identityBytes(in: directory, fileSystem), format: Self.oldFormat
        )
        guard identity.fencedBy <= identity.epoch,
            try !fileSystem.exists("\(directory)/\(DataDirectory.recoveryPlanName)")
        else {
            throw FolderError.otherFormat(directory: directory, version: UInt64(Self.oldFormat))
        }
    }

    /// Migrates the folder. Blocks the thread until the result is durable.
    func run() throws(FileError) {
        if isPlanted(.identityMigratedFirst) {
            try DataDirectory.write(identity, in: directory, fileSystem: fileSystem, keys: nil)
        }
        // A copy from an interrupted migration is written again, because it may not be durable.
        if let copy = try readCopy() {
            try DirectoryFile.write(copy, in: directory, fileSystem: fileSystem)
        }
        try DataDirectory.write(identity, in: directory, fileSystem: fileSystem, keys: nil)
    }

    /// Returns the copy of the directory, from either format; nil if it is missing or damaged.
    private func readCopy() throws(FileError) -> Directory? {
        let content: CheckedFile.Content<OldCopy> = try DirectoryFile.file.read(
            from: directory, fileSystem)
        if case .whole(let old) = content { return old.directory }
        return try DirectoryFile.read(from: directory, fileSystem: fileSystem)
    }

    /// Returns the digest that release 0.1 had for the `--cluster` list with today's `digest`.
    ///
    /// A migrated cluster keeps the old digest. All members must have the same digest, and a node
    /// that has joined does not know the list.
    static func oldListDigest(_ digest: UInt64) -> UInt64 {
        oldSessionBounds.reduce(into: Digest(value: digest)) { $0.combine($1) }.value
    }
}

/// A copy of the directory from release 0.1, which ends after the tablets.
private struct OldCopy: WireValue {
    let directory: Directory
    private let bytes: Bytes

    init(from reader: inout ByteReader) throws(DecodingError) {
        bytes = reader.rest()
        var writer = ByteWriter()
        writer.raw(bytes.array)
        writer.list([DrillRecord]())
        ClusterLogic(.first).encode(to: &writer)
        writer.lengthPrefixed(Bytes())  // The later fields.
        directory = try Directory(decoding: Bytes(writer.take()))
    }

    func encode(to writer: inout ByteWriter) { writer.raw(bytes.array) }
}
