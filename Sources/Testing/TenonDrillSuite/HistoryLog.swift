import SystemPackage
import TenonChecker
import TenonHistory
import TenonLocalCluster
import TenonSecurity

/// The history of a run. The hash covers the lines of the history file, even if no file is written.
final class HistoryLog {
    private let hash: RunningDigest
    private let file: FileDescriptor?

    /// - Parameter path: the path of the history file; nil to compute only the hash.
    init(path: String?) throws {
        hash = try RunningDigest()
        file = try path.map { path in
            do {
                return try unsafe FileDescriptor.open(
                    path, .writeOnly, options: [.create, .truncate, .closeOnExec],
                    permissions: FilePermissions(rawValue: 0o666))
            } catch {
                throw ClusterError.system(call: "create", path: path, message: "\(error)")
            }
        }
    }

    deinit { try? file?.close() }

    func append(_ operations: [HistoryOperation]) throws {
        let bytes = HistoryFile.encode(operations)
        try hash.append(bytes)
        try file?.writeAll(bytes)
    }

    /// Returns the SHA-256 of all lines, in hexadecimal digits.
    func digest() -> String { hash.sha256.hexadecimalText }
}
