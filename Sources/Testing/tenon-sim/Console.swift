import SystemPackage

/// Writes lines without a buffer, so that a reader of the pipe or file sees each line at once.
enum Console {
    /// Writes a result to standard output.
    static func say(_ line: String) throws {
        try FileDescriptor.standardOutput.writeAll((line + "\n").utf8)
    }

    /// Writes a note about the progress to standard error.
    static func note(_ line: String) throws {
        try FileDescriptor.standardError.writeAll((line + "\n").utf8)
    }
}
