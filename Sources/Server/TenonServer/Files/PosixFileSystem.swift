import CTenon
internal import Glibc
internal import Synchronization
package import TenonCore

/// The file system of this machine. Except for closing (``FileCloser``), all system calls on data
/// files are in this file.
///
/// A call that a signal interrupts is repeated, except `close` and `fdatasync`. After a short
/// write, the rest is written. A short read means the end of the file.
package struct PosixFileSystem: FileSystem {
    private let ballast: Ballast?
    private let tables: TableDescriptors

    /// Creates a file system for a tool, which fits into the usual limit of descriptors.
    package init() { self.init(ballast: nil) }

    /// - Parameters:
    ///   - ballast: the space that calls use if the disk is full.
    ///   - tableDescriptors: the number of tables that have a descriptor at a time.
    init(ballast: Ballast?, tableDescriptors: Int = 256) {
        self.ballast = ballast
        tables = TableDescriptors(countMax: tableDescriptors) { path throws(FileError) in
            try PosixFileSystem.open(path, .read, ballast)
        }
    }

    package func open(_ path: String, _ mode: OpenMode) throws(FileError) -> any File {
        guard mode == .read, path.hasSuffix(".table") else {
            return try PosixFileSystem.open(path, mode, ballast)
        }
        return try tables.open(path)
    }

    private static func open(
        _ path: String, _ mode: OpenMode, _ ballast: Ballast?
    ) throws(FileError) -> any File {
        let flags =
            switch mode {
            case .read: O_RDONLY | O_CLOEXEC
            case .readWrite: O_RDWR | O_CLOEXEC
            case .create: O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC
            }
        let descriptor = try retrying("open", path, ballast) {
            unsafe Glibc.open(path, flags, 0o600)
        }
        return PosixFile(descriptor: descriptor, path: path, ballast)
    }

    package func createDirectory(_ path: String) throws(FileError) {
        if try exists(path) { return }
        if let slash = path.lastIndex(of: "/"), slash > path.startIndex {
            try createDirectory(String(path[..<slash]))
        }
        do {
            _ = try retrying("mkdir", path, ballast) { unsafe mkdir(path, 0o700) }
        } catch  where error.reason == .alreadyExists {
            // Another process created the folder after the check.
        }
    }

    package func list(_ path: String) throws(FileError) -> [String] {
        guard let directory = unsafe opendir(path) else { throw lastError("opendir", path) }
        defer { unsafe closedir(directory) }
        var names: [String] = []
        while true {
            errno = 0
            guard let entry = unsafe readdir(directory) else {
                if errno != 0 { throw lastError("readdir", path) }
                break
            }
            let name = unsafe withUnsafePointer(to: &entry.pointee.d_name) {
                unsafe String(cString: UnsafeRawPointer($0).assumingMemoryBound(to: CChar.self))
            }
            if name != "." && name != ".." { names.append(name) }
        }
        return names.sorted { $0.utf8.lexicographicallyPrecedes($1.utf8) }
    }

    package func exists(_ path: String) throws(FileError) -> Bool {
        var information = stat()
        if unsafe lstat(path, &information) == 0 { return true }
        if errno == ENOENT || errno == ENOTDIR { return false }
        throw lastError("stat", path)
    }

    package func remove(_ path: String) throws(FileError) {
        try tables.keepOpen(path)
        _ = try retrying("unlink", path) { unsafe unlink(path) }
    }

    package func removeTree(_ path: String) throws(FileError) {
        // A list of folders instead of recursion, because a deep tree could exhaust the stack.
        guard try exists(path) else { return }
        var folders = [path]
        var emptied: [String] = []
        while let folder = folders.popLast() {
            emptied.append(folder)
            for name in try list(folder) {
                let child = folder + "/" + name
                if try isDirectory(child) { folders.append(child) } else { try remove(child) }
            }
        }
        for folder in emptied.reversed() {
            _ = try retrying("rmdir", folder) { unsafe rmdir(folder) }
        }
    }

    package func rename(_ from: String, to: String) throws(FileError) {
        try tables.keepOpen(from)
        _ = try retrying("rename", from, ballast) { unsafe Glibc.rename(from, to) }
    }

    package func link(_ from: String, to: String) throws(FileError) {
        _ = try retrying("link", to, ballast) { unsafe Glibc.link(from, to) }
    }

    package func syncDirectory(_ path: String) throws(FileError) {
        let descriptor = try retrying("open", path) {
            unsafe Glibc.open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        }
        defer { _ = close(descriptor) }
        _ = try retrying("fsync", path) { fsync(descriptor) }
    }

    package func freeBytes(at path: String) throws(FileError) -> Int {
        let free = unsafe ballast?.freeBytes(at: path) ?? ctenon_free_bytes(path)
        guard free >= 0 else { throw fileError(Int32(-free), "statfs", path) }
        return Int(free)
    }

    package func lock(_ path: String) throws(FileError) -> (any FileLock)? {
        let descriptor = try retrying("open", path) {
            unsafe Glibc.open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
        }
        while flock(descriptor, LOCK_EX | LOCK_NB) != 0 {
            if errno == EINTR { continue }
            let isTaken = errno == EWOULDBLOCK
            let failure = lastError("flock", path)
            _ = close(descriptor)
            if isTaken { return nil }
            throw failure
        }
        return PosixLock(descriptor: descriptor)
    }

    /// Whether the file system of `path` loses all data at power-off.
    package func isVolatile(_ path: String) throws(FileError) -> Bool {
        let answer = unsafe ctenon_is_volatile(path)
        guard answer >= 0 else { throw fileError(-answer, "statfs", path) }
        return answer == 1
    }

    private func isDirectory(_ path: String) throws(FileError) -> Bool {
        var information = stat()
        guard unsafe lstat(path, &information) == 0 else { throw lastError("stat", path) }
        return information.st_mode & S_IFMT == S_IFDIR
    }
}

