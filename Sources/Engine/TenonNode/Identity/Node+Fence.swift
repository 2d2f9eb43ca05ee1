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

/// The end of a node whose folder must not serve again.
extension Node {
    /// Ends an empty founder that a member with data looks for, although the `--cluster` list does
    /// not show this member (Rule I1). ``Formation`` handles the listed members.
    ///
    /// - Returns: the reason to refuse the peer; nil if the hello proves nothing.
    func endIfWiped(by hello: PeerHello) -> String? {
        let peer = hello.identity
        guard identity.cluster == .none, peer.cluster != .none, hello.receiver == id,
            peer.hasEntries || cluster.directory.node(peer.node) == nil,
            registry.nonMemberReason(of: hello) != nil, !isPlanted(.joinedMemberIgnored)
        else { return nil }
        return endAsOutdated(
            by: identity.boot,
            "node \(peer.node) is a member of cluster \(peer.cluster) with data, and this folder "
                + "is empty: \(FolderStanding.emptyRemedy)")
    }

    /// Ends this node if a member remembers a state that this node's folder lacks (Rule I2).
    ///
    /// A copy of the whole cluster has such memories too. So an unknown process ends this node
    /// only if it answers at the member's address.
    ///
    /// - Returns: the reason to refuse the peer; nil if the folder contains the peer's memories.
    func endIfOutdated(by hello: PeerHello, isAnswer: Bool) -> String? {
        let peer = hello.identity
        guard peer.cluster == identity.cluster, !isPlanted(.outdatedFolderRuns),
            !isPlanted(.wipedNodeVotes)
        else { return nil }
        for point in hello.remembered {
            // A virtual machine that resumes from a snapshot stays in its boot.
            let isRewound = point.nonce == identity.nonce && point.position > log.promisedPosition
            let evidence =
                isRewound
                ? "had its log at \(point.position) in this boot: its machine was rolled back"
                : standing.history.contradiction(of: point)
            guard let evidence else { continue }
            let reason = "by the memory of node \(peer.node), this node \(evidence)"
            guard isAnswer || !registry.isNewBoot(peer) else { return reason }
            return endAsOutdated(by: point.boot, "\(reason). \(FolderStanding.copyRemedy)")
        }
        return nil
    }

    private func endAsOutdated(by boot: BootNumber, _ reason: String) -> String {
        reached(.folderRefused)
        standing.noteOutdated(by: boot)
        effects.halt = reason
        effects.isHaltFinal = true
        return reason
    }

    /// Ends this node if a member of its cluster has a higher epoch. The higher epoch shows that a
    /// recovery has continued without this node.
    ///
    /// Only a member can end this node, because any client can learn the cluster ID and the epoch.
    /// A copy of a member's folder ends this node only if it answers at the member's address.
    ///
    /// - Returns: the reason to refuse the peer; nil if the peer's epoch is not higher.
    func cutOff(by hello: PeerHello, isAnswer: Bool, now: Instant) -> String? {
        let peer = hello.identity
        guard identity.cluster != .none, peer.cluster == identity.cluster,
            peer.epoch > identity.epoch, !isPlanted(.epochFenceOff)
        else { return nil }
        if let doubt = doubt(about: hello, isAnswer: isAnswer, now: now),
            !isPlanted(.strangerEndsNode)
        {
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
    private func doubt(about hello: PeerHello, isAnswer: Bool, now: Instant) -> String? {
        if let reason = registry.nonMemberReason(of: hello) { return reason }
        let peer = hello.identity
        guard registry.memory(of: peer.node)?.folder == peer.folder else {
            return "node \(peer.node) never came with this data folder before"
        }
        if isFresh(peer.node, now: now) {
            return "node \(peer.node) answers in epoch \(identity.epoch), so this is a copy of its "
                + "folder"
        }
        return isAnswer ? nil : "it has not answered at the address of node \(peer.node)"
    }

    /// Saves that the folder is outdated, or that a recovery has continued without this node. The
    /// next start then refuses to serve. The caller calls this method after the node has halted and
    /// its writes of the identity have ended. Blocks the thread.
    package func recordFence() throws(FileError) {
        try standing.record(in: dataFolder, opening.fileSystem)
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
