internal import CTenon
internal import FoundationEssentials
internal import Glibc

/// Starts the processes of local clusters and drills. They can outlive this process, which the
/// children of swift-subprocess cannot.
package enum ProcessLauncher {
    /// Returns the path of this process's own program, which the nodes also run.
    package static func ownExecutable() throws(ClusterError) -> String {
        do {
            return try FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/exe")
        } catch {
            throw .system(call: "readlink", path: "/proc/self/exe", message: "\(error)")
        }
    }

    /// Returns the path of the program `tenon`, for processes that run another program, such as
    /// tests. The path comes from the environment variable `TENON_BINARY`. Without this variable,
    /// the method returns the first `tenon` in the PATH.
    static func installedProgram() throws(ClusterError) -> String {
        let environment = ProcessInfo.processInfo.environment
        if let path = environment["TENON_BINARY"] { return LocalFile.absolute(path) }
        let folders = (environment["PATH"] ?? "").split(separator: ":")
        let paths = folders.map { "\($0)/tenon" }
        guard let path = paths.first(where: FileManager.default.isExecutableFile) else {
            throw .noProgram
        }
        return path
    }

    /// Starts `executable` in a session of its own, and appends its output to the file `log`.
    package static func launch(
        _ executable: String, arguments: [String], log: String
    ) throws(ClusterError) -> ProcessIdentity {
        let pid = spawn(executable, arguments: arguments, log: log)
        guard pid > 0 else {
            throw .system(
                call: "start", path: executable, message: unsafe String(cString: strerror(-pid)))
        }
        // A child that has already ended remains a zombie until it is reaped, so `/proc` still has
        // its start time.
        guard let identity = ProcessIdentity(runningAs: pid) else {
            throw .system(call: "read", path: "/proc/\(pid)/stat", message: "no such process")
        }
        return identity
    }

    private static func spawn(_ executable: String, arguments: [String], log: String) -> Int32 {
        var words = unsafe ([executable] + arguments).map { unsafe strdup($0) } + [nil]
        defer { unsafe words.forEach { unsafe free($0) } }
        return unsafe ctenon_spawn_detached(executable, &words, log)
    }
}
