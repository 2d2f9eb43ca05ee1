package import TenonCore
import TenonLog
import TenonRaft
package import TenonWire

extension Node {
    /// Returns the hello that this node sends to `receiver` on a new link.
    package func hello(to receiver: NodeID, stream: PeerStream) -> PeerHello {
        var hello = PeerHello(
            logicVersion: configuration.logicVersions.upperBound, stream: stream,
            receiver: receiver,
            identity: PeerIdentity(
                cluster: identity.cluster, node: id, folder: identity.folder,
                boot: identity.boot, nonce: identity.nonce, epoch: identity.epoch,
                hasEntries: log.hasRecords, logPosition: standing.history.current.position,
                memberListDigest: identity.memberListDigest))
        guard isFormed, identity.logicVersion >= .aging else { return hello }
        hello.address = cluster.addresses.own
        if cluster.directory.node(receiver) == nil { hello.unlistedIn = cluster.directory.version }
        guard identity.logicVersion >= .combining else { return hello }
        hello.identity.logPosition = log.promisedPosition
        hello.boots = standing.history.starts
        hello.remembered = registry.evidence(about: receiver).map(\.point)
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
        if let reason = registry.refusal(
            of: hello, cluster: identity.cluster, epoch: identity.epoch,
            logic: identity.logicVersion)
        {
            reached(.strangerRefused)
            saveMemory(of: hello.identity.node)
            peers.noteProblem(reason, of: hello.identity.node)
            return reason
        }
        if isFormed && hello.identity.cluster == .none, !isPlanted(.wipedNodeVotes) {
            let reason =
                "node \(hello.identity.node) comes with an empty folder to a cluster that is "
                + "formed: wiped: join as a new node"
            reached(.emptyNodeRefused)
            // A refused peer also gets this node's hello. It learns from the hello that its folder
            // was wiped, and ends with a message for the operator (Rule I1). If no replica here has
            // written anything yet, the peer is accepted, so that an interrupted formation can
            // continue.
            peers.noteProblem(reason, of: hello.identity.node)
            if log.hasRecords { return reason }
            registry.greeted(by: hello)
            return nil
        }
        if hasRunningRival(of: hello.identity.node, nonce: hello.identity.nonce, now: now) {
            return "another process of node \(hello.identity.node) still answers"
        }
        if let reason = endIfOutdated(by: hello, isAnswer: isAnswer) { return reason }
        // A node starts with a directory that lists it, so only a removal explains a later
        // directory without it.
        if isFormed, hello.unlistedIn > .zero, hello.unlistedIn >= cluster.directory.version {
            endAsRemoved()
            return effects.halt
        }
        registry.greeted(by: hello)
        cluster.addresses.greeted(by: hello)
        if !beginInquiryIfNeeded(hello, now: now) { welcome(hello, now: now) }
        perform(formation.heard(hello.identity), now: now)
        return nil
    }

    /// Changes the address book, and tells the server if it must connect to `node` elsewhere.
    private func updateAddress(of node: NodeID, _ change: (inout AddressBook) -> Void) {
        let before = cluster.addresses.address(of: node)
        change(&cluster.addresses)
        guard cluster.addresses.address(of: node) != before else { return }
        effects.peersWanted = cluster.addresses.wanted
    }

    func welcome(_ hello: PeerHello, now: Instant) {
        let peer = hello.identity
        updateAddress(of: peer.node) { $0.accepted(hello) }
        // The peer's first messages can arrive before this node's own link to the peer is up.
        keepHistoryHolds(of: peer.node, now: now)
        guard let memory = registry.remember(peer, now: now) else { return }
        remember(memory, of: peer.node)
    }

    /// Notes that a link from this node to a peer is up. Both nodes have accepted each other.
    package func linkUp(_ node: NodeID, _ stream: PeerStream, now: Instant) {
        let logic = min(
            registry.program(of: node) ?? .first, configuration.logicVersions.upperBound)
        peers.up(node, stream, logic: logic)
        if stream == .consensus {
            cluster.addresses.linkUp(node)
            tellOfEncryption(node)
            tellDirectoryVersion(to: node)
            access.copy.announceSoon()
            tellHistoryHolds(to: node, now: now)
            tell(bans: merges.oldReaders.bans(now: now), to: [node])
            tellUndecided(to: node)
            tellSnapshotProgress(to: node)
            askAboutPeers()
        }
        if stream == .bulk { snapshotLinkUp(node) }
        clock.askSoon()
        schedule.wantRounds()
    }

