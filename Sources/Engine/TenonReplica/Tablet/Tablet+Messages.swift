package import TenonCore
package import TenonNodeLoop
package import TenonRaft

/// The messages of the Raft group, and the links that carry them.
extension Tablet {
    /// Takes a message from the replica on `node`.
    ///
    /// - Parameter wake: ends the rest of an idle group.
    /// - Returns: the number of a configuration that proves the sender's removal, if the sender
    ///   must be told of it.
    package func step(
        _ message: RaftMessage, from node: NodeID, in loop: NodeLoop, now: Instant, wake: () -> Void
    ) -> Generation? {
        precondition(message.tablet == id, "tablet \(id) got a message for \(message.tablet)")
        guard takesMessages, message.to == replica else { return nil }
        if raft.node(of: message.from) == nil {
            if let proof = removalProof(forSenderOf: message, on: node) { return proof }
            contacts.note(message.from, on: node)
        }
        // A replica that serves no request must not lead. Without its store, it may also know only
        // old members, and could be elected by a majority of these (Rule C4).
        if case .timeoutNow = message.body, problem != nil {
            reached(.electionOfDamagedRefused)
            return nil
        }
        if raft.isResting, raft.endsRest(message) { wake() }
        raft.diskWaitsSince = loop.log.busySince
        guard case .append(let append) = message.body else {
            raft.step(message, now: now)
            return nil
        }
        raft.mayCollectCommits = raft.isResting && id != .directory && !servesClients
        // A replica that is being rebuilt cannot trim new entries. So it accepts none while the log
        // is short of space.
        if health.isRebuilding, logShare.isShort, !append.entries.isEmpty { return nil }
        var checked = message
        checked.body = .append(
            timely(
                append, notAfter: loop.clock.agreed.newestAcceptable(at: now),
                knowsTime: loop.clock.time != nil, now: now))
        raft.step(checked, now: now)
        return nil
    }

    /// Returns the entries of an append, if this is an idle follower that only needs to write them.
    /// Returns false if the replica needs a visit.
    package func takeEntries(now: Instant, into output: inout TabletOutput) -> Bool {
        guard onlyHasNewEntries else { return false }
        takeReadies(now: now, into: &output)
        return true
    }

    /// Returns the proof that a replica which asks for a vote was removed; nil if there is none.
    private func removalProof(forSenderOf message: RaftMessage, on node: NodeID) -> Generation? {
        switch message.body {
        case .preVoteRequest, .voteRequest: break
        default: return nil
        }
        let proof = configurationNumber(without: Member(replica: message.from, node: node))
        if proof != nil { reached(.strangerReplicaAsked) }
        return proof
    }

    /// Tells a leader how its followers are reached in this turn.
    func noteLinks(of node: some HostFacts) {
        guard raft.role == .leader, !raft.isResting, hasChores || raft.hasUnsentEntries else {
            return
        }
        let relaysAny = node.relaysAny
        if relaysAny || quiet.hasRelays {
            quiet.hasRelays = relaysAny
            raft.noteRelays { node.relay(to: $0) != nil }
        }
        raft.noteLinkSpace { node.freeBytes(for: id, to: node.relay(to: $0) ?? $0) ?? .max }
    }
}