/// An open file of this machine. Any thread may use it, because each call names its offset.
private final class PosixFile: File {
    private let descriptor: Int32
    let path: String
    private let ballast: Ballast?
    /// False once the file system has refused `RWF_NOWAIT`, which it then always does.
    private let canReadWithoutWaiting = Atomic(true)

    init(descriptor: Int32, path: String, _ ballast: Ballast?) {
        self.ballast = ballast
        self.descriptor = descriptor
        self.path = path
    }

    deinit { FileCloser.close(descriptor) }

    func read(at offset: Int, count: Int) throws(FileError) -> [UInt8] {
        precondition(offset >= 0 && count >= 0, "reading \(count) B at \(offset) of \(path)")
        guard count > 0 else { return [] }
        var failure: FileError?
        let bytes = unsafe [UInt8](unsafeUninitializedCapacity: count) { target, filled in
            guard let start = target.baseAddress else { return }
            while filled < count {
                let step = unsafe pread(
                    descriptor, start + filled, count - filled, off_t(offset + filled))
                if step > 0 { filled += step }
                if step == 0 { break }
                if step < 0, errno != EINTR {
                    failure = lastError("read", path)
                    break
                }
            }
        }
        if let failure { throw failure }
        return bytes
    }

    func readWithoutWaiting(at offset: Int, count: Int) -> [UInt8]? {
        precondition(offset >= 0 && count >= 0, "reading \(count) B at \(offset) of \(path)")
        guard count > 0 else { return [] }
        guard canReadWithoutWaiting.load(ordering: .relaxed) else { return nil }
        let bytes = unsafe [UInt8](unsafeUninitializedCapacity: count) { target, filled in
            guard let start = target.baseAddress else { return }
            let result = unsafe ctenon_read_without_waiting(
                descriptor, start, count, Int64(offset))
            if result == -EOPNOTSUPP { canReadWithoutWaiting.store(false, ordering: .relaxed) }
            filled = max(0, Int(result))
        }
        return bytes.count == count ? bytes : nil
    }

    func beginWriteback(_ part: Range<Int>) throws(FileError) {
        let result = ctenon_begin_writeback(
            descriptor, Int64(part.lowerBound), Int64(part.count))
        guard result == 0 else { throw fileError(-result, "sync_file_range", path) }
    }

