import Glibc
import TenonLocalCluster

/// Keeps a built-in drill of a running local cluster apart from all other drills.
///
/// Such a drill may destroy any keyspace, so it locks a file. The lock ends with the process.
package enum LocalDrillLock {
    /// Takes the lock of the cluster in `folder`.
    ///
    /// - Parameter isShared: true for a ``DeployedDrill``, whose record excludes its own kind.
    package static func take(in folder: String, isShared: Bool = false) throws {
        guard LocalCluster.runs(in: folder) else { return }
        let path = folder + "/drill.lock"
        let file = unsafe open(path, O_RDONLY | O_CREAT | O_CLOEXEC, 0o644)
        guard file >= 0 else {
            throw ClusterError.system(call: "open", path: path, message: "cannot be written")
        }
        guard flock(file, (isShared ? LOCK_SH : LOCK_EX) | LOCK_NB) == 0 else {
            close(file)
            throw ClusterError.badSetting("another drill runs in \(folder): wait for its end")
        }
    }
}
