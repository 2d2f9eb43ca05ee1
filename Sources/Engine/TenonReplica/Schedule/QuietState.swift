import TenonCore
import TenonPeerWire
import TenonRaft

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
