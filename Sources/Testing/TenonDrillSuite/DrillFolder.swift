import FoundationEssentials
import TenonLocalCluster

/// The place of a drill's temporary cluster, whose nodes need a disk.
package enum DrillFolder {
    /// Returns the first of the folders that is on a disk; nil if all are in memory or read-only.
    package static func onDisk(
        among folders: [String] = [FileManager.default.temporaryDirectory.path, "/var/tmp"]
    ) -> String? {
        // A missing first folder is created with the cluster.
        folders.first {
            !LocalFile.isVolatile($0)
                && ($0 == folders.first || FileManager.default.isWritableFile(atPath: $0))
        }
    }
}
