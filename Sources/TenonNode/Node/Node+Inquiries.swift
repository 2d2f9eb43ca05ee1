import TenonCore
import TenonWire

/// Questions to the other nodes about a peer whose boot is new to this node (Rule I2).
extension Node {
    /// Whether this node must ask the other nodes about an accepted peer before it handles the
    /// peer's messages. Begins the inquiry if so.
    func beginInquiryIfNeeded(_ hello: PeerHello, now: Instant) -> Bool {
        // Before the cluster is formed, no node has voted or acknowledged an entry.
        guard isFormed, registry.isNewBoot(hello.identity), !isPlanted(.newLifeUnasked) else {
            return false
        }
        let others = peers.links.filter { !$0.isGone && $0.node != hello.identity.node }
        let isBegun = inquiries.begin(
            hello, asking: Set(others.map(\.node)), until: now + configuration.timers.electionMin)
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

    func askedAbout(_ peer: NodeID, nonce: UInt64, by node: NodeID) {
        let answer = PeerMemoryAnswer(
            node: peer, nonce: nonce, memory: registry.memory(of: peer))
        peers.send(.peerAnswer(answer), to: node)
    }

    func heard(_ answer: PeerMemoryAnswer, from node: NodeID, now: Instant) {
        // A node cannot vouch for itself.
        guard answer.node != node else { return }
        if let told = answer.memory,
            let memory = registry.learn(told, of: answer.node, now: now)
        {
            remember(memory, of: answer.node)
        }
        inquiries.answered(by: node, of: answer.node, nonce: answer.nonce)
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
                    askedAbout(peer, nonce: nonce, by: node)
                case .peerAnswer(let answer): heard(answer, from: node, now: now)
                default: break  // The frame is kept for later.
                }
            }
        } catch {
            closeMalformed(node, error)
        }
    }

    /// Ends each inquiry that all nodes have answered, or that has taken too long. If another node
    /// remembers a newer state of the peer's folder, the peer is refused. Otherwise, the peer's
    /// messages are handled.
    func continueInquiries(now: Instant) {
        guard !inquiries.isEmpty else { return }
        for inquiry in inquiries.takeFinished(now: now) {
            let peer = inquiry.hello.identity
            if let reason = registry.refusal(
                of: inquiry.hello, cluster: identity.cluster, epoch: identity.epoch)
            {
                reached(.lifeRefusedByHearsay)
                for stream in [PeerStream.consensus, .bulk] {
                    peers.down(peer.node, stream, problem: reason, isReset: false)
                }
                effects.peersToClose.append((peer.node, reason))
                continue
            }
            welcome(inquiry.hello, now: now)
            for held in inquiry.held {
                received(held.frame, from: peer.node, held.stream, now: now)
            }
        }
    }
}