    /// Notes that a link from this node was closed, or could not be opened.
    ///
    /// - Parameter isReset: whether the peer refused or closed the connection. Its process has
    ///   probably ended, so voters do not wait for their election timeouts (Rule C1).
    package func linkDown(
        _ node: NodeID, _ stream: PeerStream, problem: String, isReset: Bool, now: Instant
    ) {
        // A refusal at one of two addresses does not show that the peer has ended.
        let isReset = isReset && !cluster.addresses.isInDoubt(node)
        if stream == .consensus { updateAddress(of: node) { $0.linkDown(node) } }
        peers.down(node, stream, problem: problem, isReset: isReset)
        if peers[node]?.isGone == true, !inquiries.isEmpty {
            inquiries.gone(node)
            wantTurn()
        }
        formation.lost(node)
        saveMemory(of: node)
        if stream == .bulk { snapshotLinkDown(node) }
        guard isReset, stream == .consensus, isFormed else { return }
        let concerned = tablets.all.filter { tablet in
            tablet.needsTicks && (tablet.raft.role == .leader || tablet.leaderNode == node)
        }
        // If thousands of groups held their elections at the same moment, the elections would
        // disturb each other.
        let spread = Node.electionSpread(of: concerned.count)
        for tablet in concerned {
            tablets.touch(tablet)
            tablet.raft.peerUnreachable(node: node, now: now, spread: spread)
        }
        wantTurn()
    }

    func remember(_ memory: PeerMemory, of node: NodeID) {
        log.append([.metadata(key: UInt64(node.rawValue), value: memory.encoded())])
    }

    /// Writes the newest log position of a peer, so that a restart of this node does not forget it.
    private func saveMemory(of node: NodeID) {
        if let memory = registry.takeUnwritten(of: node) { remember(memory, of: node) }
    }

    /// Whether the process with this nonce speaks for `node`. Otherwise, the caller closes the
    /// connection of this process instead of passing on its frames (Rule I2).
    package func isSpeaker(_ nonce: UInt64, of node: NodeID) -> Bool {
        registry.speaker(of: node)?.identity.nonce == nonce
    }

    /// Handles a frame of an accepted peer. An unreadable frame closes the link.
    package func received(
        _ frame: Frame, from node: NodeID, _ stream: PeerStream, now: Instant
    ) {
        if inquiries.isDoubted(node), let hello = registry.speaker(of: node) {
            _ = beginInquiryIfNeeded(hello, now: now)
        }
        if inquiries.isOpen(about: node) { return hold(frame, from: node, stream, now: now) }
        do {
            switch (frame.kind, stream) {
            case (.peerMessages, .consensus): try readMessages(frame.body, from: node, now: now)
            case (.peerMessages, .bulk):
                var reader = ByteReader(frame.body)
                _ = try reader.uint64()  // Only the consensus stream advances the log position.
                try forEachMessage(in: &reader) {
                    guard case .flow(let message) = $0 else {
                        return closeMalformed(node, DecodingError.malformed("bulk stream"))
                    }
                    handle(message, from: node, .bulk, now: now)
                }
            case (.peerBulk, .bulk): try readBulk(frame.body, from: node, now: now)
            default:
                throw DecodingError.unknownKind(
                    field: "frame of a peer", value: UInt64(frame.kind.rawValue))
            }
        } catch {
            closeMalformed(node, error)
        }
    }

    func closeMalformed(_ node: NodeID, _ error: any Error) {
        let reason = "malformed message of node \(node): \(error)"
        notice(.warning, .peerRefused, reason)
        effects.peersToClose.append((node, reason))
    }

    private func readMessages(
        _ body: Bytes, from node: NodeID, now: Instant
    ) throws(DecodingError) {
        var reader = ByteReader(body)
        let position = try reader.uint64()
        if let memory = registry.advance(node, to: position, now: now) {
            remember(memory, of: node)
        }
        try forEachMessage(in: &reader) { handle($0, from: node, now: now) }
    }

    /// Calls `body` with each message of a frame.
    /// - Parameter reader: at the first message, which follows the sender's durable log position.
    func forEachMessage(
        in reader: inout ByteReader, _ body: (NodeMessage) -> Void
    ) throws(DecodingError) {
        while !reader.isAtEnd {
            let bytes = try reader.lengthPrefixedBytes("message", atMost: Limits.frameBytesMax)
            var message = ByteReader(bytes)
            let decoded = try NodeMessage(from: &message)
            try message.finish()
            body(decoded)
        }
    }

