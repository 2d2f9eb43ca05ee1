package import TenonCore
import TenonDataDirectory
import TenonNodeLoop
import TenonPeerWire
package import TenonRaft
import TenonWire

/// Consensus messages to an unreachable node, through a third node that reaches both (Rule C8). So
/// a broken link between two nodes does not depose a leader.
extension Peers {
    /// Sends a consensus message, directly or through a relay. Drops the message if an inquiry
    /// about `node` is open: that node must not make promises before its folder is checked
    /// (Rule I2).
    ///
    /// - Returns: whether the message is a heartbeat that can arrive before earlier entries.
    package func send(_ message: RaftMessage, to node: NodeID) -> Bool {
        guard acceptsPromises(of: node) else { return false }
        heartbeats.noteWork(with: node)
        var mayOvertake = false
        switch message.body {
        case .append where entryRelay(to: node) == nil:
            links.send(append: message, to: node)
            return false
        case .heartbeat: mayOvertake = passesEntries(of: message.tablet, to: node)
        default: break
        }
        if let via = heartbeats.via(node) {
            relays.append(message, to: node, via: via)
        } else {
            links.send(.raft(message), to: node)
        }
        return mayOvertake
    }

    /// Whether the folder of `node` is beyond doubt, so that its replicas may take part (Rule I2).
    package func acceptsPromises(of node: NodeID) -> Bool {
        !inquiries.isOpen(about: node) && !registry.isRefuted(node)
    }

    /// Returns the node that relays entries to `node`; nil for the direct route. Entries stay on a
    /// full link while it makes progress, because a new route would repeat them (Rule Q5).
    package func entryRelay(to node: NodeID) -> NodeID? {
        guard let via = heartbeats.via(node) else { return nil }
        return links.flow(of: node)?.isBusy == true && !isPlanted(.relayTakesFullLink) ? nil : via
    }

    /// Whether a heartbeat that leaves now can arrive before earlier entries of its tablet.
    private func passesEntries(of tablet: TabletID, to node: NodeID) -> Bool {
        guard !isPlanted(.passedEntriesRepeated) else { return false }
        guard heartbeats.via(node) == nil else { return entryRelay(to: node) == nil }
        return links.flow(of: node)?.holds(.tablet(tablet)) == true
    }

    /// Sends the messages that wait for a relay, and looks for new routes.
    ///
    /// - Returns: whether a route has changed.
    package func continueRelays(now: Instant) -> Bool {
        for batch in relays.takeAll() {
            let relayed = RelayedMessages(
                origin: hello(to: batch.node, stream: .consensus), messages: batch.messages)
            heartbeats.noteWork(with: batch.via)
            links.send(.relayed(relayed), to: batch.via)
        }
        // Relays would hide these planted faults, which show only if links are cut or slow.
        if isPlanted(.everyTimeoutRaisesTerm) || isPlanted(.slowestVoterCounts) { return false }
        return heartbeats.findWays(now: now)
    }

    /// Whether this node reaches a quorum of `members` directly, and `successor` would need a relay
    /// for that. Relays carry few bytes, so the followers of such a successor would fall behind.
    package func wouldLoseDirectQuorum(
        of members: Membership, under successor: NodeID, now: Instant
    ) -> Bool {
        func hasDirectQuorum(_ leader: NodeID, reaches: (NodeID) -> Bool) -> Bool {
            members.hasQuorum { voter in
                members.node(of: voter).map { $0 == leader || reaches($0) } ?? false
            }
        }
        return hasDirectQuorum(id) { heartbeats.isDirect(to: $0, now: now) }
            && !hasDirectQuorum(successor) { heartbeats.isLinked(successor, to: $0) }
    }

    /// Handles relayed messages: passes them on to their receiver, or delivers them here.
    func heard(
        _ relayed: RelayedMessages, from node: NodeID, to listener: any PeerListener, now: Instant
    ) {
        guard isFormed else { return }
        let origin = relayed.origin.identity.node
        if relayed.origin.receiver != id {
            // Messages are relayed only once, so the original sender must have sent them to this
            // node.
            guard origin == node else { return reached(.relayRefused) }
            return pass(relayed, of: node, now: now)
        }
        guard isWelcome(relayed.origin, now: now) else { return reached(.relayRefused) }
        for message in relayed.messages {
            tellNews(to: listener, now: now)
            listener.received(.raft(message), from: origin, now: now)
        }
    }

    private func pass(_ relayed: RelayedMessages, of node: NodeID, now: Instant) {
        let target = relayed.origin.receiver
        // The sender keeps this route only while it gets recent heartbeats.
        heartbeats.hurry()
        for end in [node, target] { heartbeats.noteWork(with: end) }
        guard heartbeats.isDirect(to: target, now: now) else { return }
        let bytes = relayed.bytesEstimate
        guard heartbeats.takeRelayBudget(bytes, of: node, now: now) else {
            return reached(.relayBudgetSpent)
        }
        loop.counters.messagesRelayed += UInt64(relayed.messages.count)
        links.send(.relayed(relayed), to: target)
    }

    /// Whether this node accepts the original sender, by the same checks as on a direct link
    /// (Rules I1, I2).
    private func isWelcome(_ origin: PeerHello, now: Instant) -> Bool {
        origin.identity.cluster == identity.cluster && heard(origin, now: now) == nil
            && !inquiries.isOpen(about: origin.identity.node)
    }
}
