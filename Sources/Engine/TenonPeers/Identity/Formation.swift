package import TenonCore
package import TenonWire

/// The formation of a new cluster, as seen by one of its nodes (Rule I1).
///
/// A cluster forms only once, when *all* nodes of the `--cluster` list have answered with empty
/// folders. The node with the lowest ID is the founder. The founder chooses the cluster ID, or
/// takes over the ID that an interrupted formation left in a folder. No node votes before all nodes
/// have saved this ID on disk.
///
///     founder                                   other nodes
///     gathering: waits for all answers          gathering: wait for the founder
///     saving: writes the ID to its disk
///     saved: sends the ID                ───▶   saving: write the ID to their disks
///                                        ◀───   saved: confirm the ID
///     formed: sends an announcement      ───▶   formed
///
/// A node can meet a member that already has log entries. If the node has the member's cluster ID,
/// the formation is complete, and the node may vote. If the node has no cluster ID, its folder was
/// wiped, and the node ends.
///
/// The list lacks the members that have joined later. So the founder waits before it chooses an ID,
/// and such a member has time to connect.
package struct Formation: Sendable {
    package enum Phase: Hashable, Sendable {
        /// The founder waits for the answers of all nodes. The other nodes wait for the founder.
        case gathering
        /// This node writes the cluster ID to its disk.
        case saving(ClusterID)
        /// The cluster ID is on this node's disk. The founder waits until the other nodes have
        /// saved the ID. The other nodes wait for the founder's announcement.
        case saved(ClusterID)
        /// All nodes have saved the cluster ID, so this node may vote.
        case formed(ClusterID)
        /// This folder does not belong to the cluster. The process ends with this reason.
        case refused(String)
    }

    /// Work for the caller after an event.
    package enum Action: Hashable, Sendable {
        /// Write the cluster ID to the folder, and call ``Formation/saved(_:)`` when the ID is
        /// durable. In place of ``ClusterID/none``, the caller chooses a random ID.
        case save(ClusterID)
        /// Tell these nodes to save the cluster ID.
        case propose(ClusterID, to: [NodeID])
        /// Tell the founder that this node has saved the cluster ID.
        case acknowledge(ClusterID, to: NodeID)
        /// Tell these nodes that all nodes have saved the cluster ID.
        case announce(ClusterID, to: [NodeID])
        /// Start to vote.
        case begin(ClusterID)
        /// End the process with this reason.
        case refuse(String)
    }

    package private(set) var phase: Phase
    private let me: NodeID
    private let members: [NodeID]
    /// The last answer of each node, in the order of `members`; nil if the node has not answered,
    /// or its link broke.
    private var answers: [PeerIdentity?]
    /// Whether each node has saved the cluster ID, in the order of `members`. Only the founder uses
    /// this.
    private var acknowledged: [Bool]
    /// The cluster ID in this node's folder; ``ClusterID/none`` before the node has saved an ID.
    private var ownCluster: ClusterID
    private let wait: TimeSpan
    /// The first tick since which all other nodes have answered; nil while an answer is missing.
    private var completeSince: Instant?

    private var founder: NodeID { members[0] }
    private var others: [NodeID] { members.filter { $0 != me } }

    /// - Parameters:
    ///   - cluster: the cluster ID in the folder.
    ///   - hasEntries: whether this node's log has entries or tombstones. If so, the cluster has
    ///     formed before.
    ///   - wait: the time between the last answer and the choice of a new cluster ID.
    package init(
        me: NodeID, members: [NodeID], cluster: ClusterID, hasEntries: Bool, wait: TimeSpan = .zero
    ) {
        precondition(members.contains(me), "node \(me) is not among \(members)")
        self.me = me
        self.wait = wait
        self.members = members.sorted()
        ownCluster = cluster
        answers = Array(repeating: nil, count: members.count)
        acknowledged = Array(repeating: false, count: members.count)
        phase = hasEntries && cluster != .none ? .formed(cluster) : .gathering
    }

    /// The cluster in which this node may vote; nil before the formation is complete.
    package var cluster: ClusterID? {
        if case .formed(let cluster) = phase { return cluster }
        return nil
    }

    /// Starts the formation. A cluster of a single node needs no answers.
    package mutating func start() -> [Action] { decide() }

    /// Lets the founder's wait pass. The node calls this method periodically.
    package mutating func tick(now: Instant) -> [Action] { decide(now: now) }

    /// Handles the identity that a peer has sent.
    package mutating func heard(_ peer: PeerIdentity) -> [Action] {
        guard cluster == nil, let index = members.firstIndex(of: peer.node) else { return [] }
        answers[index] = peer
        if peer.hasEntries { return meetMember(peer) }
        return decide()
    }

    /// Forgets the answer of a node whose link broke, because the answer may be outdated.
    package mutating func lost(_ node: NodeID) {
        guard cluster == nil, let index = members.firstIndex(of: node) else { return }
        answers[index] = nil
        completeSince = nil
    }

    private mutating func meetMember(_ peer: PeerIdentity) -> [Action] {
        if ownCluster == peer.cluster || isPlanted(.wipedNodeVotes) {
            // A log has entries only after all nodes have saved the cluster ID. So the formation is
            // complete, and this node missed the announcement.
            if case .saving = phase { return [] }
            return begin(peer.cluster)
        }
        let reason =
            ownCluster == .none
            ? "node \(peer.node) is a member of cluster \(peer.cluster) with data, and this "
                + "folder is empty: wiped: join as a new node"
            : "node \(peer.node) belongs to cluster \(peer.cluster), this folder to \(ownCluster)"
        phase = .refused(reason)
        return [.refuse(reason)]
    }

    /// Lets the founder save a cluster ID when all nodes have answered. Refuses the folder if two
    /// nodes have different IDs. The other nodes wait for the founder.
    private mutating func decide(now: Instant? = nil) -> [Action] {
        guard case .gathering = phase, me == founder else { return [] }
        var known = ownCluster
        for (index, node) in members.enumerated() where node != me {
            guard let answer = answers[index] else {
                if isPlanted(.twoEmptyNodesFoundCluster), isQuorum(answers.count { $0 != nil }) {
                    continue
                }
                return []
            }
            guard answer.cluster != .none else { continue }
            if known != .none && known != answer.cluster {
                let reason =
                    "node \(node) was part of the formation of cluster \(answer.cluster), "
                    + "another of \(known): clear the data folder of the one that is wrong"
                phase = .refused(reason)
                return [.refuse(reason)]
            }
            known = answer.cluster
        }
        if known == .none, wait > .zero {
            completeSince = completeSince ?? now
            guard let now, let completeSince, now.since(completeSince) >= wait else { return [] }
        }
        phase = .saving(known)
        return [.save(known)]
    }

    /// Handles the report that `cluster` is durable in this node's folder. If ``Action/save(_:)``
    /// contained ``ClusterID/none``, `cluster` is the caller's random ID.
    package mutating func saved(_ cluster: ClusterID) -> [Action] {
        guard case .saving = phase else { return [] }
        ownCluster = cluster
        phase = .saved(cluster)
        if me != founder { return [.acknowledge(cluster, to: founder)] }
        return others.isEmpty ? begin(cluster) : [.propose(cluster, to: others)]
    }

    /// Handles the founder's order to save a cluster ID.
    package mutating func proposed(_ cluster: ClusterID, by node: NodeID) -> [Action] {
        guard node == founder, me != founder, cluster != .none else { return [] }
        switch phase {
        case .gathering:
            guard ownCluster == .none || ownCluster == cluster else {
                let reason = "the founder forms \(cluster), this folder belongs to \(ownCluster)"
                phase = .refused(reason)
                return [.refuse(reason)]
            }
            phase = .saving(cluster)
            return [.save(cluster)]
        case .saved(let mine) where mine == cluster, .formed(let mine) where mine == cluster:
            // The founder can restart after its announcement, but before its first log entry. The
            // founder then asks all nodes again, also nodes that are already formed.
            return [.acknowledge(cluster, to: founder)]
        case .saving, .saved, .formed, .refused:
            return []
        }
    }

    /// Handles a node's report that the node has saved the cluster ID.
    package mutating func acknowledgement(of cluster: ClusterID, from node: NodeID) -> [Action] {
        guard me == founder, let index = members.firstIndex(of: node) else { return [] }
        // A node that still asks has missed the announcement, because its link was down.
        if case .formed(cluster) = phase { return [.announce(cluster, to: [node])] }
        guard case .saved(cluster) = phase else { return [] }
        acknowledged[index] = true
        let isComplete = members.indices.allSatisfy { members[$0] == me || acknowledged[$0] }
        let suffices =
            isPlanted(.twoEmptyNodesFoundCluster) && isQuorum(acknowledged.count(where: \.self))
        guard isComplete || suffices else { return [] }
        return [.announce(cluster, to: others)] + begin(cluster)
    }

    /// Handles the founder's announcement that all nodes have saved the cluster ID. This node may
    /// have saved the ID in an earlier boot.
    package mutating func announced(_ cluster: ClusterID, by node: NodeID) -> [Action] {
        guard node == founder, durable == cluster else { return [] }
        return begin(cluster)
    }

    /// The cluster ID that this node has saved, while the formation is incomplete; nil otherwise.
    private var durable: ClusterID? {
        switch phase {
        case .saved(let cluster): cluster
        // The node saved the ID in an earlier boot.
        case .gathering where me != founder && ownCluster != .none: ownCluster
        case .gathering, .saving, .formed, .refused: nil
        }
    }

    /// Returns messages to repeat, because an answer may have been lost. The node calls this method
    /// periodically until the formation is complete.
    package func reminders() -> [Action] {
        guard let cluster = durable else { return [] }
        guard me == founder else { return [.acknowledge(cluster, to: founder)] }
        let missing = members.indices.filter { members[$0] != me && !acknowledged[$0] }
        return missing.isEmpty ? [] : [.propose(cluster, to: missing.map { members[$0] })]
    }

    /// Whether this node and `others` more nodes are a majority.
    private func isQuorum(_ others: Int) -> Bool { (others + 1) * 2 > members.count }

    private mutating func begin(_ cluster: ClusterID) -> [Action] {
        phase = .formed(cluster)
        return [.begin(cluster)]
    }
}