    private func handle(_ message: NodeMessage, from node: NodeID, now: Instant) {
        switch message {
        case .raft(let message): step(message, from: node, now: now)
        case .proposeCluster(let cluster):
            perform(formation.proposed(cluster, by: node), now: now)
        case .acknowledgeCluster(let cluster):
            perform(formation.acknowledgement(of: cluster, from: node), now: now)
        case .announceCluster(let cluster):
            perform(formation.announced(cluster, by: node), now: now)
        case .logDigest(let report, let isQuestion):
            compareDigest(report, isQuestion: isQuestion, from: node)
        case .contentDigest(let id, let version, let digest):
            guard let tablet = scheduleTablet(id) else { return }
            count(ContentReport(version: version, digest: digest), from: node, for: tablet)
        case .diverged(let id, let index):
            if let tablet = scheduleTablet(id) { diverged(tablet, at: index, .rebuild) }
        case .undecided(let id, let index):
            if let tablet = scheduleTablet(id) { diverged(tablet, at: index, .operatorDecides) }
        case .historyHold(let id, let version):
            tablets.peek(id)?.history.holds.heard(version, from: node, now: now)
        case .historyRemembered(let id, let version, let lasts):
            tablets.peek(id)?.history.holds.heard(remembered: version, for: lasts, now: now)
        case .snapshotProgress(let progress): snapshotProgressed(progress, from: node, now: now)
        case .cluster(let message):
            schedule.wantRounds()
            handle(message, from: node, now: now)
        case .clockQuestion(let askedAt): clockAsked(by: node, askedAt: askedAt, now: now)
        case .clockAnswer(let answer): clockAnswered(answer, by: node, now: now)
        case .repairQuestion(let tablet, let range): repairAsked(tablet, range, by: node)
        case .repairAnswer(let answer): repairAnswered(answer, by: node, now: now)
        case .nodeHeartbeat(let heartbeat):
            if isFormed { heard(heartbeat, from: node, now: now) }
        case .nodeHeartbeatAnswer(let answer):
            if isFormed { heard(answer, from: node, now: now) }
        case .quietChange(let change): if isFormed { apply(change, from: node, now: now) }
        case .relayed(let relayed): heard(relayed, from: node, now: now)
        case .snapshotRequest(let tablet): snapshotRequested(of: tablet, by: node, now: now)
        case .peerQuestion(let peer, let nonce): askedAbout(peer, nonce: nonce, by: node, now: now)
        case .transaction(let message): received(message, from: node, now: now)
        case .peerAnswer(let answer): heard(answer, from: node, now: now)
        case .flow(let message): handle(message, from: node, .consensus, now: now)
        }
    }

    private func handle(
        _ message: FlowMessage, from node: NodeID, _ stream: PeerStream, now: Instant
    ) {
        switch message {
        case .mark(let position, let sentAt):
            // The peer may have restarted with an earlier release since it sent the mark.
            guard peers.flow(of: node)?.isPaced == true else { return }
            peers.send(.flow(.receipt(stream, position: position, sentAt: sentAt)), to: node)
        case .receipt(let stream, let position, let sentAt):
            peers.flow(of: node, stream)?.confirm(position, sentAt: sentAt, now: now)
        case .piece(let piece):
            do throws(DecodingError) {
                guard let bytes = try peers.flow(of: node, stream)?.join(piece) else { return }
                guard stream == .consensus else { return try readBulk(bytes, from: node, now: now) }
                var reader = ByteReader(bytes)
                let whole = try NodeMessage(from: &reader)
                try reader.finish()
                if case .flow = whole { throw .malformed("piece within a piece") }
                handle(whole, from: node, now: now)
            } catch {
                closeMalformed(node, error)
            }
        }
    }

    /// Passes a message from a replica on `node` to the replica of the same tablet here.
    func step(_ message: RaftMessage, from node: NodeID, now: Instant) {
        // Before the cluster is formed, no replica votes (Rule I1).
        guard isFormed else { return }
        guard let tablet = tablets.peek(message.tablet) else {
            return splits.earlyPreVotes.keep(message, from: node)
        }
        let isCopy =
            if case .appendAccepted = message.body { !tablet.raft.isResting } else { false }
        if !isCopy { visitSoon(tablet) }
        defer { if isCopy { noteCopy(of: tablet, now: now) } }
        guard tablet.takesMessages, message.to == tablet.replica else { return }
        if tablet.raft.node(of: message.from) == nil {
            if handleNonMember(message, of: tablet, from: node) { return }
            tablet.contacts.note(message.from, on: node)
        }
        // A replica that serves no request must not lead. Without its store, it may also know only
        // old members, and could be elected by a majority of these (Rule C4).
        if case .timeoutNow = message.body, tablet.problem != nil {
            return reached(.electionOfDamagedRefused)
        }
        if tablet.raft.isResting, tablet.raft.endsRest(message) { wake(tablet, now: now) }
        tablet.raft.diskWaitsSince = log.busySince
        guard case .append(let append) = message.body, !append.entries.isEmpty else {
            return tablet.raft.step(message, now: now)
        }
        // A replica that is being rebuilt cannot trim new entries. So it accepts none while the log
        // is short of space.
        if tablet.health.isRebuilding, tablet.logShare.isShort { return }
        var timely = message
        timely.body = .append(
            tablet.timely(append, notAfter: clock.agreed.newestAcceptable(at: now), now: now))
        tablet.raft.step(timely, now: now)
    }
}
