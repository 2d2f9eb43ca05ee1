internal import CTenon
internal import Foundation

/// File operations of a local cluster. Each error names the operation and the path.
package enum LocalFile {
    package static func read(_ path: String) throws(ClusterError) -> String {
        do {
            return try String(contentsOfFile: path, encoding: .utf8)
        } catch {
            throw .system(call: "read", path: path, message: reason(of: error))
        }
    }

    /// Replaces the file atomically: a reader sees either the old text or the new text.
    package static func write(_ text: String, to path: String) throws(ClusterError) {
        do {
            try Data(text.utf8).write(to: URL(fileURLWithPath: path), options: .atomic)
        } catch {
            throw .system(call: "write", path: path, message: reason(of: error))
        }
    }

    /// Whether a path is on a file system in memory, where a sync costs nothing.
    package static func isVolatile(_ path: String) -> Bool { unsafe ctenon_is_volatile(path) == 1 }

    /// Creates a folder and its missing parent folders.
    package static func makeFolder(_ path: String) throws(ClusterError) {
        do {
            try FileManager.default.createDirectory(
                atPath: path, withIntermediateDirectories: true)
        } catch {
            throw .system(call: "make folder", path: path, message: reason(of: error))
        }
    }

    package static func exists(_ path: String) -> Bool {
        FileManager.default.fileExists(atPath: path)
    }

    /// Removes a file, or a folder with its content. Does nothing if the path does not exist.
    package static func remove(_ path: String) throws(ClusterError) {
        guard exists(path) else { return }
        do {
            try FileManager.default.removeItem(atPath: path)
        } catch {
            throw .system(call: "remove", path: path, message: reason(of: error))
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

    private static func reason(of error: any Error) -> String {
        let cocoa = error as NSError
        let underlying = cocoa.userInfo[NSUnderlyingErrorKey] as? NSError
        return (underlying ?? cocoa).localizedDescription
    }
}
