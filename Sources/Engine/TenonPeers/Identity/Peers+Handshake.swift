package import TenonCore
import TenonDataDirectory
import TenonLog
import TenonNodeLoop
import TenonNodeSettings
package import TenonPeerWire
package import TenonWire

/// The check of a peer's identity, and the end of a node whose folder must not serve again.
extension Peers {
    /// Returns the hello that this node sends to `receiver` on a new link.
    package func hello(to receiver: NodeID, stream: PeerStream) -> PeerHello {
        var hello = PeerHello(
            clusterVersion: configuration.clusterVersions.upperBound, stream: stream,
            receiver: receiver,
            identity: PeerIdentity(
                cluster: identity.cluster, node: id, folder: identity.folder,
                boot: identity.boot, nonce: identity.nonce, epoch: identity.epoch,
                hasEntries: loop.log.hasRecords, logPosition: standing.history.current.position,
                memberListDigest: identity.memberListDigest))
        guard isFounded else { return hello }
        hello.address = cluster.addresses.own
        if cluster.directory.node(receiver) == nil { hello.unlistedIn = cluster.directory.version }
        hello.identity.logPosition = loop.log.promisedPosition
        hello.boots = standing.history.starts
        hello.remembered = registry.evidence(about: receiver).map(\.point)
        if isPlanted(.objectionConcealed) {
            hello.remembered = registry.memory(of: receiver).map { [$0.point] } ?? []
        }
        return hello
    }

    /// Checks the identity of a peer, from the peer's hello or from its answer to this node's hello
    /// (Rules I1, I2, C10).
    ///
    /// - Parameter isAnswer: whether this node has made the connection, to an address of the peer.
    /// - Returns: the reason if this node refuses the peer; nil if the peer is accepted.
    package func heard(_ hello: PeerHello, isAnswer: Bool = false, now: Instant) -> String? {
        if let reason = cutOff(by: hello, isAnswer: isAnswer, now: now) { return reason }
        if let reason = endIfWiped(by: hello) { return reason }
        migration?.met(hello.identity.node, running: hello.clusterVersion)
        if let reason = registry.refusal(
            of: hello, cluster: identity.cluster, epoch: identity.epoch,
            logic: max(identity.clusterVersion, configuration.clusterVersions.lowerBound))
        {
            reached(.strangerRefused)
            saveMemory(of: hello.identity.node)
            links.noteProblem(reason, of: hello.identity.node)
            return reason
        }
        if isFounded && hello.identity.cluster == .none, !isPlanted(.wipedNodeVotes) {
            let reason =
                "node \(hello.identity.node) comes with an empty folder to a cluster that is "
                + "formed: wiped: join as a new node"
            reached(.emptyNodeRefused)
            // A refused peer also gets this node's hello. It learns from the hello that its folder
            // was wiped, and ends with a message for the operator (Rule I1). If no replica here has
            // written anything yet, the peer is accepted, so that an interrupted formation can
            // continue.
            links.noteProblem(reason, of: hello.identity.node)
            if loop.log.hasRecords { return reason }
            registry.greeted(by: hello)
            return nil
        }
        if hasRunningRival(of: hello.identity.node, nonce: hello.identity.nonce, now: now) {
            return "another process of node \(hello.identity.node) still answers"
        }
        if let reason = endIfOutdated(by: hello, isAnswer: isAnswer) { return reason }
        // A node starts with a directory that lists it, so only a removal explains a later
        // directory without it.
        if isFounded, hello.unlistedIn > .zero, hello.unlistedIn >= cluster.directory.version {
            endAsRemoved()
            return loop.effects.halt
        }
        doubtNewSpeaker(hello.identity)
        registry.greeted(by: hello)
        cluster.addresses.greeted(by: hello)
        // A member whose copy of the directory lacks this node sends nothing but its hello.
        if hello.unlistedIn > .zero {
            migration?.heard(
                copy: hello.unlistedIn, of: hello.identity.node, running: hello.clusterVersion)
        }
        if !beginInquiryIfNeeded(hello, now: now) { welcome(hello, now: now) }
        perform(formation.heard(hello.identity), now: now)
        return nil
    }

