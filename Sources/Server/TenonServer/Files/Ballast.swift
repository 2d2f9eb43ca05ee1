import CTenon
internal import Glibc
import TenonCore

/// Disk space that a node keeps from other programs, so that deletes can still free a disk that
/// these programs have filled (Rule L6).
///
/// The space is a file without a name, so it ends with the process and is in no copy of the folder.
/// A write that finds no space gets it in steps, which leave little to a program that still writes.
/// All calls may wait for the disk.
final class Ballast: Sendable {
    private static let stepBytes = 1 << 20
    /// `O_TMPFILE`, which Swift's Glibc module lacks.
    private static let unnamed = 0o20_000_000 | O_DIRECTORY

    private let folder: String
    private let logFolder: String
    private let file = Locked<(descriptor: Int32, bytes: Int)>((-1, 0))

    init(in folder: String, logFolder: String) {
        (self.folder, self.logFolder) = (folder, logFolder)
    }

    deinit { file.withLock { if $0.descriptor >= 0 { _ = close($0.descriptor) } } }

    var bytes: Int { file.withLock { $0.bytes } }

    /// Returns the free space of the disk with the ballast; a negated `errno` after an error.
    func freeBytes(at path: String) -> Int64 {
        file.withLock { file in
            let free = unsafe ctenon_free_bytes(path)
            return free < 0 ? free : free + Int64(file.bytes)
        }
    }

    /// Follows the node's reserve, of which an eighth stays free for small files.
    func follow(reserve: Int) {
        let spare = reserve / 8
        file.withLock { file in
            let available = file.bytes + Int(unsafe ctenon_free_bytes(folder))
            let wanted = min(reserve, available) - spare
            if file.bytes >= reserve, ftruncate(file.descriptor, off_t(reserve - spare)) == 0 {
                file.bytes = reserve - spare
            }
            guard wanted > file.bytes + spare else { return }
            if file.descriptor < 0 {
                file.descriptor = unsafe open(folder, Self.unnamed | O_RDWR | O_CLOEXEC, 0o600)
            }
            // A file system can lack these calls, or only pretend to allocate.
            _ = ctenon_allocate(file.descriptor, 0, Int64(wanted))
            var figures = stat()
            guard unsafe fstat(file.descriptor, &figures) == 0 else { return }
            file.bytes = min(Int(figures.st_size), Int(figures.st_blocks) * 512)
        }
    }

    /// Frees a step for a call on `path` that has failed with `number`. Returns whether the call is
    /// worth repeating. The log gets nothing, because it would only prepare further segments.
    func yields(to path: String, after number: Int32) -> Bool {
        guard number == ENOSPC || number == EDQUOT, !path.hasPrefix(logFolder + "/") else {
            return false
        }
        return file.withLock { file in
            let rest = max(0, file.bytes - Self.stepBytes)
            guard file.bytes > 0, ftruncate(file.descriptor, off_t(rest)) == 0 else { return false }
            file.bytes = rest
            // A journal frees the blocks only with its next commit.
            _ = fsync(file.descriptor)
            return true
        }
    }
}
