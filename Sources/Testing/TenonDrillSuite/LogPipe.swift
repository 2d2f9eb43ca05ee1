import Glibc
import TenonLocalCluster

/// A named pipe for the standard error of a node, as a collector of logs would provide it.
final class LogPipe {
    let path: String
    private let file: String
    private let descriptor: Int32
    private var received: [UInt8] = []

    /// Creates the pipe beside the node's usual log file.
    init(copyingTo file: String) throws(ClusterError) {
        let path = file + ".pipe"
        try LocalFile.remove(path)
        let descriptor =
            unsafe mkfifo(path, 0o600) == 0 ? open(path, O_RDWR | O_NONBLOCK | O_CLOEXEC) : -1
        guard descriptor >= 0 else {
            throw .system(
                call: "mkfifo", path: path, message: unsafe String(cString: strerror(errno)))
        }
        self.path = path
        self.file = file
        self.descriptor = descriptor
    }

    deinit {
        close(descriptor)
        unsafe unlink(path)
    }

    /// Fills the pipe with zeros, so that the node's next write blocks.
    func fill() {
        for count in [4_096, 1] {
            let zeros = [UInt8](repeating: 0, count: count)
            while unsafe write(descriptor, zeros, count) > 0 { continue }
        }
    }

    /// Empties the pipe, and returns all text that the node has written so far.
    func readAll() -> String {
        var piece = [UInt8](repeating: 0, count: 64 << 10)
        while case let count = unsafe read(descriptor, &piece, piece.count), count > 0 {
            received += piece[..<count].filter { $0 != 0 }
        }
        return String(decoding: received, as: UTF8.self)
    }

    /// Appends the text to the usual log file. The node must have ended.
    func copyToFile() throws(ClusterError) {
        try LocalFile.write(LocalFile.read(file) + readAll(), to: file)
    }
}
