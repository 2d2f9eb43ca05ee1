package import TenonCore
import TenonRaft
package import TenonWire

/// Consensus messages to an unreachable node, through a third node that reaches both (Rule C8). So
/// a broken link between two nodes does not depose a leader.
extension Node {
    /// Sends a consensus message, directly or through a relay. Drops the message if an inquiry
    /// about `node` is open: that node must not make promises before its folder is checked
    /// (Rule I2).
    func send(_ message: RaftMessage, to node: NodeID) {
        guard !inquiries.isOpen(about: node), !registry.isRefuted(node) else { return }
        switch message.body {
        case .append where entryRelay(to: node) == nil: return peers.send(append: message, to: node)
        case .heartbeat where passesEntries(of: message.tablet, to: node):
            tablets.peek(message.tablet)?.raft.noteHeartbeatPassed(to: message.to)
        default: break
        }
        guard let via = heartbeats.via(node) else { return peers.send(.raft(message), to: node) }
        relays.append(message, to: node, via: via)
    }

    /// Returns the node that relays entries to `node`; nil for the direct route. Entries stay on a
    /// full link while it makes progress, because a new route would repeat them (Rule Q5).
    private func entryRelay(to node: NodeID) -> NodeID? {
        guard let via = heartbeats.via(node) else { return nil }
        return peers.flow(of: node)?.isBusy == true && !isPlanted(.relayTakesFullLink) ? nil : via
    }

    /// Whether a heartbeat that leaves now can arrive before earlier entries of its tablet.
    private func passesEntries(of tablet: TabletID, to node: NodeID) -> Bool {
        guard !isPlanted(.passedEntriesRepeated) else { return false }
        guard heartbeats.via(node) == nil else { return entryRelay(to: node) == nil }
        return peers.flow(of: node)?.holds(.tablet(tablet)) == true
    }

    /// Sends the messages that wait for a relay, and looks for new routes.
    func continueRelays(now: Instant) {
        for batch in relays.takeAll() {
            let relayed = RelayedMessages(
                origin: hello(to: batch.node, stream: .consensus), messages: batch.messages)
            peers.send(.relayed(relayed), to: batch.via)
        }
        // Relays would hide these planted faults, which show only if links are cut or slow.
        if isPlanted(.everyTimeoutRaisesTerm) || isPlanted(.slowestVoterCounts) { return }
        let relayAfter = heartbeats.pace.relayAfter(now: now)
        guard heartbeats.findWays(now: now, bound: relayAfter) else { return }
        // A route has changed. Leaders must learn which followers are behind a relay, and such
        // followers keep their groups awake. But a late heartbeat still speaks for idle groups.
        // Visits to thousands of these groups would delay the next heartbeat too.
        let concernsIdleGroups = heartbeats.peers.contains { !isHeard($0.node, now: now) }
        for tablet in tablets.all where tablet.raft.role == .leader {
            if !tablet.raft.isResting {
                tablets.touch(tablet)
            } else if concernsIdleGroups {
                rests.append(tablet.id)
            }
        }
        wantTurn()
    }

    /// Tells a leader which of its followers are reached through a relay.
    func noteRelays(_ tablet: Tablet) {
        let relaysAny = heartbeats.relaysAny
        guard relaysAny || tablet.quiet.hasRelays, tablet.raft.role == .leader,
            !tablet.raft.isResting
        else { return }
        tablet.quiet.hasRelays = relaysAny
        tablet.raft.noteRelays { entryRelay(to: $0) != nil }
    }

    /// Whether this leader reaches a quorum directly, and `successor` would need a relay for that.
    /// Relays carry few bytes, so the followers of such a successor would fall behind.
    func wouldLoseDirectQuorum(_ tablet: Tablet, under successor: NodeID, now: Instant) -> Bool {
        func hasDirectQuorum(_ leader: NodeID, reaches: (NodeID) -> Bool) -> Bool {
            tablet.raft.membership.hasQuorum { voter in
                tablet.node(of: voter).map { $0 == leader || reaches($0) } ?? false
            }
        }
        let relayAfter = heartbeats.pace.relayAfter(now: now)
        return hasDirectQuorum(id) { heartbeats.isFresh($0, now: now, bound: relayAfter) }
            && !hasDirectQuorum(successor) { heartbeats.isLinked(successor, to: $0) }
    }

