package import TenonCore
package import TenonNodeBase
package import TenonRaft

/// A tablet's state in the sets of idle groups that nodes share (Rule C9).
struct QuietState {
    /// Whether this node leads the group, and has told other nodes that the group is idle.
    private(set) var isAnnounced = false
    /// The leader's node while this follower is idle; nil otherwise. The heartbeats of that node
    /// replace the heartbeats of the leader.
    private(set) var restsUnder: NodeID?
    /// The earliest time at which the group may become idle. The node sets this time after a
    /// follower has refused to be idle.
    private(set) var notBefore = Instant.zero
    /// Whether this tablet counts as one of the node's current elections.
    private(set) var isElecting = false
    /// Whether the tablet is in the node's queue of elections that must wait.
    var isQueued = false
    /// The time since which this replica stands for election and reaches enough voters; nil
    /// otherwise.
    private var candidateSince: Instant?

    /// Whether Raft was told that third nodes forward some messages (Rule C8). Raft must also be
    /// told when this ends.
    var hasRelays = false

    /// Whether an election counts, or a candidate's time is running.
    var hasElection: Bool { isElecting || candidateSince != nil }

    /// Notes that this node has told other nodes that the group is idle.
    mutating func announce() {
        if let node = restsUnder {
            preconditionFailure("a leader announces an idle group, but rests under node \(node)")
        }
        isAnnounced = true
    }

    /// Notes that the group is no longer idle.
    ///
    /// - Returns: whether other nodes were told that the group is idle.
    mutating func withdraw() -> Bool {
        defer { isAnnounced = false }
        return isAnnounced
    }

    /// Notes that this follower is idle under the leader on `node`.
    ///
    /// - Returns: the previous leader's node, if the follower was idle under a leader on another
    ///   node; nil otherwise.
    mutating func rest(under node: NodeID) -> NodeID? {
        defer { restsUnder = node }
        return restsUnder == node ? nil : restsUnder
    }

    mutating func endRest() { restsUnder = nil }

    /// Keeps the group active until `time`, because a follower has refused to be idle.
    mutating func decline(until time: Instant) { notBefore = time }

    /// Notes whether this replica stands for election and reaches enough voters.
    ///
    /// - Returns: whether it has done so for less than `bound`. Later, the election probably waits
    ///   for replicas that do not vote.
    mutating func noteCandidate(_ isCandidate: Bool, now: Instant, bound: TimeSpan) -> Bool {
        candidateSince = isCandidate ? candidateSince ?? now : nil
        return candidateSince.map { now.since($0) < bound } ?? false
    }

    /// Notes whether this tablet has an election.
    ///
    /// - Returns: 1 or -1 if the node's number of elections changes, otherwise 0.
    mutating func setElecting(_ isElecting: Bool) -> Int {
        defer { self.isElecting = isElecting }
        return (isElecting ? 1 : 0) - (self.isElecting ? 1 : 0)
    }
}

/// The steps by which a group becomes idle, and wakes (Rule C9).
extension Tablet {
    /// Whether the replica is awake, or has had requests lately.
    package var isActive: Bool { !raft.isResting || tally.hasRequests }

    /// Whether this is a leader that has had no work for `delay`, or is idle already.
    package func isIdle(for delay: @autoclosure () -> TimeSpan, now: Instant) -> Bool {
        guard raft.role == .leader, problem == nil, let since = raft.idleSince else { return false }
        return (now >= max(since + delay(), quiet.notBefore) || raft.isResting) && !raft.isLogFull
    }

    /// Returns the state in which the members on reachable nodes could rest; nil if they differ.
    package func restPoint(isHere: (NodeID) -> Bool) -> Raft.RestPoint? {
        raft.restPoint(isHere: isHere)
    }

    /// Notes that this leader's node has told another node that the group is idle.
    package func noteAnnouncement() { quiet.announce() }

    /// Ends the announcement. Returns whether other nodes were told that the group is idle.
    package func withdrawAnnouncement() -> Bool { quiet.withdraw() }

    /// Whether this leader has told other nodes that their heartbeats speak for the group.
    package var isAnnounced: Bool { quiet.isAnnounced }

    /// Whether this leader leaves its regular heartbeats to its node (Rule C15).
    package var sharesHeartbeats: Bool { raft.sharesHeartbeats }

    /// Whether this is a leader whose followers may stay idle while it has work (Rule C15).
    package func mayShareHeartbeats(now: Instant) -> Bool {
        raft.isSteadyLeader && problem == nil && now >= quiet.notBefore
    }

    /// Returns the state in which a follower can become idle while this leader has work.
    package func workPoint(for follower: ReplicaID) -> Raft.RestPoint? {
        raft.workPoint(for: follower)
    }

    /// Tells this leader how the nodes of its followers are heard.
    package func share(now: Instant, _ contact: (NodeID) -> Raft.Contact) {
        raft.note(now: now)
        raft.share(contact)
    }

    /// Calls `body` with each follower that must be asked to confirm `round`.
    package func forEachSharedFollower(_ body: (Member) -> Void) {
        raft.forEachSharedFollower(body)
    }

    /// Whether this replica confirms the reads of its leader, as it would by a heartbeat answer.
    package func confirms(_ group: ReadRound.Group) -> Bool {
        replica == group.receiver && raft.confirmsRound(in: group.term) && takesMessages
    }

    /// Keeps the group awake until `time`, because a follower has refused to be idle.
    package func stayAwake(until time: Instant) { quiet.decline(until: time) }

    /// Lets this leader rest, because the other nodes have confirmed its announcement.
    package func rest() { raft.rest() }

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
