package import TenonCore
package import TenonWire

/// The epoch, which separates the nodes that took part in a recovery from all other nodes (Rule
/// C10).
extension FolderIdentity {
    /// Returns `nodes` without the nodes that a recovery declared lost. The directory lists a lost
    /// node until other nodes have replaced its replicas.
    package func withoutLost(_ nodes: [Directory.Node]) -> [Directory.Node] {
        lost.isEmpty ? nodes : nodes.filter { !lost.contains($0.id) }
    }
}

extension DataDirectory {
    /// Lets a stopped node serve again in its own epoch. The operator confirms that no recovery
    /// took place, and that the node with the higher epoch was a copy. Blocks the thread.
    ///
    /// - Returns: the higher epoch, which the folder now forgets; nil if the folder has none.
    package static func dismissFence(
        in directory: String, fileSystem: any FileSystem, masterKey: (any KeyProvider)? = nil
    ) throws(FolderError) -> Epoch? {
        guard var folder = try openStopped(directory, fileSystem: fileSystem, masterKey: masterKey)
        else {
            throw .damaged(path: directory + "/node", reason: "the file does not exist")
        }
        var identity = folder.identity
        let dismissed = identity.fencedBy
        guard dismissed > identity.epoch else { return nil }
        identity.fencedBy = Epoch(0)
        do throws(FileError) {
            try folder.save(identity)
        } catch {
            throw .file(error)
        }
        return dismissed
    }
}
