internal import CTenon
import FoundationEssentials
import TenonText

/// File operations of a local cluster. Each error names the operation and the path.
package enum LocalFile {
    package static func read(_ path: String) throws(ClusterError) -> String {
        try perform("read", on: path) { try String(contentsOfFile: path, encoding: .utf8) }
    }

    /// Replaces the file atomically: a reader sees either the old text or the new text.
    package static func write(_ text: String, to path: String) throws(ClusterError) {
        try perform("write", on: path) {
            try Data(text.utf8).write(to: URL(fileURLWithPath: path), options: .atomic)
        }
    }

    /// Whether a path is on a file system in memory, where a sync costs nothing.
    package static func isVolatile(_ path: String) -> Bool { unsafe ctenon_is_volatile(path) == 1 }

    /// Creates a folder and its missing parent folders.
    package static func makeFolder(_ path: String) throws(ClusterError) {
        try perform("make folder", on: path) {
            try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
        }
    }

    package static func exists(_ path: String) -> Bool {
        FileManager.default.fileExists(atPath: path)
    }

    /// Removes a file, or a folder with its content. Does nothing if the path does not exist.
    package static func remove(_ path: String) throws(ClusterError) {
        guard exists(path) else { return }
        try perform("remove", on: path) { try FileManager.default.removeItem(atPath: path) }
    }

    /// Moves a file or a folder.
    package static func move(_ path: String, to other: String) throws {
        try FileManager.default.moveItem(atPath: path, toPath: other)
    }

    /// Returns the regular files in a folder and its subfolders, with their sizes.
    package static func files(under folder: String) throws -> [(path: String, bytes: Int)] {
        guard exists(folder) else { return [] }
        return try FileManager.default.subpathsOfDirectory(atPath: folder).compactMap { name in
            let attributes = try FileManager.default.attributesOfItem(atPath: folder + "/" + name)
            guard attributes[.type] as? FileAttributeType == .typeRegular else { return nil }
            return (folder + "/" + name, Int(attributes[.size] as? UInt ?? 0))
        }
    }

    /// Returns the last lines of a text file, without empty lines; empty if the file cannot be
    /// read.
    package static func tail(_ path: String, lines: Int) -> String {
        guard let text = try? read(path) else { return "" }
        return text.split(separator: "\n").suffix(lines).joined(separator: "\n")
    }

    /// Returns the absolute form of `path`. Files that other processes read need absolute paths,
    /// because each process can have another working directory.
    package static func absolute(_ path: String) -> String {
        URL(fileURLWithPath: path).standardizedFileURL.path
    }

    private static func perform<Value>(_ call: String, on path: String, _ body: () throws -> Value)
        throws(ClusterError) -> Value
    {
        do {
            return try body()
        } catch {
            throw .system(call: call, path: path, message: error.fileProblem)
        }
    }
}
