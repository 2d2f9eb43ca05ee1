import FoundationEssentials
import Glibc
package import TenonCore

/// A small file with keys or certificates, which only its owner may read. All calls block.
package struct PrivateFile: Sendable {
    /// The largest file that is read, in bytes.
    private static let bytesMax = 16 << 20

    private let folder: String
    package let path: String

    package init(_ name: String, in folder: String) {
        self.folder = folder
        path = folder + "/" + name
    }

    /// Names a file that is only read.
    package init(path: String) {
        folder = "."
        self.path = path
    }

    /// Whether the file exists. A file in an unreadable folder counts, so that a read explains why.
    package var exists: Bool { unsafe access(path, F_OK) == 0 || errno == EACCES }

    package func read() throws(SecurityError) -> Bytes {
        let descriptor = unsafe open(path, O_RDONLY | O_CLOEXEC)
        if descriptor < 0, errno == EACCES { throw denial() }
        try check(descriptor, "read")
        defer { close(descriptor) }
        var (bytes, piece) = ([UInt8](), [UInt8](repeating: 0, count: 16 << 10))
        while bytes.count <= PrivateFile.bytesMax {
            let count = try check(unsafe Glibc.read(descriptor, &piece, piece.count), "read")
            if count == 0 { return Bytes(bytes) }
            bytes += piece[..<count]
        }
        throw SecurityError("\(path) has more than \(PrivateFile.bytesMax) bytes")
    }

    /// Returns the error for a file that this user may not read, often because root has copied it.
    private func denial() -> SecurityError {
        var status = stat()
        let remedy =
            if unsafe stat(path, &status) != 0 {
                "let user \(geteuid()) enter its folders"
            } else if status.st_uid != geteuid() {
                "it belongs to user \(status.st_uid), so run `sudo chown \(geteuid()) \(path)`"
            } else {
                "run `chmod u+r \(path)`"
            }
        return SecurityError("\(path) cannot be read: Permission denied; \(remedy)")
    }

    /// Reads the file as a list of certificates.
    package func certificates() throws(SecurityError) -> [Certificate] {
        try certificates(in: nil)
    }

    /// Parses `content` as this file's certificates. Reads the file if `content` is nil.
    func certificates(in content: Bytes?) throws(SecurityError) -> [Certificate] {
        try parsed(content: content, [Certificate].init(pem:))
    }

    /// Reads the file as a private key.
    package func key() throws(SecurityError) -> PrivateKey {
        try parsed { bytes throws(SecurityError) in try PrivateKey(pem: Secret(bytes)) }
    }

    private func parsed<Value>(
        content: Bytes? = nil, _ parse: (Bytes) throws(SecurityError) -> Value
    )
        throws(SecurityError) -> Value
    {
        let bytes = if let content { content } else { try read() }
        do { return try parse(bytes) } catch { throw SecurityError("\(path): \(error)") }
    }

    /// Replaces the file durably, and creates its folder. A reader sees the old or the new content.
    package func write(_ bytes: Bytes) throws(SecurityError) {
        do {
            try FileManager.default.createDirectory(
                atPath: folder, withIntermediateDirectories: true,
                attributes: [.posixPermissions: 0o700])
        } catch {
            throw SecurityError("the folder \(folder) cannot be created: \(error)")
        }
        let temporary = PrivateFile(path: path + ".tmp")
        try temporary.remove()
        let descriptor = try check(
            unsafe open(temporary.path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600), "written")
        defer { close(descriptor) }
        try giveToOwnerOfFolder(descriptor)

        var rest = bytes.array
        while !rest.isEmpty {
            rest.removeFirst(try check(unsafe Glibc.write(descriptor, rest, rest.count), "written"))
        }
        try check(fsync(descriptor), "written")
        try replace(by: temporary)
    }

    /// Keeps a file readable for a service if root writes into the service's folder.
    private func giveToOwnerOfFolder(_ descriptor: Int32) throws(SecurityError) {
        guard geteuid() == 0 else { return }
        var status = stat()
        try check(unsafe stat(folder, &status), "written")
        try check(fchown(descriptor, status.st_uid, status.st_gid), "written")
    }

    /// Makes standard output private, if it is a file.
    package static func protectStandardOutput() throws(SecurityError) {
        var status = stat()
        guard unsafe fstat(STDOUT_FILENO, &status) == 0, status.st_mode & S_IFMT == S_IFREG else {
            return
        }
        try PrivateFile(path: "standard output").check(fchmod(STDOUT_FILENO, 0o600), "made private")
    }

    /// Renames `other` to this file, durably.
    package func replace(by other: PrivateFile) throws(SecurityError) {
        try check(unsafe rename(other.path, path), "replaced")
        let descriptor = try check(
            unsafe open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC), "replaced")
        defer { close(descriptor) }
        try check(fsync(descriptor), "replaced")
    }

    /// Removes the file, if it exists.
    package func remove() throws(SecurityError) {
        if exists { try check(unsafe unlink(path), "removed") }
    }

    @discardableResult
    private func check<Result: SignedInteger>(_ result: Result, _ action: String)
        throws(SecurityError) -> Result
    {
        guard result < 0 else { return result }
        let reason = unsafe String(cString: strerror(errno))
        throw SecurityError("\(path) cannot be \(action): \(reason)")
    }
}
