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

extension Node {
    /// Ends this node if a member of its cluster has a higher epoch. The higher epoch shows that a
    /// recovery has continued without this node.
    ///
    /// Only a member can end this node, because any client can learn the cluster ID and the epoch.
    /// A copy of a member's folder cannot end this node while the member itself still answers.
    ///
    /// - Returns: the reason to refuse the peer; nil if the peer's epoch is not higher.
    func cutOff(by hello: PeerHello, now: Instant) -> String? {
        let peer = hello.identity
        guard identity.cluster != .none, peer.cluster == identity.cluster,
            peer.epoch > identity.epoch, !isPlanted(.epochFenceOff)
        else { return nil }
        if let doubt = doubt(about: hello, now: now), !isPlanted(.strangerEndsNode) {
            reached(.higherEpochDoubted)
            return "epoch \(peer.epoch) is not believed: \(doubt)"
        }
        identity.fencedBy = max(identity.fencedBy, peer.epoch)
        let reason =
            "node \(peer.node) is in epoch \(peer.epoch), this node in epoch \(identity.epoch): a "
            + "recovery went on without this node; the next start says what to do"
        effects.halt = reason
        effects.isHaltFinal = true
        return reason
    }

    /// Returns the reason why `hello` may come from a stranger or from a copy; nil if a member sent
    /// `hello`.
    private func doubt(about hello: PeerHello, now: Instant) -> String? {
        if let reason = registry.nonMemberReason(of: hello) { return reason }
        let peer = hello.identity
        guard registry.memory(of: peer.node)?.folder == peer.folder else {
            return "node \(peer.node) never came with this data folder before"
        }
        return isFresh(peer.node, now: now)
            ? "node \(peer.node) answers in epoch \(identity.epoch), so this is a copy of its folder"
            : nil
    }

    /// Saves that a recovery has continued without this node. The next start then refuses to serve,
    /// and asks the operator to act. The caller calls this method after the node has halted. Blocks
    /// the thread.
    package func recordFence() throws(FileError) {
        guard identity.fencedBy > identity.epoch else { return }
        try NodeFolder.write(
            identity, in: dataFolder, fileSystem: opening.fileSystem, keys: opening.folderKeys)
    }
}

extension NodeFolder {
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