    func awaitWriteback(_ part: Range<Int>) throws(FileError) {
        let result = ctenon_await_writeback(
            descriptor, Int64(part.lowerBound), Int64(part.count))
        guard result == 0 else { throw fileError(-result, "sync_file_range", path) }
    }

    func dropFromCache(_ part: Range<Int>) throws(FileError) {
        // For the kernel, a length of 0 means the rest of the file.
        guard !part.isEmpty else { return }
        let failure = posix_fadvise(
            descriptor, off_t(part.lowerBound), off_t(part.count), POSIX_FADV_DONTNEED)
        guard failure == 0 else { throw fileError(failure, "posix_fadvise", path) }
    }

    func write(_ bytes: [UInt8], at offset: Int) throws(FileError) {
        precondition(offset >= 0, "writing at \(offset) of \(path)")
        var done = 0
        while done < bytes.count {
            let step = unsafe bytes.withUnsafeBytes { source in
                guard let start = source.baseAddress else { return 0 }
                return unsafe pwrite(
                    descriptor, start + done, bytes.count - done, off_t(offset + done))
            }
            if step > 0 { done += step }
            // A write of 0 bytes without an error would repeat forever.
            if step == 0 { throw fileError(EIO, "write", path) }
            if step < 0 { try prepareRetry("write", path, ballast) }
        }
    }

    func writeUncached(_ bytes: [UInt8], at offset: Int) throws(FileError) {
        let done = Int(unsafe ctenon_write_uncached(descriptor, bytes, bytes.count, Int64(offset)))
        guard done >= 0 else { throw fileError(Int32(-done), "write", path) }
        if done < bytes.count { try write(Array(bytes[done...]), at: offset + done) }
    }

    func writeZeros(_ part: Range<Int>) throws(FileError) {
        let done = Int(ctenon_write_zeros(descriptor, Int64(part.lowerBound), part.count))
        guard done >= 0 else { throw fileError(Int32(-done), "write", path) }
        try write([UInt8](repeating: 0, count: part.count - done), at: part.lowerBound + done)
    }

    func sync() throws(FileError) {
        // Never repeated after a failure: the kernel may have dropped the pages. The next call
        // would then report success although the data is gone (Rule L6).
        guard fdatasync(descriptor) == 0 else { throw lastError("fdatasync", path) }
    }

    func size() throws(FileError) -> Int {
        var information = stat()
        guard unsafe fstat(descriptor, &information) == 0 else { throw lastError("stat", path) }
        return Int(information.st_size)
    }

    func truncate(to size: Int) throws(FileError) {
        _ = try retrying("truncate", path) { ftruncate(descriptor, off_t(size)) }
    }
}

/// A flock(2) lock on a separate file. The lock ends with this object.
private final class PosixLock: FileLock {
    private let descriptor: Int32
    init(descriptor: Int32) { self.descriptor = descriptor }

    deinit {
        // A child that is just starting has a copy of the descriptor, which would keep the lock.
        _ = flock(descriptor, LOCK_UN)
        _ = close(descriptor)
    }
}

private func retrying(
    _ call: String, _ path: String, _ ballast: Ballast? = nil, _ body: () -> Int32
) throws(FileError) -> Int32 {
    while true {
        let result = body()
        if result >= 0 { return result }
        try prepareRetry(call, path, ballast)
    }
}

/// Throws the error of the last call, unless a repetition can succeed.
private func prepareRetry(_ call: String, _ path: String, _ ballast: Ballast?) throws(FileError) {
    let number = errno
    if number == EINTR || ballast?.yields(to: path, after: number) == true { return }
    throw fileError(number, call, path)
}

private func lastError(_ call: String, _ path: String) -> FileError {
    fileError(errno, call, path)
}

private func fileError(_ number: Int32, _ call: String, _ path: String) -> FileError {
    let reason: FileError.Reason =
        switch number {
        case ENOENT, ENOTDIR: .notFound
        case EEXIST: .alreadyExists
        case ENOSPC, EDQUOT: .noSpace
        case EMFILE, ENFILE: .noDescriptor
        case EACCES, EPERM, EROFS: .permissionDenied
        default: .system(errno: number)
        }
    return FileError(reason, call: call, path: path)
}
