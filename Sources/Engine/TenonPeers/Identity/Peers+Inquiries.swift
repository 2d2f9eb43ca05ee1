package import TenonCore
import TenonDataDirectory
import TenonLog
import TenonNodeLoop
import TenonNodeSettings
import TenonPeerWire
import TenonRaft
import TenonWire

/// Questions to the other nodes about a peer whose boot is new to this node (Rule I2).
extension Peers {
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

    /// Demands an inquiry about a process that does not speak for its node here yet, even if its boot
    /// is known. Without a speaker, this node may have let another node go on with a rival.
    func doubtNewSpeaker(_ peer: PeerIdentity) {
        guard isFounded, !isSpeaker(peer.nonce, of: peer.node), !isPlanted(.knownBootUnasked) else {
            return
        }
        inquiries.doubt(peer.node)
    }

    /// Whether this node must ask the other nodes about an accepted peer before it handles the
    /// peer's messages. Begins the inquiry if so.
    func beginInquiryIfNeeded(_ hello: PeerHello, now: Instant) -> Bool {
        // Before the cluster is formed, no node has voted or acknowledged an entry.
        guard isFounded, !isPlanted(.newLifeUnasked) else { return false }
        let node = hello.identity.node
        guard
            registry.isNewBoot(hello.identity) || inquiries.isDoubted(node)
                || inquiries.isOpen(about: node)
        else { return false }
        let others = links.all.filter { !$0.isGone && $0.node != hello.identity.node }
        let isBegun = inquiries.begin(
            hello, asking: Set(others.map(\.node)), until: now + inquiryPatience)
        if isBegun { askAboutPeers() }
        return isBegun
    }

    /// Asks all nodes that have not answered yet. The questions are repeated, because an answer is
    /// lost while its link is down.
    package func askAboutPeers() {
        guard !inquiries.isEmpty else { return }
        for (peer, others) in inquiries.questions {
            for other in others {
                links.send(.peerQuestion(node: peer.node, nonce: peer.nonce), to: other)
            }
        }
    }

    /// Whether an accepted process of `peer` with another nonce answers this node's heartbeats.
    func hasRunningRival(of peer: NodeID, nonce: UInt64, now: Instant) -> Bool {
        guard let own = registry.speaker(of: peer)?.identity, own.nonce != nonce,
            !isPlanted(.wipedNodeVotes)
        else { return false }
        return !inquiries.isOpen(about: peer) && links[peer]?.isUp == true
            && isFresh(peer, now: now)
    }

    func askedAbout(_ peer: NodeID, nonce: UInt64, by node: NodeID, now: Instant) {
        var answer = PeerMemoryAnswer(node: peer, nonce: nonce, memory: registry.memory(of: peer))
        if let own = registry.speaker(of: peer)?.identity, own.nonce != nonce,
            !isPlanted(.rivalConcealed)
        {
            answer.hasRival =
                hasRunningRival(of: peer, nonce: nonce, now: now)
                || !inquiries.giveWay(
                    own, toRival: nonce, of: node, until: now + inquiryPatience)
        }
        links.send(.peerAnswer(answer), to: node)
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
            let key = PeerRegistry.objectionBit | UInt64(peer.rawValue)
            loop.log.append([.metadata(key: key, value: told.encoded())])
            inquiries.cancel(about: peer)
            links.noteProblem(reason, of: peer)
            loop.effects.peersToClose.append((peer, reason))
        } else if answer.hasRival {
            inquiries.wait(
                for: node, about: peer, until: now + inquiryPatience)
        } else {
            inquiries.answered(by: node, of: peer, nonce: answer.nonce, now: now)
        }
        loop.wantTurn()
    }

    /// Keeps a frame of a peer until the inquiry about the peer ends. Questions and answers about
    /// other peers are handled at once, because nodes that start together ask each other.
    func hold(_ frame: Frame, from node: NodeID, _ stream: PeerStream, now: Instant) {
        guard inquiries.hold(frame, stream, of: node) else {
            loop.effects.peersToClose.append((node, "it sent too much before it was known"))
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
    package func continueInquiries(to listener: any PeerListener, now: Instant) {
        guard !inquiries.isEmpty else { return }
        let isStarting = now.since(loop.schedule.started) < Self.handshakesMax
        inquiries.prolong(until: now + inquiryPatience) { node in
            guard let link = links[node] else { return false }
            // No distance is known yet, and an answer also needs the handshake of the link back.
            if isStarting { return link.isUntried || link.isUp }
            return link.isUp && heartbeats.isFresh(node, now: now, bound: Self.freezeMax)
                && !isPlanted(.frozenNodeUnawaited)
        }
        for inquiry in inquiries.takeFinished(now: now) {
            let peer = inquiry.hello.identity
            // The frames of an earlier inquiry can contain an objection.
            if registry.isRefuted(peer.node) { continue }
            welcome(inquiry.hello, now: now)
            for held in inquiry.held {
                received(held.frame, from: peer.node, held.stream, to: listener, now: now)
            }
        }
    }
}