    /// Changes the address book, and tells the server if it must connect to `node` elsewhere.
    func updateAddress(of node: NodeID, _ change: (inout AddressBook) -> Void) {
        let before = cluster.addresses.address(of: node)
        change(&cluster.addresses)
        guard cluster.addresses.address(of: node) != before else { return }
        loop.effects.peersWanted = cluster.addresses.wanted
    }

    func welcome(_ hello: PeerHello, now: Instant) {
        let peer = hello.identity
        updateAddress(of: peer.node) { $0.accepted(hello) }
        // The peer's first messages can arrive before this node's own link to the peer is up.
        news.append(.welcomed(peer.node))
        let isSkipped = isPlanted(.newBootNotSaved) && registry.memory(of: peer.node) != nil
        guard let memory = registry.remember(peer, now: now), !isSkipped else { return }
        remember(memory, of: peer.node)
    }

    func remember(_ memory: PeerMemory, of node: NodeID) {
        loop.log.append([.metadata(key: UInt64(node.rawValue), value: memory.encoded())])
    }

    /// Writes the newest log position of a peer, so that a restart of this node does not forget it.
    func saveMemory(of node: NodeID) {
        if let memory = registry.takeUnwritten(of: node) { remember(memory, of: node) }
    }

    /// Returns the memory or the objection that belongs under `key` in the log.
    package func memory(underKey key: UInt64) -> PeerMemory? { registry.memory(underKey: key) }

    /// Whether the process with this nonce speaks for `node`. Otherwise, the caller closes the
    /// connection of this process instead of passing on its frames (Rule I2).
    package func isSpeaker(_ nonce: UInt64, of node: NodeID) -> Bool {
        registry.speaker(of: node)?.identity.nonce == nonce
    }

    // MARK: Ending this node

    /// Ends an empty founder that a member with data looks for, although the `--cluster` list does
    /// not show this member (Rule I1). ``Formation`` handles the listed members.
    ///
    /// - Returns: the reason to refuse the peer; nil if the hello proves nothing.
    private func endIfWiped(by hello: PeerHello) -> String? {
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
    private func endIfOutdated(by hello: PeerHello, isAnswer: Bool) -> String? {
        let peer = hello.identity
        guard peer.cluster == identity.cluster, !isPlanted(.outdatedFolderRuns),
            !isPlanted(.wipedNodeVotes)
        else { return nil }
        for point in hello.remembered {
            // A virtual machine that resumes from a snapshot stays in its boot.
            let isRewound =
                point.nonce == identity.nonce && point.position > loop.log.promisedPosition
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
        loop.haltForGood(reason)
        return reason
    }

    /// Ends this node if a member of its cluster has a higher epoch. The higher epoch shows that a
    /// recovery has continued without this node.
    ///
    /// Only a member can end this node, because any client can learn the cluster ID and the epoch.
    /// A copy of a member's folder ends this node only if it answers at the member's address.
    ///
    /// - Returns: the reason to refuse the peer; nil if the peer's epoch is not higher.
    private func cutOff(by hello: PeerHello, isAnswer: Bool, now: Instant) -> String? {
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
        loop.haltForGood(reason)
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
        try standing.record(in: loop.dataDirectory, loop.fileSystem)
        guard identity.fencedBy > identity.epoch else { return }
        try DataDirectory.write(
            identity, in: loop.dataDirectory, fileSystem: loop.fileSystem, keys: loop.folderKeys)
    }

    /// Ends this node for good, because a newer directory does not list it.
    package func endAsRemoved() {
        loop.effects.isRemoved = true
        loop.haltForGood(
            "this node was removed from the cluster, or a recovery has lost its join: keep its "
                + "folder until all tablets serve; to come back it joins as a new node, with an "
                + "empty folder")
    }
}
