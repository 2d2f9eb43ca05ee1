package import TenonCore
import TenonLog
import TenonRaft
package import TenonWire

/// The formation of the cluster (Rule I1), and the identity in the data folder.
extension Node {
    func perform(_ actions: [Formation.Action], now: Instant) {
        for action in actions { perform(action, now: now) }
    }

    private func perform(_ action: Formation.Action, now: Instant) {
        switch action {
        case .save(let cluster):
            var changed = identity
            changed.cluster = cluster == .none ? ClusterID(using: &generator) : cluster
            save(changed)
        case .propose(let cluster, let nodes):
            for node in nodes { peers.send(.proposeCluster(cluster), to: node) }
        case .acknowledge(let cluster, let founder):
            peers.send(.acknowledgeCluster(cluster), to: founder)
        case .announce(let cluster, let nodes):
            for node in nodes { peers.send(.announceCluster(cluster), to: node) }
        case .begin(let cluster):
            notice(.info, .clusterFormed, "the cluster is formed: \(cluster)")
            spreadElections(now: now)
            wantTurn()
        case .refuse(let reason):
            reached(.folderRefused)
            effects.halt = reason
            effects.isHaltFinal = true
        }
    }

    /// Writes the identity to the data folder. The node uses it when the write is durable.
    func save(_ changed: FolderIdentity) { writeIdentity(changed, for: .saveIdentity(changed)) }

    /// Starts a job that writes the identity, under the newest key if the folder has keys.
    func writeIdentity(_ changed: FolderIdentity, for purpose: JobPurpose) {
        let dataFolder = self.dataFolder
        let (fileSystem, keys) = (opening.fileSystem, opening.folderKeys)
        // A recovery must find the members in each folder that belongs to a cluster (Rule C10).
        let isFounding = identity.cluster != changed.cluster && !isPlanted(.foundersNotSaved)
        let founders = isFounding ? cluster.directory : nil
        start(
            purpose, lane: .urgent,
            perform: BackgroundJob.changingFiles { () throws(FileError) in
                if let founders {
                    try DirectoryFile.write(
                        founders, in: dataFolder, fileSystem: fileSystem, keyring: keys?.logKeyring)
                }
                try NodeFolder.write(changed, in: dataFolder, fileSystem: fileSystem, keys: keys)
            })
    }

    func identitySaved(_ changed: FolderIdentity, now: Instant) {
        guard changed.logicVersion == identity.logicVersion else {
            identity.logicVersion = changed.logicVersion
            return followLogic()
        }
        identity = changed
        perform(formation.saved(changed.cluster), now: now)
    }
}

/// Questions to the other nodes about a peer whose boot is new to this node (Rule I2).
extension Node {
    /// The time after its start for which a node waits for its first handshakes in an inquiry.
    private static let handshakesMax = TimeSpan.seconds(3)

    /// The silence up to which a connected node is only frozen, so that an inquiry waits for it.
    ///
    /// An old folder that is accepted meanwhile votes. The newest folder lacks these votes, and
    /// would be refused for good.
    private static let freezeMax = TimeSpan.seconds(3)

    /// The time for which an inquiry waits for a silent node.
    private var inquiryPatience: TimeSpan {
        configuration.timers.electionMin + heartbeats.roundTrips.longestLag * 2
    }

    /// Whether this node must ask the other nodes about an accepted peer before it handles the
    /// peer's messages. Begins the inquiry if so.
    func beginInquiryIfNeeded(_ hello: PeerHello, now: Instant) -> Bool {
        // Before the cluster is formed, no node has voted or acknowledged an entry.
        guard isFormed, !isPlanted(.newLifeUnasked) else { return false }
        let node = hello.identity.node
        guard
            registry.isNewBoot(hello.identity) || inquiries.isDoubted(node)
                || inquiries.isOpen(about: node)
        else { return false }
        let others = peers.links.filter { !$0.isGone && $0.node != hello.identity.node }
        let isBegun = inquiries.begin(
            hello, asking: Set(others.map(\.node)), until: now + inquiryPatience)
        if isBegun { askAboutPeers() }
        return isBegun
    }

    /// Asks all nodes that have not answered yet. The questions are repeated, because an answer is
    /// lost while its link is down.
    func askAboutPeers() {
        guard !inquiries.isEmpty else { return }
        for (peer, others) in inquiries.questions {
            for other in others {
                peers.send(.peerQuestion(node: peer.node, nonce: peer.nonce), to: other)
            }
        }
    }