    /// Handles relayed messages: passes them on to their receiver, or delivers them here.
    func heard(_ relayed: RelayedMessages, from node: NodeID, now: Instant) {
        guard isFormed else { return }
        let origin = relayed.origin.identity.node
        if relayed.origin.receiver != id {
            // Messages are relayed only once, so the original sender must have sent them to this
            // node.
            guard origin == node else { return reached(.relayRefused) }
            return pass(relayed, of: node, now: now)
        }
        guard isWelcome(relayed.origin, now: now) else { return reached(.relayRefused) }
        for message in relayed.messages { step(message, from: origin, now: now) }
    }

    private func pass(_ relayed: RelayedMessages, of node: NodeID, now: Instant) {
        let target = relayed.origin.receiver
        // The sender keeps this route only while it gets recent heartbeats.
        heartbeats.hurry()
        let relayAfter = heartbeats.pace.relayAfter(now: now)
        guard heartbeats.isFresh(target, now: now, bound: relayAfter) else { return }
        let bytes = relayed.bytesEstimate
        guard heartbeats.takeRelayBudget(bytes, of: node, now: now) else {
            return reached(.relayBudgetSpent)
        }
        counters.messagesRelayed += UInt64(relayed.messages.count)
        peers.send(.relayed(relayed), to: target)
    }

    /// Whether this node accepts the original sender, by the same checks as on a direct link
    /// (Rules I1, I2).
    private func isWelcome(_ origin: PeerHello, now: Instant) -> Bool {
        origin.identity.cluster == identity.cluster && heard(origin, now: now) == nil
            && !inquiries.isOpen(about: origin.identity.node)
    }
}

/// Flow control of entries to followers. ``PeerLinks`` limits the bytes that wait on each link.
extension Node {
    /// Notes how many bytes for a peer the server still holds, because the socket has not taken
    /// them. The server reports this after each frame that it has taken, written or dropped.
    package func linkHolds(_ node: NodeID, _ stream: PeerStream, unwrittenBytes: Int) {
        guard stream == .consensus else { return }
        if peers.holds(unwrittenBytes, for: node) { wantTurn() }
    }

    /// Resumes tablets that waited for a busy link, if the link takes entries again.
    func resumeAfterLinks() {
        for id in peers.takeResumed() {
            if let tablet = tablets.peek(id) { tablets.touch(tablet) }
        }
    }

    /// Tells a leader how many bytes of entries the links to its followers take in this turn.
    func noteLinkSpace(_ tablet: Tablet) {
        guard tablet.raft.role == .leader, !tablet.raft.isResting else { return }
        let id = tablet.id
        tablet.raft.noteLinkSpace { peers.freeBytes(for: id, to: entryRelay(to: $0) ?? $0) ?? .max }
    }

    /// Lets waiting writes continue, as far as the links to a quorum take their entries.
    func openGate(of tablet: Tablet, now: Instant, into output: inout TabletOutput) {
        guard tablet.raft.role == .leader, tablet.pending.gate.wantsGrant(now: now) else { return }
        let id = tablet.id
        let space = tablet.raft.spaceForCommit { node in
            // A relay takes one append at a time, so its link says nothing about the follower.
            entryRelay(to: node) == nil ? peers.freeBytes(for: id, to: node) : Limits.entryBytesMax
        }
        tablet.releaseGatedWrites(space: space ?? PeerLinks.linkBytesMax, now: now, into: &output)
    }

    /// Makes a tablet wait for the links that did not take all of its entries.
    func awaitLinks(_ tablet: Tablet) {
        for node in tablet.raft.nodesBehindBusyLinks {
            reached(.entriesAwaitedLink)
            peers.wait(tablet.id, for: entryRelay(to: node) ?? node)
        }
    }
}
