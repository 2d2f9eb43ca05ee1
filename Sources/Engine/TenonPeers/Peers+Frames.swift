package import TenonCore
import TenonNodeLoop
import TenonPeerWire
package import TenonWire

/// The way from the frames of a peer to the ``PeerListener``.
extension Peers {
    /// Handles a frame of an accepted peer. An unreadable frame closes the link.
    package func received(
        _ frame: Frame, from node: NodeID, _ stream: PeerStream, to listener: any PeerListener,
        now: Instant
    ) {
        if inquiries.isDoubted(node), let hello = registry.speaker(of: node) {
            _ = beginInquiryIfNeeded(hello, now: now)
        }
        if inquiries.isOpen(about: node) { return hold(frame, from: node, stream, now: now) }
        do {
            switch (frame.kind, stream) {
            case (.peerMessages, .consensus):
                try readMessages(frame.body, from: node, to: listener, now: now)
            case (.peerMessages, .bulk):
                var reader = ByteReader(frame.body)
                _ = try reader.uint64()  // Only the consensus stream advances the log position.
                try forEachMessage(in: &reader) {
                    guard case .flow(let message) = $0 else {
                        return closeMalformed(node, DecodingError.malformed("bulk stream"))
                    }
                    handle(message, from: node, .bulk, to: listener, now: now)
                }
            case (.peerBulk, .bulk):
                try listener.receivedBulk(frame.body, from: node, now: now)
            default:
                throw DecodingError.unknownKind(
                    field: "frame of a peer", value: UInt64(frame.kind.rawValue))
            }
        } catch {
            closeMalformed(node, error)
        }
    }

    /// Passes on the changes of the peers since the last call.
    package func tellNews(to listener: any PeerListener, now: Instant) {
        guard !news.isEmpty else { return }
        for change in exchange(&news, with: []) { listener.received(change, now: now) }
    }

    func closeMalformed(_ node: NodeID, _ error: any Error) {
        let reason = "malformed message of node \(node): \(error)"
        loop.notice(.warning, .peerRefused, reason)
        loop.effects.peersToClose.append((node, reason))
    }

    private func readMessages(
        _ body: Bytes, from node: NodeID, to listener: any PeerListener, now: Instant
    ) throws(DecodingError) {
        var reader = ByteReader(body)
        let position = try reader.uint64()
        if let memory = registry.advance(node, to: position, now: now) {
            remember(memory, of: node)
        }
        for peer in registry.takeDueNodes(lastEntriesAt: loop.log.lastEntriesAt, now: now) {
            saveMemory(of: peer)
        }
        try forEachMessage(in: &reader) { handle($0, from: node, to: listener, now: now) }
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

    private func handle(
        _ message: NodeMessage, from node: NodeID, to listener: any PeerListener, now: Instant
    ) {
        switch message {
        case .proposeCluster(let cluster):
            perform(formation.proposed(cluster, by: node), now: now)
        case .acknowledgeCluster(let cluster):
            perform(formation.acknowledgement(of: cluster, from: node), now: now)
        case .announceCluster(let cluster):
            perform(formation.announced(cluster, by: node), now: now)
        case .relayed(let relayed): heard(relayed, from: node, to: listener, now: now)
        case .peerQuestion(let peer, let nonce): askedAbout(peer, nonce: nonce, by: node, now: now)
        case .peerAnswer(let answer): heard(answer, from: node, now: now)
        case .flow(let message): handle(message, from: node, .consensus, to: listener, now: now)
        default:
            if migration != nil { noteForMigration(message, from: node) }
            tellNews(to: listener, now: now)
            listener.received(message, from: node, now: now)
        }
    }

    private func handle(
        _ message: FlowMessage, from node: NodeID, _ stream: PeerStream,
        to listener: any PeerListener, now: Instant
    ) {
        switch message {
        case .mark(let position, let sentAt):
            // The link to the peer may be down, although its own link has delivered the mark.
            guard links.flow(of: node)?.isPaced == true else { return }
            links.send(.flow(.receipt(stream, position: position, sentAt: sentAt)), to: node)
        case .receipt(let stream, let position, let sentAt):
            links.flow(of: node, stream)?.confirm(position, sentAt: sentAt, now: now)
        case .piece(let piece):
            do throws(DecodingError) {
                guard let bytes = try links.flow(of: node, stream)?.join(piece, now: now) else {
                    return
                }
                guard stream == .consensus else {
                    return try listener.receivedBulk(bytes, from: node, now: now)
                }
                var reader = ByteReader(bytes)
                let whole = try NodeMessage(from: &reader)
                try reader.finish()
                if case .flow = whole { throw .malformed("piece within a piece") }
                handle(whole, from: node, to: listener, now: now)
            } catch {
                closeMalformed(node, error)
            }
        }
    }
}
