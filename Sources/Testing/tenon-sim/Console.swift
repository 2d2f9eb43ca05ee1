import Foundation

/// Writes lines without a buffer, so that a reader of the pipe or file sees each line at once.
enum Console {
    /// Writes a result to standard output.
    static func say(_ line: String) throws {
        try FileHandle.standardOutput.write(contentsOf: Data((line + "\n").utf8))
    }

    /// Writes a note about the progress to standard error.
    static func note(_ line: String) throws {
        try FileHandle.standardError.write(contentsOf: Data((line + "\n").utf8))
    }
}