    /// Whether an accepted process of `peer` with another nonce answers this node's heartbeats.
    func hasRunningRival(of peer: NodeID, nonce: UInt64, now: Instant) -> Bool {
        guard let own = registry.speaker(of: peer)?.identity, own.nonce != nonce,
            !isPlanted(.wipedNodeVotes)
        else { return false }
        return !inquiries.isOpen(about: peer) && peers[peer]?.isUp == true
            && isFresh(peer, now: now)
    }

    func askedAbout(_ peer: NodeID, nonce: UInt64, by node: NodeID, now: Instant) {
        var answer = PeerMemoryAnswer(node: peer, nonce: nonce, memory: registry.memory(of: peer))
        if let own = registry.speaker(of: peer)?.identity, own.nonce != nonce,
            identity.logicVersion >= .combining, !isPlanted(.rivalConcealed)
        {
            answer.hasRival =
                hasRunningRival(of: peer, nonce: nonce, now: now)
                || !inquiries.giveWay(
                    own, toRival: nonce, of: node, until: now + inquiryPatience)
        }
        peers.send(.peerAnswer(answer), to: node)
    }

    /// Handles an answer, also after the end of its inquiry.
    func heard(_ answer: PeerMemoryAnswer, from node: NodeID, now: Instant) {
        let peer = answer.node
        // A node cannot vouch for itself.
        guard peer != node, registry.speaker(of: peer)?.identity.nonce == answer.nonce else {
            return
        }
        if let told = answer.memory, let reason = registry.object(with: told, to: peer) {
            reached(.lifeRefusedByHearsay)
            // An older program knows only one memory of each peer (Rule U1).
            let bit = identity.logicVersion >= .combining ? PeerRegistry.objectionBit : 0
            log.append([.metadata(key: bit | UInt64(peer.rawValue), value: told.encoded())])
            inquiries.cancel(about: peer)
            peers.noteProblem(reason, of: peer)
            effects.peersToClose.append((peer, reason))
        } else if answer.hasRival {
            inquiries.wait(
                for: node, about: peer, until: now + inquiryPatience)
        } else {
            inquiries.answered(by: node, of: peer, nonce: answer.nonce)
        }
        wantTurn()
    }

    /// Keeps a frame of a peer until the inquiry about the peer ends. Questions and answers about
    /// other peers are handled at once, because nodes that start together ask each other.
    func hold(_ frame: Frame, from node: NodeID, _ stream: PeerStream, now: Instant) {
        guard inquiries.hold(frame, stream, of: node) else {
            effects.peersToClose.append((node, "it sent too much before it was known"))
            return
        }
        guard frame.kind == .peerMessages, stream == .consensus else { return }
        do {
            var reader = ByteReader(frame.body)
            _ = try reader.uint64()  // The log position counts only after the inquiry.
            try forEachMessage(in: &reader) { message in
                switch message {
                case .peerQuestion(let peer, let nonce):
                    askedAbout(peer, nonce: nonce, by: node, now: now)
                case .peerAnswer(let answer): heard(answer, from: node, now: now)
                default: break  // The frame is kept for later.
                }
            }
        } catch {
            closeMalformed(node, error)
        }
    }

    /// Ends each inquiry that all nodes have answered, or that has taken too long. Then handles
    /// the messages of the peer.
    func continueInquiries(now: Instant) {
        guard !inquiries.isEmpty else { return }
        let isStarting = now.since(schedule.started) < Node.handshakesMax
        inquiries.prolong(until: now + inquiryPatience) { node in
            guard let link = peers[node] else { return false }
            // No distance is known yet, and an answer also needs the handshake of the link back.
            if isStarting { return link.isUntried || link.isUp }
            return link.isUp && heartbeats.isFresh(node, now: now, bound: Node.freezeMax)
                && !isPlanted(.frozenNodeUnawaited)
        }
        for inquiry in inquiries.takeFinished(now: now) {
            let peer = inquiry.hello.identity
            // The frames of an earlier inquiry can contain an objection.
            if registry.isRefuted(peer.node) { continue }
            welcome(inquiry.hello, now: now)
            for held in inquiry.held {
                received(held.frame, from: peer.node, held.stream, now: now)
            }
        }
    }
}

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
