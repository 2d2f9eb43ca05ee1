package import TenonCore
package import TenonPeerWire
package import TenonRaft

extension TabletCommand {
    /// The steps by which a leader's group becomes idle (Rule C9).
    package enum Rest {
        /// Notes that this node has told another node that the group is idle.
        case announce
        /// Ends the announcement. Succeeds if other nodes were told.
        case withdraw
        /// Keeps the group awake, because a follower has refused to be idle.
        case stayAwake(until: Instant)
        /// Lets the leader rest, because the other nodes have confirmed its announcement.
        case begin
    }
}

/// The steps by which a group becomes idle, and wakes (Rule C9).
extension Tablet {
    func perform(rest step: TabletCommand.Rest) -> Bool {
        switch step {
        case .announce: quiet.announce()
        case .withdraw: return quiet.withdraw()
        case .stayAwake(let time): quiet.decline(until: time)
        case .begin: raft.rest()
        }
        return true
    }

    /// Whether this leader leaves its regular heartbeats to its node (Rule C15).
    package var sharesHeartbeats: Bool { raft.sharesHeartbeats }

    /// Tells this leader how the nodes of its followers are heard.
    package func share(now: Instant, _ contact: (NodeID) -> Raft.Contact) {
        raft.note(now: now)
        raft.share(contact)
    }

    /// Calls `body` with each follower that must be asked to confirm `round`.
    package func forEachSharedFollower(_ body: (Member) -> Void) {
        raft.forEachSharedFollower(body)
    }

    /// Answers a round of its leader as it would a heartbeat, also with a promise (Rule C3).
    ///
    /// - Returns: false if the replica refuses.
    package func confirm(_ group: ReadRound.Group, now: Instant) -> Bool {
        guard replica == group.receiver, takesMessages else { return false }
        return group.wantsPromise
            ? raft.promise(in: group.term, now: now) : raft.confirmsRound(in: group.term)
    }

    /// Lets this follower rest, if the announcement of `node` describes it.
    ///
    /// - Returns: the node that no longer speaks for this group: `node` if the replica stays awake,
    ///   or the node of an earlier leader.
    package func rest(as group: QuietGroup, under node: NodeID, now: Instant) -> NodeID? {
        guard replica == group.receiver, takesMessages, self.node(of: group.point.leader) == node,
            raft.rest(at: group.point, now: now)
        else { return node }
        return quiet.rest(under: node)
    }

    /// Returns the node under which this follower has rested until now; nil if nothing has changed.
    package func takeEndedRest() -> NodeID? {
        guard let node = quiet.restsUnder, !raft.isResting || leaderNode != node else { return nil }
        quiet.endRest()
        return node
    }

    /// Wakes the group. `heardAt` is the last time at which a member's node spoke for the group.
    package func wake(now: Instant, heardAt: (NodeID) -> Instant?) {
        raft.wake(now: now, heardAt: heardAt)
    }
}

/// The facts from which the node decides whether a group may be idle.
extension TabletStatus {
    /// Whether the replica is awake, or has had requests lately.
    package var isActive: Bool { !tablet.raft.isResting || tablet.tally.hasRequests }

    /// Whether this is a leader that has had no work for `delay`, or is idle already.
    package func isIdle(for delay: @autoclosure () -> TimeSpan, now: Instant) -> Bool {
        guard tablet.raft.role == .leader, tablet.problem == nil, let since = tablet.raft.idleSince
        else { return false }
        return (now >= max(since + delay(), tablet.quiet.notBefore) || tablet.raft.isResting)
            && !tablet.raft.isLogFull
    }

    /// Returns the state in which the members on reachable nodes could rest; nil if they differ.
    package func restPoint(isHere: (NodeID) -> Bool) -> Raft.RestPoint? {
        tablet.raft.restPoint(isHere: isHere)
    }

    /// Whether this leader has told other nodes that their heartbeats speak for the group.
    package var isAnnounced: Bool { tablet.quiet.isAnnounced }

    /// Whether this is a leader whose followers may stay idle while it has work (Rule C15).
    package func mayShareHeartbeats(now: Instant) -> Bool {
        tablet.raft.isSteadyLeader && tablet.problem == nil && now >= tablet.quiet.notBefore
    }

    /// Returns the state in which a follower can become idle while this leader has work.
    package func workPoint(for follower: ReplicaID) -> Raft.RestPoint? {
        tablet.raft.workPoint(for: follower)
    }
}
