import FoundationEssentials
import Glibc
import TenonCore

/// A backup in a folder, which only its owner can read. The calls block their thread.
struct FolderTarget: BackupTarget {
    private static let temporarySuffix = ".new"

    /// The absolute path.
    let description: String

    init(_ path: String) {
        let absolute =
            path.hasPrefix("/") ? path : FileManager.default.currentDirectoryPath + "/" + path
        description =
            "/" + absolute.split(separator: "/").filter { $0 != "." }.joined(separator: "/")
    }

    func write(_ name: String, _ bytes: Bytes) throws {
        let path = description + "/" + name
        let (folder, temporary) = (FolderTarget.parent(of: path), path + Self.temporarySuffix)
        // Only a new backup creates its folder. Otherwise, the agent could fill the empty mount
        // point of a disk that is away.
        if folder != description || name == BackupLabel.name { try create(folder) }
        do {
            try with(temporary, O_WRONLY | O_CREAT | O_TRUNC) { try store(bytes, in: $0, path) }
            try require(unsafe rename(temporary, path) == 0, "rename", path)
        } catch {
            _ = unsafe unlink(temporary)
            throw error
        }
        try sync(folder)
    }

    private func store(_ bytes: Bytes, in file: Int32, _ path: String) throws {
        var done = 0
        while done < bytes.count {
            let count = unsafe bytes[done..<bytes.count].withUnsafeBytes {
                unsafe Glibc.write(file, $0.baseAddress, $0.count)
            }
            try require(count > 0 || errno == EINTR, "write", path)
            done += max(0, count)
        }
        try require(fsync(file) == 0, "sync", path)
        // On a node's machine, the file must not push the node's tables out of the page cache.
        _ = posix_fadvise(file, 0, 0, POSIX_FADV_DONTNEED)
    }

    func read(_ name: String, from offset: Int, count: Int) throws -> Bytes? {
        let path = description + "/" + name
        guard unsafe access(path, F_OK) == 0 || errno != ENOENT else { return nil }
        return try with(path, O_RDONLY) { file in
            let size = lseek(file, 0, SEEK_END)
            try require(size >= 0, "read", path)
            let wanted = max(0, min(count, size - offset))
            let bytes = try unsafe [UInt8](unsafeUninitializedCapacity: wanted) { room, done in
                while done < wanted, let start = room.baseAddress {
                    let read = unsafe pread(file, start + done, wanted - done, offset + done)
                    try require(read >= 0 || errno == EINTR, "read", path)
                    if read == 0 { break }
                    done += max(0, read)
                }
            }
            return Bytes(bytes)
        }
    }

    func list(_ folder: String) throws -> [String] {
        let path = description + "/" + folder
        guard unsafe access(path, F_OK) == 0 || errno != ENOENT else { return [] }
        do {
            return try FileManager.default.contentsOfDirectory(atPath: path).sorted()
                .map { folder + "/" + $0 }
        } catch {
            throw BackupError(.target, "cannot list \(path): \(error)")
        }
    }

    func remove(_ name: String) throws {
        let path = description + "/" + name
        try require(unsafe unlink(path) == 0 || errno == ENOENT, "remove", path)
        // A certificate of destruction relies on the removal of a key.
        if name.hasPrefix(WrappedKeyFile.name + "/") { try sync(FolderTarget.parent(of: path)) }
    }

    private func create(_ folder: String) throws {
        guard unsafe mkdir(folder, 0o700) == 0 else {
            return try require(errno == EEXIST, "create", folder)
        }
        try sync(FolderTarget.parent(of: folder))
    }

    private func sync(_ folder: String) throws {
        try with(folder, O_RDONLY | O_DIRECTORY) { try require(fsync($0) == 0, "sync", folder) }
    }

    private func with<Result>(_ path: String, _ flags: Int32, _ body: (Int32) throws -> Result)
        throws -> Result
    {
        let file = unsafe open(path, flags | O_CLOEXEC, 0o600)
        try require(file >= 0, "open", path)
        defer { close(file) }
        return try body(file)
    }

    private func require(_ hasSucceeded: Bool, _ action: String, _ path: String) throws {
        guard !hasSucceeded else { return }
        let reason = unsafe String(cString: strerror(errno))
        throw BackupError(.target, "cannot \(action) \(path): \(reason)")
    }

    private static func parent(of path: String) -> String {
        "/" + path.split(separator: "/").dropLast().joined(separator: "/")
    }
}
