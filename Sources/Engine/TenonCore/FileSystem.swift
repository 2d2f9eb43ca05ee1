/// The files that the engine reads and writes. The server provides real files. The simulator
/// provides a disk that crashes, tears writes, damages data and fills up.
///
/// All calls except ``File/readWithoutWaiting(at:count:)`` may wait for the disk, so the event loop
/// of a node never makes them (Rule S9). The server makes them on its log and job threads, and the
/// simulator within a simulated step.
package protocol FileSystem: Sendable {
    /// Opens `path` in the given mode.
    func open(_ path: String, _ mode: OpenMode) throws(FileError) -> any File
    /// Creates a folder and all missing parent folders. An existing folder is no error. The new
    /// folder is durable after a sync of its parent folder.
    func createDirectory(_ path: String) throws(FileError)
    /// Returns the names in a folder, sorted by their bytes.
    func list(_ path: String) throws(FileError) -> [String]
    func exists(_ path: String) throws(FileError) -> Bool
    /// Removes a file. The removal is durable after a sync of the file's folder.
    func remove(_ path: String) throws(FileError)
    /// Removes a folder with its content. A missing folder is no error.
    func removeTree(_ path: String) throws(FileError)
    /// Renames a file or folder, and replaces a file that has the new name. After a crash, the
    /// rename has happened completely or not at all. The rename is durable after a sync of the
    /// folder.
    func rename(_ from: String, to: String) throws(FileError)
    /// Gives a file a second name (a hard link). The name is durable after a sync of its folder.
    func link(_ from: String, to: String) throws(FileError)
    /// Calls fsync on a folder. The entries of the folder are durable when this returns.
    func syncDirectory(_ path: String) throws(FileError)
    /// Returns the free space on the file system of `path`, in bytes.
    func freeBytes(at path: String) throws(FileError) -> Int
    /// Takes the exclusive lock of the file `path`, and creates the file if necessary. Returns nil
    /// if another process, or another holder in this process, has the lock. The lock ends when the
    /// returned object is released.
    func lock(_ path: String) throws(FileError) -> (any FileLock)?
}

/// The mode in which a file is opened.
package enum OpenMode: Sendable, Hashable {
    /// An existing file, for reading.
    case read
    /// An existing file, for reading and writing.
    case readWrite
    /// A new file, for reading and writing. Opening throws `alreadyExists` if the name is taken.
    case create
}

/// An open file. The file closes when the last reference is released.
package protocol File: AnyObject, Sendable {
    var path: String { get }
    /// Reads up to `count` bytes from `offset`. Returns fewer bytes only at the end of the file.
    func read(at offset: Int, count: Int) throws(FileError) -> [UInt8]
    /// Reads `count` bytes from `offset` if all of them are in memory, and never waits. Returns nil
    /// if the disk is needed or the read fails. ``read(at:count:)`` then reports the error.
    func readWithoutWaiting(at offset: Int, count: Int) -> [UInt8]?
    /// Writes all of `bytes` at `offset`, and extends the file if necessary. ``sync()`` makes the
    /// bytes durable.
    func write(_ bytes: [UInt8], at offset: Int) throws(FileError)
    /// Writes like ``write(_:at:)``, but past the page cache if the file system can do so. No other
    /// thread may use the file during the call.
    func writeUncached(_ bytes: [UInt8], at offset: Int) throws(FileError)
    /// Writes zeros like ``writeUncached(_:at:)``.
    func writeZeros(_ part: Range<Int>) throws(FileError)
    /// Asks the disk to start writing a part of the file, so that ``sync()`` has less to do later.
    /// The call makes nothing durable.
    func beginWriteback(_ part: Range<Int>) throws(FileError)
    /// Waits until the disk has written a part of the file. The call makes nothing durable.
    func awaitWriteback(_ part: Range<Int>) throws(FileError)
    /// Calls fdatasync. All earlier writes to the file are durable when this returns.
    func sync() throws(FileError)
    /// Asks the kernel to drop a part of the file from the page cache. The kernel loses no unsynced
    /// write, so the content of the file does not change.
    func dropFromCache(_ part: Range<Int>) throws(FileError)
    func size() throws(FileError) -> Int
    func truncate(to size: Int) throws(FileError)
}

extension File {
    /// Writes the bytes through the page cache.
    package func writeUncached(_ bytes: [UInt8], at offset: Int) throws(FileError) {
        try write(bytes, at: offset)
    }

    /// Writes the zeros through the page cache.
    package func writeZeros(_ part: Range<Int>) throws(FileError) {
        try write([UInt8](repeating: 0, count: part.count), at: part.lowerBound)
    }
}

/// A lock on a data folder. The lock ends when the last reference is released.
package protocol FileLock: AnyObject, Sendable {}

/// The failure of a file operation. The caller decides whether the failure ends the process
/// (Rule L6).
package struct FileError: Error, Hashable, Sendable, CustomStringConvertible {
    package enum Reason: Hashable, Sendable {
        case notFound
        case alreadyExists
        /// The disk or the quota is full (ENOSPC or EDQUOT).
        case noSpace
        /// The process or the system has no free file descriptor (EMFILE or ENFILE), so the call
        /// opened no file.
        case noDescriptor
        case permissionDenied
        /// Any other error, for example EIO.
        case system(errno: Int32)
    }

    package var reason: Reason
    /// The name of the failed call: "open", "write", "fdatasync", …
    package var call: String
    package var path: String

    package init(_ reason: Reason, call: String, path: String) {
        self.reason = reason
        self.call = call
        self.path = path
    }

    package var description: String { "\(call) \(path): \(reasonText)" }

    private var reasonText: String {
        switch reason {
        case .notFound: "there is no such file or folder"
        case .alreadyExists: "it exists already"
        case .noSpace: "no space is left on the disk"
        case .noDescriptor: "too many files and connections are open"
        case .permissionDenied: "permission denied"
        case .system(let errno): "the system says errno \(errno)"
        }
    }
}
