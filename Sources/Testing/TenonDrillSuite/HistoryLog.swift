import Foundation
import TenonChecker
import TenonHistory
import TenonLocalCluster

/// The history of a run. The hash covers the lines of the history file, even if no file is written.
struct HistoryLog {
    private var hash = SHA256()
    private let file: FileHandle?

    /// - Parameter path: the path of the history file; nil to compute only the hash.
    init(path: String?) throws(ClusterError) {
        guard let path else {
            file = nil
            return
        }
        guard FileManager.default.createFile(atPath: path, contents: nil),
            let handle = FileHandle(forWritingAtPath: path)
        else { throw .system(call: "create", path: path, message: "cannot be written") }
        file = handle
    }

    mutating func append(_ operations: [HistoryOperation]) throws {
        let bytes = HistoryFile.encode(operations)
        hash.update(bytes)
        try file?.write(contentsOf: Data(bytes))
    }

    /// Returns the SHA-256 of all lines, in hexadecimal digits.
    func digest() -> String { hash.hexadecimalDigest() }
}
