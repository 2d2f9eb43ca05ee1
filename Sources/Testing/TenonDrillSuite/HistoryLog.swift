import Foundation
import TenonChecker
import TenonHistory
import TenonLocalCluster
import TenonSecurity

/// The history of a run. The hash covers the lines of the history file, even if no file is written.
struct HistoryLog {
    private let hash: RunningDigest
    private let file: FileHandle?

    /// - Parameter path: the path of the history file; nil to compute only the hash.
    init(path: String?) throws {
        hash = try RunningDigest()
        guard let path else {
            file = nil
            return
        }
        guard FileManager.default.createFile(atPath: path, contents: nil),
            let handle = FileHandle(forWritingAtPath: path)
        else { throw ClusterError.system(call: "create", path: path, message: "cannot be written") }
        file = handle
    }

    mutating func append(_ operations: [HistoryOperation]) throws {
        let bytes = HistoryFile.encode(operations)
        try hash.append(bytes)
        try file?.write(contentsOf: Data(bytes))
    }

    /// Returns the SHA-256 of all lines, in hexadecimal digits.
    func digest() -> String { hash.sha256.hexadecimalText }
}
